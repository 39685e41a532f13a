/** The CLI's client for the agents: discovers the reachable ones and sends them requests. */

import { CommandError, EXIT } from '../../cli/index.ts';
import type { ApiError, NodeReport } from '../api.ts';
import { byAddress, MISDIRECTED } from '../http/by-address.ts';
import { fetchAuthenticated, LegacyAgentError, type Secret } from '../http/proof.ts';
import { hmac } from '../token.ts';

export interface Agent {
  readonly url: string;
  readonly node: string;
}

const RESPONSE_TIMEOUT_MS = 5_000;
/**
 * The timeout of a request that changes faults. The agent may first have to start its guard and then wait for other
 * agents (see remote-agent.ts).
 */
const MUTATION_TIMEOUT_MS = 150_000;

/** Maps the HTTP status of a refusal to the command's exit code. */
const EXIT_BY_STATUS: Readonly<Record<number, number>> = { 400: EXIT.usage, 404: EXIT.no };

export class AgentsClient {
  readonly #addresses: readonly string[];
  readonly #secret: Secret | null;

  /** If `secret` is null, the client is read-only. */
  constructor(addresses: readonly string[], secret: Secret | null) {
    this.#addresses = addresses;
    this.#secret = secret;
  }

  /** Returns the agents that respond. Throws a CommandError if none does. */
  find(): Promise<readonly Agent[]> {
    return this.#responsive(this.#addresses.map((address) => this.#identify(address)));
  }

  /**
   * Returns the node's agent as soon as it responds, or else any other agent, which forwards the request. Without a
   * node, it returns the first agent of the list that responds.
   */
  async agentFor(node: string | null): Promise<Agent> {
    const results = this.#addresses.map((address) => this.#identify(address));
    return new Promise((resolve, reject) => {
      for (const result of node === null ? results.slice(0, 1) : results)
        void result.then(
          (agent) => agent !== null && (node === null || agent.node === node) && resolve(agent),
        );
      this.#responsive(results).then(([first]) => resolve(first as Agent), reject);
    });
  }

  async #identify(address: string): Promise<Agent | null> {
    let url = `http://${address}`;
    let report = await this.#fetch(`${url}/api/node`, 'GET').catch(() => null);
    const numericUrl = report?.status === MISDIRECTED ? await byAddress(url) : null;
    if (numericUrl !== null) {
      url = numericUrl;
      report = await this.#fetch(`${url}/api/node`, 'GET').catch(() => null);
    }
    const node = ((await report?.json().catch(() => null)) as NodeReport | null)?.node?.id;
    return node === undefined ? null : { url, node };
  }

  async #responsive(results: readonly Promise<Agent | null>[]): Promise<readonly Agent[]> {
    const agents = (await Promise.all(results)).filter((agent) => agent !== null);
    if (agents.length > 0) return agents;
    const addresses = this.#addresses.join(', ');
    throw new CommandError(
      `None of the agents (${addresses}) responded; set their addresses with --agents`,
      EXIT.unreachable,
    );
  }

  /** Resolves to the response body. If the agent refuses, throws a CommandError with its message. */
  async request<T>(url: string, method = 'GET', body?: unknown): Promise<T> {
    const response = await this.#fetch(url, method, body).catch((error: Error) => {
      if (error instanceof LegacyAgentError) throw new CommandError(legacyAgentMessage(url), EXIT.refused);
      const exit = method === 'GET' ? EXIT.unreachable : EXIT.unknown;
      throw new CommandError(`The agent at ${url} did not respond: ${error.message}`, exit);
    });
    const payload: unknown = await response.json().catch(() => null);
    if (response.ok) return payload as T;
    if (response.status === 401 && this.#secret === null) {
      const hint = 'set --token-file or BRAMBLE_AGENT_TOKEN_FILE';
      throw new CommandError(`This command requires the agent token; ${hint}`, EXIT.refused);
    }
    const { code, message } = (payload as ApiError | null)?.error ?? { code: '', message: '' };
    const text =
      message === '' ? `The agent at ${url} returned HTTP ${response.status}` : `${message} [${code}]`;
    throw new CommandError(text, EXIT_BY_STATUS[response.status] ?? EXIT.refused);
  }

  /** GET requests are unauthenticated and carry nothing derived from the token. */
  #fetch(url: string, method: string, body?: unknown): Promise<Response> {
    if (method === 'GET') return fetch(url, { signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) });
    const signal = AbortSignal.timeout(MUTATION_TIMEOUT_MS);
    const change = { method, signal, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
    return this.#secret === null
      ? fetch(url, change)
      : fetchAuthenticated(new URL(url), change, this.#secret, hmac);
  }
}

function legacyAgentMessage(url: string): string {
  return `The agent at ${new URL(url).host} runs an earlier release, which accepts the token only in clear text: upgrade it, or pass --send-token`;
}
