/**
 * Adds, lists and clears faults for the agent's HTTP API. NodeFaults chooses the backend of each fault (see
 * FaultBackend), rejects impossible faults with a specific code, and forwards requests for other nodes to their agents.
 *
 * Invariant: each backend enforces a fault's deadline itself, so the fault ends even if this process dies.
 */

import { randomInt } from 'node:crypto';
import {
  type Clock,
  isDiskFault,
  isNetworkFault,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
} from 'bramble';
import { FAULT_KINDS, type FaultKind } from '../../core/base/fault-kinds.ts';
import type { FaultView, Split } from '../api.ts';
import type { LocalServer } from '../collectors/local-server.ts';
import type { OtherAgents } from '../collectors/other-agents.ts';
import { StatusMetrics } from '../collectors/status-metrics.ts';
import { ApiProblem, badRequest, conflict as conflictProblem, notFound } from '../http/problem.ts';
import type { Secret } from '../http/proof.ts';
import type { GuardedFault, NetworkTarget } from './guard-protocol.ts';
import type { GuardedInjector } from './guarded-injector.ts';
import { isLocalAddress } from './local-address.ts';
import { conflict } from './plan/combine.ts';
import { asServerFault, type Fault, readFault, readSideRequest } from './plan/request.ts';
import { cutsOf, isSplitId } from './plan/sides.ts';
import { callRemoteAgent, type RemoteRequest } from './remote-agent.ts';
import { serverProcess } from './server-process.ts';

/** Only agents that responded within this time are contacted. */
const RESPONSIVE_WITHIN_MS = 3_000;
/** How long after a fault expires the agent remembers which two-sided partition (split) it belongs to. */
const SPLIT_GRACE_MS = 60_000;

export interface NodeFaultsOptions {
  readonly node: string;
  readonly server: LocalServer;
  readonly otherAgents: OtherAgents;
  readonly guardedInjector: GuardedInjector;
  readonly clock: Clock;
  /** Returns the sockets and devices for kernel faults, or null if the kernel cannot inject them. */
  readonly findKernelTarget: () => Promise<NetworkTarget | null>;
  /** Credentials for requests to other agents. If null, no fault can be changed on any node. */
  readonly secret: Secret | null;
}

export class NodeFaults {
  readonly #options: NodeFaultsOptions;
  /** Cache of the faults that the server injects itself, because a paused server cannot be queried. */
  #serverFaultCache: { readonly views: readonly FaultView[]; readonly at: number } = { views: [], at: 0 };
  /** A fault that spans several agents has one id for the client. Maps that id to the other parts until they expire. */
  readonly #parts = new Map<string, { readonly ids: readonly string[]; readonly endsAt: number }>();
  /**
   * Faults that were cleared while the server was unresponsive. They are cleared on the server as soon as it responds;
   * until then they affect only that server.
   */
  readonly #pendingClears = new Set<string>();
  /**
   * The two-sided partition (split) that each server-injected fault belongs to, by fault id. The server does not store
   * this.
   */
  readonly #splits = new Map<string, { readonly split: Split; readonly endsAt: number }>();

  constructor(options: NodeFaultsOptions) {
    this.#options = options;
  }

  /** Returns the faults that are active on this node. */
  async list(): Promise<readonly FaultView[]> {
    const { server, guardedInjector } = this.#options;
    if (server.isResponsive) {
      const active = await server.client.faults.list().catch(() => null);
      if (active !== null) this.#cacheServerFaults(await this.#flushPendingClears(active));
    }
    return [...this.#serverFaults, ...(await guardedInjector.list())];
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

  #cacheServerFaults(active: readonly ServerFaultStatus[]): void {
    this.#serverFaultCache = { views: active.map((item) => this.#view(item)), at: this.#options.clock.now() };
  }

  /** The faults that the server injects itself. An unresponsive server has either expired them on time or exited. */
  get #serverFaults(): readonly FaultView[] {
    const { views, at } = this.#serverFaultCache;
    const cacheAgeMs = Math.round(this.#options.clock.now() - at);
    return views
      .map((view) => ({ ...view, expiresInMs: view.expiresInMs - cacheAgeMs }))
      .filter(({ id, expiresInMs }) => expiresInMs > 0 && !this.#pendingClears.has(id));
  }

  #view({ id, fault, remainingMs, hits }: ServerFaultStatus): FaultView {
    const { kind, peer, direction, delayMs, jitterMs, percent, kilobitsPerSecond } = fault;
    const split = this.#splits.get(id)?.split;
    return {
      id,
      kind,
      node: this.#options.node,
      peer,
      direction,
      ...(delayMs > 0 ? { delayMs } : {}),
      ...(jitterMs > 0 ? { jitterMs } : {}),
      ...(percent > 0 ? { percent } : {}),
      ...(kilobitsPerSecond > 0 ? { kilobitsPerSecond } : {}),
      hand: isDiskFault(kind) ? 'disk' : 'transport',
      expiresInMs: Math.round(remainingMs),
      packets: isNetworkFault(kind) ? hits : null,
      ...(split === undefined ? {} : { split }),
    };
  }

  get #members(): readonly string[] {
    return this.#options.server.status?.members.map(({ id }) => id) ?? [];
  }

  #unknownServerError(id: string): Error {
    return notFound(`There is no server ${id}; there are ${this.#members.join(', ') || 'none known'}`);
  }

  async add(body: unknown): Promise<FaultView> {
    const { node } = this.#options;
    if (typeof body === 'object' && body !== null && 'sides' in body) return this.#split(body);
    const fault = readFault(body, node);
    if (typeof fault === 'string') throw badRequest(fault);
    if (fault.node !== node) return this.#forward(fault.node, { method: 'POST', path: '', body });
    const active = await this.list();
    const conflictMessage = conflict(fault, active);
    if (conflictMessage !== null) throw conflictProblem('cannot-be-combined', conflictMessage);
    if (fault.peer !== null && !this.#members.includes(fault.peer))
      throw this.#unknownServerError(fault.peer);
    const id = `${node}-${randomCode()}`;
    const { place, tc } = FAULT_KINDS[fault.kind];
    if (place === 'process') return this.#signal(id, fault);
    return tc === undefined ? this.#serverOrSubstitute(id, fault, active) : this.#network(id, fault);
  }

  /** Cuts all links between two sides concurrently. If one cut fails, the others are rolled back. */
  async #split(body: object): Promise<FaultView> {
    const request = readSideRequest(body);
    if (typeof request === 'string') throw badRequest(request);
    const { sides, ttlSeconds } = request;
    const split = { id: `split-${randomCode()}`, sides };
    const unknownNode = sides.flat().find((id) => !this.#members.includes(id));
    if (unknownNode !== undefined) throw this.#unknownServerError(unknownNode);
    const results = await Promise.allSettled(cutsOf(split, ttlSeconds).map((cut) => this.add(cut)));
    const started = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const failed = results.find((result) => result.status === 'rejected');
    if (failed === undefined) return { ...(started[0] as FaultView), id: split.id };
    await Promise.all(started.map(({ id }) => this.clear(id).catch(() => {})));
    throw failed.reason;
  }

  /** Clears all link cuts of a two-sided partition, on all nodes with a known agent. */
  async #clearSplit(id: string): Promise<void> {
    const remoteFaults = this.#options.otherAgents.latestReports.flatMap(({ report }) => report.faults);
    const cuts = [...(await this.list()), ...remoteFaults].filter(({ split }) => split?.id === id);
    if (cuts.length === 0) throw notFound(`There is no fault ${id}`);
    const ended = await Promise.allSettled(cuts.map((cut) => this.#clearOne(cut.id)));
    const failed = ended.find((item) => item.status === 'rejected' && item.reason.status !== 404);
    if (failed?.status === 'rejected') throw failed.reason;
  }

  /**
   * Has the server inject a fault that the kernel does not support. If the server does not allow faults, the kernel
   * injects the kind's substitute, which is reported under its own kind.
   */
  async #serverOrSubstitute(id: string, fault: Fault, active: readonly FaultView[]): Promise<FaultView> {
    const kind = FAULT_KINDS[fault.kind].substitute?.kind;
    try {
      return await this.#injectInServer(id, fault);
    } catch (error) {
      const notAllowed = error instanceof ApiProblem && error.code === 'faults-not-allowed';
      if (!notAllowed || kind === undefined || (await this.#options.findKernelTarget()) === null) throw error;
    }
    const substitute: Fault = { ...fault, kind: kind as FaultKind };
    const conflictMessage = conflict(substitute, active);
    if (conflictMessage !== null) throw conflictProblem('cannot-be-combined', conflictMessage);
    return this.#network(id, substitute);
  }

  /**
   * Prefers the kernel, whose faults are real and work with any server. Falls back to the server's transport, which
   * refuses unless the server was started with fault injection enabled.
   */
  async #network(id: string, fault: Fault): Promise<FaultView> {
    const target = await this.#options.findKernelTarget();
    if (target === null) return this.#injectInServer(id, fault);
    let reasons = '';
    if (FAULT_KINDS[fault.kind].nft === 'drop') {
      try {
        return await this.#guard(id, fault, { hand: 'nft', target });
      } catch (error) {
        // A kernel without nft may still have netem, which can drop every datagram.
        reasons = `${(error as Error).message}; `;
      }
    }
    // tc shapes only outgoing traffic, so the peers' agents inject the incoming direction.
    const peers = fault.peer === null ? Object.keys(target.peers) : [fault.peer];
    const parts = (fault.direction === 'out' ? [] : peers).map((peer) => {
      const body = { ...fault, node: peer, peer: fault.node, direction: 'out' };
      return this.#forward(peer, { method: 'POST', path: '', body });
    });
    if (fault.direction !== 'in') {
      parts.unshift(this.#guard(id, { ...fault, direction: 'out' }, { hand: 'tc', target }));
    }
    // Start all parts concurrently. In sequence, a short fault could expire at one end before it starts at the other.
    const results = await Promise.allSettled(parts);
    const started = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const failed = results.find((result) => result.status === 'rejected');
    if (failed !== undefined) {
      // If one part fails, roll back the others.
      for (const item of started) await this.clear(item.id).catch(() => {});
      return this.#fallBackToServer(id, fault, `${reasons}${(failed.reason as Error).message}`);
    }
    const [first, ...otherAgents] = started as [FaultView, ...FaultView[]];
    this.#rememberParts(first.id, {
      ids: otherAgents.map((item) => item.id),
      ttlMs: fault.ttlSeconds * 1_000,
    });
    return first;
  }

  #rememberParts(
    id: string,
    { ids, ttlMs }: { readonly ids: readonly string[]; readonly ttlMs: number },
  ): void {
    const now = this.#options.clock.now();
    for (const [key, { endsAt }] of this.#parts) if (endsAt <= now) this.#parts.delete(key);
    if (ids.length > 0) this.#parts.set(id, { ids, endsAt: now + ttlMs });
  }

  #guard(id: string, fault: Fault, injection: Pick<GuardedFault, 'hand' | 'target'>): Promise<FaultView> {
    const { ttlSeconds, ...rest } = fault;
    return this.#options.guardedInjector.add({ ...rest, id, ...injection }, ttlSeconds * 1_000);
  }

  /** Falls back to the server's transport after the kernel has rejected the fault. */
  async #fallBackToServer(id: string, fault: Fault, reasons: string): Promise<FaultView> {
    try {
      return await this.#injectInServer(id, fault);
    } catch (serverError) {
      const message = `${(serverError as Error).message}; the kernel also rejected it: ${reasons}`;
      throw conflictProblem('not-possible', message);
    }
  }

  async #signal(id: string, fault: Fault): Promise<FaultView> {
    const { server, node } = this.#options;
    const failure = (code: string, why: string) =>
      conflictProblem(code, `Cannot ${fault.kind} ${node}: ${why}`);
    // The PID is valid only if it is current and belongs to this machine.
    await server.poll();
    if (!server.isResponsive) throw failure('server-silent', 'its server is not responding');
    if (!isLocalAddress(server.address))
      throw failure('server-elsewhere', `${server.address} is another machine`);
    const metrics = new StatusMetrics(server.status);
    const target = serverProcess(metrics);
    if (typeof target === 'string') throw failure('not-possible', target);
    if (fault.kind === 'kill' && metrics.get('supervised') !== 1) {
      throw failure(
        'not-supervised',
        'nothing would restart it (the server must run under systemd or in the lab)',
      );
    }
    const view = await this.#guard(id, fault, { hand: 'process', target }).catch((error: Error) => {
      throw failure('not-possible', error.message);
    });
    server.markUnresponsive();
    return view;
  }

  async #injectInServer(id: string, fault: Fault): Promise<FaultView> {
    const { client } = this.#options.server;
    if (fault.split !== undefined) this.#rememberSplit(id, fault.split, fault.ttlSeconds * 1_000);
    try {
      const active = await client.faults.add(id, fault.ttlSeconds * 1_000, asServerFault(fault));
      this.#cacheServerFaults(active);
    } catch (error) {
      // A server that is still starting may apply the fault after the client has seen a failure, so clear it later.
      if (isNoResponse(error)) this.#pendingClears.add(id);
      throw refusal(fault, error);
    }
    const view = this.#serverFaults.find((item) => item.id === id);
    if (view === undefined)
      throw conflictProblem('not-in-force', `${fault.kind} was accepted, but is not active`);
    return view;
  }

  #rememberSplit(id: string, split: Split, ttlMs: number): void {
    const now = this.#options.clock.now();
    for (const [key, { endsAt }] of this.#splits) if (endsAt <= now) this.#splits.delete(key);
    this.#splits.set(id, { split, endsAt: now + ttlMs + SPLIT_GRACE_MS });
  }

  /** Clears one fault on any node, including all its parts. */
  async clear(id: string): Promise<void> {
    if (isSplitId(id)) return this.#clearSplit(id);
    const parts = this.#parts.get(id)?.ids ?? [];
    this.#parts.delete(id);
    const [ownResult] = await Promise.allSettled([
      this.#clearOne(id),
      // The other parts may have expired already, so their errors are ignored.
      ...parts.map((part) => this.#clearOne(part)),
    ]);
    if (ownResult?.status === 'rejected') throw ownResult.reason;
  }

  async #clearOne(id: string): Promise<void> {
    const { node, otherAgents } = this.#options;
    const owner = id.slice(0, Math.max(0, id.lastIndexOf('-')));
    if (owner !== node) {
      if (otherAgents.urlOf(owner) === null) throw notFound(`There is no fault ${id}`);
      await this.#forward(owner, { method: 'DELETE', path: `/${id}` });
      return;
    }
    const fault = (await this.list()).find((item) => item.id === id);
    if (fault === undefined) throw notFound(`There is no fault ${id}`);
    await this.#end(fault);
  }

  /** Clears all faults on this node and, unless `here` is true, on all other nodes with a known agent. */
  async clearAll({ here }: { readonly here: boolean }): Promise<void> {
    const { otherAgents } = this.#options;
    const active = await this.list();
    // Clear pauses and kills first, because a stopped server cannot clear its own faults.
    const orderedFaults = [...active].sort(
      (a, b) => Number(b.hand === 'process') - Number(a.hand === 'process'),
    );
    for (const fault of orderedFaults) await this.#end(fault);
    if (here) return;
    // The faults of an unresponsive agent expire by themselves.
    const nodes = otherAgents.latestReports
      .filter(({ msAgo }) => msAgo < RESPONSIVE_WITHIN_MS)
      .map(({ report }) => report.node.id);
    await Promise.all(nodes.map((node) => this.#forward(node, { method: 'DELETE', path: '?here=1' })));
  }

  async #end({ id, hand, kind }: FaultView): Promise<void> {
    const { guardedInjector, server, node } = this.#options;
    if (hand !== 'transport' && hand !== 'disk') return guardedInjector.end(id);
    if (!server.isResponsive) return void this.#pendingClears.add(id);
    try {
      const active = await server.client.faults.clear(id);
      this.#cacheServerFaults(active);
    } catch (error) {
      if (isNoResponse(error)) return void this.#pendingClears.add(id);
      const message = (error as Error).message.replace(
        /^Cannot end a fault/,
        `Cannot end ${kind} of ${node}`,
      );
      throw conflictProblem('not-possible', message);
    }
  }

  async #forward(node: string, request: RemoteRequest): Promise<FaultView> {
    const { otherAgents, secret } = this.#options;
    const url = otherAgents.urlOf(node);
    if (url !== null)
      return callRemoteAgent({ node, url }, { ...request, path: `/api/faults${request.path}` }, secret);
    if (this.#members.length > 0 && !this.#members.includes(node)) throw this.#unknownServerError(node);
    throw notFound(`No agent of node ${node} has responded; add its address to this agent’s --agents`);
  }
}

function randomCode(): string {
  return randomInt(36 ** 5)
    .toString(36)
    .padStart(5, '0');
}

type ServerFaultStatus = Awaited<ReturnType<LocalServer['client']['faults']['list']>>[number];

const isNoResponse = (error: unknown): boolean =>
  error instanceof UnreachableError || error instanceof UnknownOutcomeError;

function refusal({ kind, node }: Fault, error: unknown): Error {
  const action = `Cannot inject ${kind} into ${node}`;
  if (isNoResponse(error)) return conflictProblem('server-silent', `${action}: its server is not responding`);
  if (!(error instanceof RefusedError)) return error as Error;
  // The client's message names the action, but not the node.
  const message = error.message.replace(/^Cannot inject [\w-]+/, action);
  return error.reason === 'faults-not-allowed'
    ? conflictProblem('faults-not-allowed', message)
    : badRequest(message);
}
