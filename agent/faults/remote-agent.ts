/** Sends authenticated, mutating requests to the agents of other nodes. */

import type { FaultView } from '../api.ts';
import { ApiProblem, conflict, unauthorized } from '../http/problem.ts';
import { askForChange, EarlierAgentError, type Secret } from '../http/proof.ts';
import { hmac } from '../token.ts';

/**
 * Another agent may first have to start its guard. This takes seconds on a slow SD card, and half a minute on a
 * busy one.
 */
const ANSWER_MS_MAX = 90_000;

export interface FarQuestion {
  readonly method: string;
  /** Such as `/api/faults`. */
  readonly path: string;
  readonly body?: unknown;
}

export interface FarAgent {
  readonly node: string;
  readonly url: string;
}

export async function askFarAgent(
  { node, url }: FarAgent,
  { method, path, body }: FarQuestion,
  secret: Secret | null,
): Promise<FaultView> {
  if (secret === null) throw unauthorized('no-token', 'This agent was started without --token-file');
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  const change = { method, signal, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
  const asked = askForChange(new URL(`${url}${path}`), change, secret, hmac);
  const response = await asked.catch((error: Error) => {
    if (error instanceof EarlierAgentError) throw conflict('earlier-agent', tooEarly({ node, url }));
    throw conflict('agent-silent', `The agent of ${node} (${url}) is not responding: ${error.message}`);
  });
  const answer = (await response.json().catch(() => ({}))) as Partial<FaultView> & {
    error?: { code: string; message: string };
  };
  if (response.ok) return answer as FaultView;
  const { code = 'failed', message = `${url} returned HTTP ${response.status}` } = answer.error ?? {};
  throw new ApiProblem(response.status, code, message);
}

function tooEarly({ node, url }: FarAgent): string {
  return `The agent of ${node} (${url}) runs an earlier release, which accepts the token only in clear text: upgrade it, or start this agent with --send-token`;
}
