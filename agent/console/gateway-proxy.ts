/**
 * Forwards the console's data requests, `/gateway/v1/…`, to a gateway. The page therefore needs no second origin, and works
 * with a gateway that listens only on loopback.
 *
 * Invariants:
 * - The agent adds no credentials: the gateway authorizes each request by the user's own API token.
 * - A request is forwarded only after the gateway has confirmed that it knows the token. An open gateway would otherwise
 *   be open to everyone who can reach the agent. The `Forwarded` header covers a token that is revoked in between.
 * - Only a bearer token counts. A browser never attaches one by itself, so other sites cannot forge requests.
 */

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { mayBeCondition } from '../../http/condition-headers.ts';
import { FORWARDED_BY_AGENT } from '../../http/forwarded.ts';
import { requestGateway } from '../collectors/gateway.ts';
import { ApiProblem, notFound } from '../http/problem.ts';
import type { Request, Stream } from '../http/server.ts';

export const GATEWAY_PATH = '/gateway';
const TOKEN_PATH = '/v1/token';

/** The requests that the console sends. Programs use the gateway directly. */
const FORWARDED: Readonly<Record<string, RegExp>> = {
  GET: /^\/v1\/(token|keys|kv|logs|recipes|services|(kv|logs)\/[^/]+)$/,
  PUT: /^\/v1\/kv\/[^/]+$/,
  DELETE: /^\/v1\/(kv|locks)\/[^/]+$/,
};
/** These are forwarded, and so is every condition: the gateway honours or refuses whatever changes a request's meaning. */
const REQUEST_HEADER =
  /^(authorization|last-event-id|(x-)?idempotency-key|content-(type|encoding|range|digest|md5))$/;
/**
 * Added to every relayed response, so that the browser neither caches a stored value nor runs it as a page of the
 * console's origin.
 */
const RESPONSE_HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': "sandbox; default-src 'none'",
  'x-content-type-options': 'nosniff',
  'x-accel-buffering': 'no',
};

const IN_FLIGHT_MAX = 128;
const VERIFY_TIMEOUT_MS = 5_000;
/** The idle timeout of a forwarded request. It exceeds the gateway's request timeout and its keep-alive interval. */
const IDLE_MS_MAX = 45_000;

export class GatewayProxy {
  readonly #gateway: string | null;
  #inFlight = 0;

  constructor(gateway: string | null) {
    this.#gateway = gateway;
  }

  async forward(request: Request): Promise<Stream> {
    const { method, target, headers } = request;
    const gateway = this.#gateway;
    const path = target.slice(GATEWAY_PATH.length);
    if (gateway === null)
      throw new ApiProblem(
        501,
        'no-gateway',
        'This agent forwards to no gateway; see --gateway and --console-gateway',
      );
    if (FORWARDED[method]?.test(path.split('?')[0] as string) !== true)
      throw notFound(`The agent does not forward ${method} ${request.path}; send it to the gateway`);
    const { authorization = '' } = headers;
    if (!/^Bearer \S+$/.test(authorization)) {
      const challenge = { 'www-authenticate': 'Bearer realm="bramble"' };
      throw new ApiProblem(401, 'token-missing', 'Data needs an API token of the gateway', challenge);
    }
    const body = await request.bytes();
    const refusal = await verify(gateway, authorization);
    if (refusal !== null) return { stream: (response) => void relay(refusal, response) };
    if (this.#inFlight >= IN_FLIGHT_MAX)
      throw new ApiProblem(429, 'too-many-requests', `The agent already forwards ${IN_FLIGHT_MAX} requests`);
    const kept = Object.entries(headers).filter(
      ([name]) => REQUEST_HEADER.test(name) || mayBeCondition(name),
    );
    const options = {
      method,
      path,
      headers: { ...Object.fromEntries(kept), forwarded: FORWARDED_BY_AGENT },
      timeout: IDLE_MS_MAX,
    };
    return {
      stream: (response) => {
        if (response.destroyed) return;
        this.#inFlight++;
        const upstream = requestGateway(gateway, options);
        response.setTimeout(IDLE_MS_MAX, () => response.destroy());
        response.on('close', () => {
          this.#inFlight--;
          upstream.destroy();
        });
        upstream.on('timeout', () => response.destroy()).on('error', () => response.destroy());
        upstream.on('response', (reply) => void relay(reply, response)).end(body);
      },
    };
  }
}

/** Resolves to null if the gateway knows the token, and otherwise to its refusal. */
async function verify(gateway: string, authorization: string): Promise<IncomingMessage | null> {
  const signal = AbortSignal.timeout(VERIFY_TIMEOUT_MS);
  const upstream = requestGateway(gateway, { path: TOKEN_PATH, headers: { authorization }, signal });
  const [reply] = (await once(upstream.on('error', () => {}).end(), 'response').catch((error: Error) => {
    throw new ApiProblem(
      502,
      'gateway-unreachable',
      `Cannot reach the gateway at ${gateway}: ${error.message}`,
    );
  })) as [IncomingMessage];
  if (reply.statusCode === 401 || reply.statusCode === 403) return reply;
  reply.on('error', () => {}).resume();
  if (reply.statusCode === 200) return null;
  throw new ApiProblem(
    502,
    'gateway-unusable',
    `The gateway at ${gateway} returned HTTP ${reply.statusCode}`,
  );
}

/**
 * Streams the gateway's response to the browser. Omits WWW-Authenticate, because a Basic challenge would open a login
 * dialog.
 */
async function relay(reply: IncomingMessage, response: ServerResponse): Promise<void> {
  const type = reply.headers['content-type'] ?? 'application/octet-stream';
  // It identifies a log, which tells the page that the log was deleted and created again.
  const after = reply.headers['bramble-after'];
  response.writeHead(reply.statusCode ?? 502, {
    ...RESPONSE_HEADERS,
    'content-type': type,
    ...(after !== undefined && { 'bramble-after': after }),
  });
  // A stream may be idle for a while, and the page waits for its headers.
  response.flushHeaders();
  // If either side fails, the pipeline closes both, and the page sees an incomplete response.
  await pipeline(reply, response).catch(() => {});
}
