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

/** A client's credentials. */
export interface Secret {
  readonly token: string;
  /** Whether the token may be sent in clear text to agents of earlier releases, which do not support proofs. */
  readonly allowClearText: boolean;
}

export interface MutatingRequest {
  readonly method: string;
  readonly body?: string;
  readonly signal: AbortSignal;
}

/** The part of the signed string that precedes the body. */
export function signedHead(nonce: string, method: string, target: string): string {
  return `bramble-agent-1\n${nonce}\n${method}\n${target}\n`;
}

/** The agent runs an earlier release that needs the token in clear text, which the client may not send. */
export class LegacyAgentError extends Error {
  override readonly name = 'EarlierAgentError';
}

/** Sends an authenticated request. Resolves to the response, whatever its status. */
export async function fetchAuthenticated(
  url: URL,
  change: MutatingRequest,
  secret: Secret,
  hmac: Hmac,
): Promise<Response> {
  const { method, signal, body = '' } = change;
  const challenge = await fetch(url, { method, signal });
  if (challenge.status !== 401) return challenge;
  const nonce = /\bBramble nonce="([^"]+)"/.exec(challenge.headers.get('www-authenticate') ?? '')?.[1];
  if (nonce === undefined) {
    const payload = (await challenge
      .clone()
      .json()
      .catch(() => null)) as { readonly error?: { readonly code?: string } } | null;
    // An agent that was started without a token accepts no proof either.
    if (payload?.error?.code !== 'token-required') return challenge;
    if (!secret.allowClearText) throw new LegacyAgentError('it accepts the token only in clear text');
  }
  const proof = (value: string): string =>
    hmac(secret.token, `${signedHead(value, method, url.pathname + url.search)}${body}`);
  const authorization =
    nonce === undefined ? `Bearer ${secret.token}` : `Bramble nonce="${nonce}", proof="${proof(nonce)}"`;
  const headers = { authorization, ...(body === '' ? {} : { 'content-type': 'application/json' }) };
  return fetch(url, { method, signal, headers, ...(body === '' ? {} : { body }) });
}
