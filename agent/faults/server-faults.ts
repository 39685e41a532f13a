/** The faults that the local server injects into its own transport and disk. The server enforces their deadlines. */

import {
  type Clock,
  isDiskFault,
  isNetworkFault,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
} from 'bramble';
import { CLIENTS } from '../../core/base/faults.ts';
import type { FaultView } from '../api.ts';
import type { LocalServer } from '../collectors/local-server.ts';
import { StatusMetrics } from '../collectors/status-metrics.ts';
import { badRequest, conflict } from '../http/problem.ts';
import type { ProcessTarget } from './guard-protocol.ts';
import { isLocalAddress } from './local-address.ts';
import { asServerFault, type Fault } from './plan/request.ts';
import { isRunning, serverProcess } from './server-process.ts';

/** How long after a fault expires the agent remembers which larger fault it belongs to. */
const GROUP_GRACE_MS = 60_000;

/** The server's refusal names only its flag, which the owner of a deployed node does not set by hand. */
const HOW_TO_ALLOW = 'with Ansible, set bramble_fault_injection: true and run site.yml';

type ServerFaultStatus = Awaited<ReturnType<LocalServer['client']['faults']['list']>>[number];
type Group = Pick<FaultView, 'split' | 'partOf' | 'parts' | 'requested'>;

interface ServerFaultsOptions {
  readonly node: string;
  readonly server: LocalServer;
  readonly clock: Clock;
}

export class ServerFaults {
  readonly #options: ServerFaultsOptions;
  /** The server's last list, because a paused server cannot be queried. */
  #cache: { readonly views: readonly FaultView[]; readonly at: number } = { views: [], at: 0 };
  /** The process that has the cached faults, or null if the agent cannot see it. */
  #process: ProcessTarget | null = null;
  /**
   * Faults that were cleared while the server was unresponsive. They are cleared on the server as soon as it responds;
   * until then they affect only that server.
   */
  readonly #pendingClears = new Set<string>();
  /** The larger fault that each fault belongs to, by fault id. The server does not store this. */
  readonly #groups = new Map<string, { readonly group: Group; readonly endsAt: number }>();

  constructor(options: ServerFaultsOptions) {
    this.#options = options;
  }

  async list(): Promise<readonly FaultView[]> {
    const { server } = this.#options;
    const active = server.isResponsive ? await server.client.faults.list().catch(() => null) : null;
    if (active !== null) this.#store(await this.#flushPendingClears(active));
    else if (this.#process !== null && !isRunning(this.#process)) this.forget();
    return this.#cached;
  }

  async add(id: string, fault: Fault): Promise<FaultView> {
    const { server, clock } = this.#options;
    const { split, partOf, parts, requested } = fault;
    const ttlMs = fault.ttlSeconds * 1_000;
    for (const [key, { endsAt }] of this.#groups) if (endsAt <= clock.now()) this.#groups.delete(key);
    const group = {
      ...(split && { split }),
      ...(partOf && { partOf }),
      ...(parts && { parts }),
      ...(requested && { requested }),
    };
    if (Object.keys(group).length > 0)
      this.#groups.set(id, { group, endsAt: clock.now() + ttlMs + GROUP_GRACE_MS });
    try {
      this.#store(await server.client.faults.add(id, ttlMs, asServerFault(fault)));
    } catch (error) {
      // A server that is still starting may apply the fault after the client has seen a failure, so clear it later.
      if (isNoResponse(error)) this.#pendingClears.add(id);
      throw refusal(fault, error);
    }
    const view = this.#cached.find((item) => item.id === id);
    if (view === undefined) throw conflict('not-in-force', `${fault.kind} was accepted, but is not active`);
    return view;
  }

  async end({ id, kind }: FaultView): Promise<void> {
    const { server, node } = this.#options;
    if (!server.isResponsive) return void this.#pendingClears.add(id);
    try {
      this.#store(await server.client.faults.clear(id));
    } catch (error) {
      if (isNoResponse(error)) return void this.#pendingClears.add(id);
      throw conflict('not-possible', `${kind} of ${node}: ${(error as Error).message}`);
    }
  }

  /** Call this after killing the server, whose faults end with its process. */
  forget(): void {
    this.#store([]);
  }

  async #flushPendingClears(active: readonly ServerFaultStatus[]): Promise<readonly ServerFaultStatus[]> {
    let remaining = active;
    for (const id of this.#pendingClears) {
      if (remaining.some((item) => item.id === id)) {
        const afterClear = await this.#options.server.client.faults.clear(id).catch(() => null);
        if (afterClear === null) continue;
        remaining = afterClear;
      }
      this.#pendingClears.delete(id);
    }
    return remaining;
  }

  #store(active: readonly ServerFaultStatus[]): void {
    const { server, clock } = this.#options;
    this.#cache = { views: active.map((item) => this.#view(item)), at: clock.now() };
    this.#process = null;
    if (active.length === 0) return;
    const target = serverProcess(new StatusMetrics(server.status));
    if (typeof target !== 'string' && isLocalAddress(server.address)) this.#process = target;
  }

  /** An unresponsive server has either expired its faults on time or exited. */
  get #cached(): readonly FaultView[] {
    const { views, at } = this.#cache;
    const cacheAgeMs = Math.round(this.#options.clock.now() - at);
    return views
      .map((view) => ({ ...view, expiresInMs: view.expiresInMs - cacheAgeMs }))
      .filter(({ id, expiresInMs }) => expiresInMs > 0 && !this.#pendingClears.has(id));
  }

  #view({ id, fault, remainingMs, hits }: ServerFaultStatus): FaultView {
    const { kind, peer, direction, delayMs, jitterMs, percent, kilobitsPerSecond } = fault;
    return {
      id,
      kind,
      node: this.#options.node,
      peer,
      direction,
      ...(peer === CLIENTS ? { clients: true } : {}),
      ...(delayMs > 0 ? { delayMs } : {}),
      ...(jitterMs > 0 ? { jitterMs } : {}),
      ...(percent > 0 ? { percent } : {}),
      ...(kilobitsPerSecond > 0 ? { kilobitsPerSecond } : {}),
      hand: isDiskFault(kind) ? 'disk' : 'transport',
      expiresInMs: Math.round(remainingMs),
      packets: isNetworkFault(kind) ? hits : null,
      ...this.#groups.get(id)?.group,
    };
  }
}

const isNoResponse = (error: unknown): boolean =>
  error instanceof UnreachableError || error instanceof UnknownOutcomeError;

function refusal({ kind, node }: Fault, error: unknown): Error {
  const action = `Cannot inject ${kind} into ${node}`;
  if (isNoResponse(error)) return conflict('server-silent', `${action}: its server is not responding`);
  if (!(error instanceof RefusedError)) return error as Error;
  // The client's message names the action, but not the node.
  const message = `${node}: ${error.message}`;
  return error.reason === 'faults-not-allowed'
    ? conflict('faults-not-allowed', `${message} (${HOW_TO_ALLOW})`)
    : badRequest(message);
}
