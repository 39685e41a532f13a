/** The CLI's client for the agents: discovers the reachable ones and sends them requests. */

import { setTimeout as sleep } from 'node:timers/promises';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import type { ApiError, ClusterView, NodeReport } from '../api.ts';
import { byAddress, MISDIRECTED } from '../http/by-address.ts';
import { fetchAuthenticated } from '../http/proof.ts';
import { hmac } from '../token.ts';

export interface Agent {
  readonly url: string;
  readonly node: string;
}

export interface FoundAgents {
  /** In the order of the list, and never empty. */
  readonly responsive: readonly Agent[];
  /** The addresses of the others. */
  readonly absent: readonly string[];
}

const RESPONSE_TIMEOUT_MS = 5_000;
/** How long after its response an agent is asked whether it misses the other agents too. */
const GRACE_MS = 500;
/**
 * The timeout of a request that changes faults. The agent may first have to start its guard and then wait for other
 * agents (see remote-agent.ts).
 */
const MUTATION_TIMEOUT_MS = 150_000;

/** Maps the HTTP status of a refusal to the command's exit code. */
const EXIT_BY_STATUS: Readonly<Record<number, number>> = { 400: EXIT.usage, 404: EXIT.no };

/** An agent's error response. */
export class AgentError extends CommandError {
  /** The API's error code, or '' if the response had none. */
  readonly code: string;

  constructor(message: string, exit: number, code: string) {
    super(message, exit);
    this.code = code;
  }
}

export class AgentsClient {
  readonly #addresses: readonly string[];
  readonly #secret: string | null;

  /** If `secret` is null, the client is read-only. */
  constructor(addresses: readonly string[], secret: string | null) {
    this.#addresses = addresses;
    this.#secret = secret;
  }

  /** Throws a CommandError if no agent responds. */
  find(): Promise<FoundAgents> {
    return this.#discover(() => false, { mayForward: true });
  }

  /**
   * Returns the node's agent as soon as it responds, or else any other agent, which forwards the request. Without a
   * node, it returns the first agent of the list that responds, however slowly: its node is a fault's default target.
   */
  async agentFor(node: string | null): Promise<Agent> {
    const isWanted = (agent: Agent, at: number): boolean => (node === null ? at === 0 : agent.node === node);
    const { responsive } = await this.#discover(isWanted, { mayForward: node !== null });
    return responsive.find(isWanted) ?? (responsive[0] as Agent);
  }

  /** Waits for the wanted agent, or else for all that are not known to be absent. */
  async #discover(
    isWanted: (agent: Agent, at: number) => boolean,
    { mayForward }: { readonly mayForward: boolean },
  ): Promise<FoundAgents> {
    const agents = this.#addresses.map((): Agent | null => null);
    const enough = Promise.withResolvers<void>();
    let isWaiting = true;
    const lookups = this.#addresses.map(async (address, at) => {
      const agent = await this.#identify(address);
      if (agent === null) return;
      agents[at] = agent;
      if (isWanted(agent, at)) enough.resolve();
      if (!mayForward) return;
      void sleep(GRACE_MS, undefined, { ref: false }).then(async () => {
        // Callers send their requests through the first responsive agent.
        if (!isWaiting || agent !== agents.find(Boolean)) return;
        const missed = await this.#countMissedBy(agent);
        if (missed >= agents.filter((each) => each === null).length) enough.resolve();
      });
    });
    await Promise.race([Promise.all(lookups), enough.promise]);
    isWaiting = false;
    const responsive = agents.filter((agent) => agent !== null);
    const absent = this.#addresses.filter((_, at) => agents[at] === null);
    if (responsive.length > 0) return { responsive, absent };
    throw new CommandError(
      `None of the agents (${absent.join(', ')}) responded; set their addresses with --agents, or use sudo on a node`,
      EXIT.unreachable,
    );
  }

  /** The number of nodes whose agents this agent does not reach either. */
  async #countMissedBy({ url, node }: Agent): Promise<number> {
    const view = await this.request<Partial<ClusterView>>(`${url}/api/status`).catch(() => null);
    const others = view?.nodes?.filter(({ id }) => id !== node) ?? [];
    // An agent that was started without `--agents` polls nobody.
    if (others.every(({ agent }) => agent === null)) return 0;
    return others.filter(({ agent, health }) => agent === null || health === 'agent not responding').length;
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

  /** Resolves to the response body. If the agent refuses, throws an AgentError with its message. */
  async request<T>(url: string, method = 'GET', body?: unknown): Promise<T> {
    const response = await this.#fetch(url, method, body).catch((error: Error) => {
      const exit = method === 'GET' ? EXIT.unreachable : EXIT.unknown;
      throw new CommandError(`The agent at ${url} did not respond: ${error.message}`, exit);
    });
    const payload: unknown = await response.json().catch(() => null);
    if (response.ok) return payload as T;
    if (response.status === 401 && this.#secret === null) {
      const hint = 'set --token-file or BRAMBLE_AGENT_TOKEN_FILE, or use sudo on a node';
      throw new CommandError(`This command requires the agent token; ${hint}`, EXIT.refused);
    }
    const { code, message } = (payload as ApiError | null)?.error ?? { code: '', message: '' };
    const text =
      message === '' ? `The agent at ${url} returned HTTP ${response.status}` : `${message} [${code}]`;
    throw new AgentError(text, EXIT_BY_STATUS[response.status] ?? EXIT.refused, code);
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
