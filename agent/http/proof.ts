/**
 * Challenge-response authentication, with which a client proves that it knows the agent token without sending it. The
 * client first sends the request without a body and receives a single-use nonce. It then sends the full request with a
 * proof: an HMAC-SHA256 of the nonce and the request, keyed with the token.
 *
 *     POST /api/faults                     401, www-authenticate: Bearer, Bramble nonce="NONCE"
 *     POST /api/faults                     authorization: Bramble nonce="NONCE", proof="HMAC in hex"
 *
 * The HMAC covers `bramble-agent-1`, the nonce, the method, the path with its query, and the body, joined by newlines.
 * The CLI, the agents and the console share this file, so it depends only on `fetch`.
 */

/** Returns the HMAC in hex. */
export type Hmac = (key: string, text: string) => string;

export interface MutatingRequest {
  readonly method: string;
  readonly body?: string;
  readonly signal: AbortSignal;
}

/** The part of the signed string that precedes the body. */
export function signedHead(nonce: string, method: string, target: string): string {
  return `bramble-agent-1\n${nonce}\n${method}\n${target}\n`;
}

/** Sends an authenticated request. Resolves to the response, whatever its status. */
export async function fetchAuthenticated(
  url: URL,
  change: MutatingRequest,
  token: string,
  hmac: Hmac,
): Promise<Response> {
  const { method, signal, body = '' } = change;
  const challenge = await fetch(url, { method, signal });
  if (challenge.status !== 401) return challenge;
  const nonce = /\bBramble nonce="([^"]+)"/.exec(challenge.headers.get('www-authenticate') ?? '')?.[1];
  // An agent that was started without a token accepts no proof.
  if (nonce === undefined) return challenge;
  const proof = hmac(token, `${signedHead(nonce, method, url.pathname + url.search)}${body}`);
  const authorization = `Bramble nonce="${nonce}", proof="${proof}"`;
  const headers = { authorization, ...(body === '' ? {} : { 'content-type': 'application/json' }) };
  return fetch(url, { method, signal, headers, ...(body === '' ? {} : { body }) });
}
