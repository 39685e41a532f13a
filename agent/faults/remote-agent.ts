/** Sends authenticated, mutating requests to the agents of other nodes. */

import type { FaultView } from '../api.ts';
import { ApiProblem, conflict, unauthorized } from '../http/problem.ts';
import { fetchAuthenticated } from '../http/proof.ts';
import { hmac } from '../token.ts';

/**
 * Another agent may first have to start its guard. This takes seconds on a slow SD card, and half a minute on a
 * busy one.
 */
const RESPONSE_TIMEOUT_MS = 90_000;
/** A health check comes first, so that only an agent that is running gets that much time. */
const HEALTH_TIMEOUT_MS = 10_000;

export interface RemoteRequest {
  readonly method: string;
  /** Such as `/api/faults`. */
  readonly path: string;
  readonly body?: unknown;
}

export interface RemoteAgent {
  readonly node: string;
  readonly url: string;
}

export async function callRemoteAgent(
  { node, url }: RemoteAgent,
  { method, path, body }: RemoteRequest,
  secret: string | null,
): Promise<FaultView> {
  if (secret === null) throw unauthorized('no-token', 'This agent was started without --token-file');
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
  const change = { method, signal, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
  const pending = fetch(`${url}/healthz`, { signal: AbortSignal.timeout(HEALTH_TIMEOUT_MS) })
    .then((health) => health.arrayBuffer())
    .then(() => fetchAuthenticated(new URL(`${url}${path}`), change, secret, hmac));
  const response = await pending.catch((error: Error) => {
    throw conflict('agent-silent', `The agent of ${node} (${url}) is not responding: ${error.message}`);
  });
  const payload = (await response.json().catch(() => ({}))) as Partial<FaultView> & {
    error?: { code: string; message: string };
  };
  if (response.ok) return payload as FaultView;
  const { code = 'failed', message = `${url} returned HTTP ${response.status}` } = payload.error ?? {};
  throw new ApiProblem(response.status, code, message);
}
