/**
 * Adds, lists and ends faults for the agent's HTTP API. NodeFaults decides which hand carries out a fault (see
 * FaultHand), refuses by name what is not possible, and passes on requests that are meant for another node's agent.
 *
 * Invariant: each hand holds a fault's deadline itself, so that the fault ends even if this process is dead.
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
import { Numbers } from '../collectors/numbers.ts';
import type { OtherAgents } from '../collectors/other-agents.ts';
import type { OwnServer } from '../collectors/own-server.ts';
import { ApiProblem, badRequest, conflict as conflictProblem, notFound } from '../http/problem.ts';
import type { Secret } from '../http/proof.ts';
import type { GuardedFault, NetworkTarget } from './guard-protocol.ts';
import type { GuardedHand } from './guarded-injector.ts';
import { isHere } from './local-address.ts';
import { conflict } from './plan/combine.ts';
import { asServerFault, type Fault, readFault, readSideRequest } from './plan/request.ts';
import { cutsOf, isSplitId } from './plan/sides.ts';
import { askFarAgent, type FarQuestion } from './remote-agent.ts';
import { serverProcess } from './server-process.ts';

/** NodeFaults asks only agents that it has heard within this time. */
const HEARD_MS = 3_000;
/** How much longer than a cut NodeFaults remembers which split the cut belongs to. */
const SPLIT_MS_MORE = 60_000;

export interface NodeFaultsOptions {
  readonly node: string;
  readonly server: OwnServer;
  readonly others: OtherAgents;
  readonly guarded: GuardedHand;
  readonly clock: Clock;
  /** The sockets and devices on which the kernel can carry out network faults; null: it cannot. */
  readonly kernel: () => Promise<NetworkTarget | null>;
  /** The token for requests to other nodes' agents; null: nothing can be changed there, nor here. */
  readonly secret: Secret | null;
}

export class NodeFaults {
  readonly #options: NodeFaultsOptions;
  /** The faults that the server itself carries out, as it last reported them. A stopped server cannot be asked. */
  #told: { readonly views: readonly FaultView[]; readonly at: number } = { views: [], at: 0 };
  /**
   * A fault that several agents carry out has one id for the client. This keeps the ids of its other parts until
   * their time is over.
   */
  readonly #parts = new Map<string, { readonly ids: readonly string[]; readonly endsAt: number }>();
  /**
   * Faults that were ended here while the server was silent. The server is told as soon as it answers; until then
   * they harm only that server.
   */
  readonly #endedMeanwhile = new Set<string>();
  /** The splits that the server's own faults belong to, by the fault's id. The server does not know them. */
  readonly #splits = new Map<string, { readonly split: Split; readonly endsAt: number }>();

  constructor(options: NodeFaultsOptions) {
    this.#options = options;
  }

  /** The faults of this node that are seen to be in force. */
  async list(): Promise<readonly FaultView[]> {
    const { server, guarded } = this.#options;
    if (server.answers) {
      const standing = await server.client.faults.list().catch(() => null);
      if (standing !== null) this.#note(await this.#tellEnded(standing));
    }
    return [...this.#playedByServer, ...(await guarded.list())];
  }

  async #tellEnded(standing: readonly Standing[]): Promise<readonly Standing[]> {
    let left = standing;
    for (const id of this.#endedMeanwhile) {
      if (left.some((one) => one.id === id)) {
        const told = await this.#options.server.client.faults.clear(id).catch(() => null);
        if (told === null) continue;
        left = told;
      }
      this.#endedMeanwhile.delete(id);
    }
    return left;
  }

  #note(standing: readonly Standing[]): void {
    this.#told = { views: standing.map((one) => this.#view(one)), at: this.#options.clock.now() };
  }

  /** The faults that the server itself carries out. A silent server ends them in time as well, or has ended itself. */
  get #playedByServer(): readonly FaultView[] {
    const { views, at } = this.#told;
    const sinceMs = Math.round(this.#options.clock.now() - at);
    return views
      .map((view) => ({ ...view, expiresInMs: view.expiresInMs - sinceMs }))
      .filter(({ id, expiresInMs }) => expiresInMs > 0 && !this.#endedMeanwhile.has(id));
  }

  #view({ id, fault, remainingMs, hits }: Standing): FaultView {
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

  #noServer(id: string): Error {
    return notFound(
      `There is no server ${id}; there are ${this.#members.join(', ') || 'none that are known'}`,
    );
  }

  async add(body: unknown): Promise<FaultView> {
    const { node } = this.#options;
    if (typeof body === 'object' && body !== null && 'sides' in body) return this.#split(body);
    const fault = readFault(body, node);
    if (typeof fault === 'string') throw badRequest(fault);
    if (fault.node !== node) return this.#forward(fault.node, { method: 'POST', path: '', body });
    const standing = await this.list();
    const obstacle = conflict(fault, standing);
    if (obstacle !== null) throw conflictProblem('cannot-be-combined', obstacle);
    if (fault.peer !== null && !this.#members.includes(fault.peer)) throw this.#noServer(fault.peer);
    const id = `${node}-${randomCode()}`;
    const { place, tc } = FAULT_KINDS[fault.kind];
    if (place === 'process') return this.#signal(id, fault);
    return tc === undefined ? this.#serverOrSubstitute(id, fault, standing) : this.#network(id, fault);
  }

  /** Cuts all links between two sides at once. If one cut fails, the others end too. */
  async #split(body: object): Promise<FaultView> {
    const request = readSideRequest(body);
    if (typeof request === 'string') throw badRequest(request);
    const { sides, ttlSeconds } = request;
    const split = { id: `split-${randomCode()}`, sides };
    const stranger = sides.flat().find((id) => !this.#members.includes(id));
    if (stranger !== undefined) throw this.#noServer(stranger);
    const results = await Promise.allSettled(cutsOf(split, ttlSeconds).map((cut) => this.add(cut)));
    const begun = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const failed = results.find((result) => result.status === 'rejected');
    if (failed === undefined) return { ...(begun[0] as FaultView), id: split.id };
    await Promise.all(begun.map(({ id }) => this.clear(id).catch(() => {})));
    throw failed.reason;
  }

  /** Ends all cuts of a split, at all nodes whose agents are known. */
  async #heal(id: string): Promise<void> {
    const elsewhere = this.#options.others.heard.flatMap(({ report }) => report.faults);
    const cuts = [...(await this.list()), ...elsewhere].filter(({ split }) => split?.id === id);
    if (cuts.length === 0) throw notFound(`There is no fault ${id}`);
    const ended = await Promise.allSettled(cuts.map((cut) => this.#clearOne(cut.id)));
    const failed = ended.find((one) => one.status === 'rejected' && one.reason.status !== 404);
    if (failed?.status === 'rejected') throw failed.reason;
  }

  /**
   * Asks the server for a fault that the kernel cannot carry out. If the server does not allow faults, the kernel
   * injects the kind's substitute, under the substitute's name.
   */
  async #serverOrSubstitute(id: string, fault: Fault, standing: readonly FaultView[]): Promise<FaultView> {
    const kind = FAULT_KINDS[fault.kind].substitute?.kind;
    try {
      return await this.#askServer(id, fault);
    } catch (error) {
      const mayNot = error instanceof ApiProblem && error.code === 'faults-not-allowed';
      if (!mayNot || kind === undefined || (await this.#options.kernel()) === null) throw error;
    }
    const substitute: Fault = { ...fault, kind: kind as FaultKind };
    const obstacle = conflict(substitute, standing);
    if (obstacle !== null) throw conflictProblem('cannot-be-combined', obstacle);
    return this.#network(id, substitute);
  }

  /**
   * Lets the kernel carry out the fault if it can: its faults are real, and every server can suffer them. Otherwise
   * the server's own transport does it, which refuses unless the server was started for experiments.
   */
  async #network(id: string, fault: Fault): Promise<FaultView> {
    const target = await this.#options.kernel();
    if (target === null) return this.#askServer(id, fault);
    let reasons = '';
    if (FAULT_KINDS[fault.kind].nft === 'drop') {
      try {
        return await this.#guard(id, fault, { hand: 'nft', target });
      } catch (error) {
        // A kernel without nft may still have netem, which can lose every datagram.
        reasons = `${(error as Error).message}; `;
      }
    }
    // tc acts only on datagrams that leave. Those that come in are shaped where they leave, by the peers' agents.
    const peers = fault.peer === null ? Object.keys(target.peers) : [fault.peer];
    const parts = (fault.direction === 'out' ? [] : peers).map((peer) => {
      const body = { ...fault, node: peer, peer: fault.node, direction: 'out' };
      return this.#forward(peer, { method: 'POST', path: '', body });
    });
    if (fault.direction !== 'in') {
      parts.unshift(this.#guard(id, { ...fault, direction: 'out' }, { hand: 'tc', target }));
    }
    // All parts begin at once. One after the other, a short fault would be over at one end before it begins at the
    // next.
    const results = await Promise.allSettled(parts);
    const begun = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
    const failed = results.find((result) => result.status === 'rejected');
    if (failed !== undefined) {
      // If one part fails, the others end too.
      for (const one of begun) await this.clear(one.id).catch(() => {});
      return this.#instead(id, fault, `${reasons}${(failed.reason as Error).message}`);
    }
    const [first, ...others] = begun as [FaultView, ...FaultView[]];
    this.#keepParts(first.id, { ids: others.map((one) => one.id), ttlMs: fault.ttlSeconds * 1_000 });
    return first;
  }

  #keepParts(id: string, { ids, ttlMs }: { readonly ids: readonly string[]; readonly ttlMs: number }): void {
    const now = this.#options.clock.now();
    for (const [known, { endsAt }] of this.#parts) if (endsAt <= now) this.#parts.delete(known);
    if (ids.length > 0) this.#parts.set(id, { ids, endsAt: now + ttlMs });
  }

  #guard(id: string, fault: Fault, by: Pick<GuardedFault, 'hand' | 'target'>): Promise<FaultView> {
    const { ttlSeconds, ...rest } = fault;
    return this.#options.guarded.add({ ...rest, id, ...by }, ttlSeconds * 1_000);
  }

  /** Asks the server itself after the kernel has refused. */
  async #instead(id: string, fault: Fault, reasons: string): Promise<FaultView> {
    try {
      return await this.#askServer(id, fault);
    } catch (second) {
      const words = `${(second as Error).message}; the kernel would not either: ${reasons}`;
      throw conflictProblem('not-possible', words);
    }
  }

  async #signal(id: string, fault: Fault): Promise<FaultView> {
    const { server, node } = this.#options;
    const cannot = (code: string, why: string) =>
      conflictProblem(code, `Cannot ${fault.kind} ${node}: ${why}`);
    // The process id is useful only if it is up to date and belongs to this machine.
    await server.poll();
    if (!server.answers) throw cannot('server-silent', 'its server does not answer');
    if (!isHere(server.address)) throw cannot('server-elsewhere', `${server.address} is another machine`);
    const numbers = new Numbers(server.status);
    const target = serverProcess(numbers);
    if (typeof target === 'string') throw cannot('not-possible', target);
    if (fault.kind === 'kill' && numbers.get('supervised') !== 1) {
      throw cannot(
        'not-supervised',
        'nothing would start it again (systemd and the lab do, of servers that they started)',
      );
    }
    const view = await this.#guard(id, fault, { hand: 'process', target }).catch((error: Error) => {
      throw cannot('not-possible', error.message);
    });
    server.silenced();
    return view;
  }

  async #askServer(id: string, fault: Fault): Promise<FaultView> {
    const { client } = this.#options.server;
    if (fault.split !== undefined) this.#keepSplit(id, fault.split, fault.ttlSeconds * 1_000);
    try {
      const standing = await client.faults.add(id, fault.ttlSeconds * 1_000, asServerFault(fault));
      this.#note(standing);
    } catch (error) {
      // A server that is still starting may yet take the fault, although the client is told that it failed. The
      // agent then ends it.
      if (isSilence(error)) this.#endedMeanwhile.add(id);
      throw refusal(fault, error);
    }
    const view = this.#playedByServer.find((one) => one.id === id);
    if (view === undefined)
      throw conflictProblem('not-in-force', `${fault.kind} was taken, but is not in force`);
    return view;
  }

  #keepSplit(id: string, split: Split, ttlMs: number): void {
    const now = this.#options.clock.now();
    for (const [known, { endsAt }] of this.#splits) if (endsAt <= now) this.#splits.delete(known);
    this.#splits.set(id, { split, endsAt: now + ttlMs + SPLIT_MS_MORE });
  }

  /** Ends one fault, at any node, with all its parts. */
  async clear(id: string): Promise<void> {
    if (isSplitId(id)) return this.#heal(id);
    const parts = this.#parts.get(id)?.ids ?? [];
    this.#parts.delete(id);
    const [own] = await Promise.allSettled([
      this.#clearOne(id),
      // The other parts may already be over, so their errors do not count.
      ...parts.map((part) => this.#clearOne(part)),
    ]);
    if (own?.status === 'rejected') throw own.reason;
  }

  async #clearOne(id: string): Promise<void> {
    const { node, others } = this.#options;
    const owner = id.slice(0, Math.max(0, id.lastIndexOf('-')));
    if (owner !== node) {
      if (others.urlOf(owner) === null) throw notFound(`There is no fault ${id}`);
      await this.#forward(owner, { method: 'DELETE', path: `/${id}` });
      return;
    }
    const fault = (await this.list()).find((one) => one.id === id);
    if (fault === undefined) throw notFound(`There is no fault ${id}`);
    await this.#end(fault);
  }

  /** Ends all faults of this node and, unless `here` is true, of all other nodes whose agents are known. */
  async clearAll({ here }: { readonly here: boolean }): Promise<void> {
    const { others } = this.#options;
    const standing = await this.list();
    // Pauses and kills end first, because a stopped server cannot be asked to end its own faults.
    const order = [...standing].sort((a, b) => Number(b.hand === 'process') - Number(a.hand === 'process'));
    for (const fault of order) await this.#end(fault);
    if (here) return;
    // If an agent is gone, its faults end by themselves.
    const nodes = others.heard.filter(({ msAgo }) => msAgo < HEARD_MS).map(({ report }) => report.node.id);
    await Promise.all(nodes.map((node) => this.#forward(node, { method: 'DELETE', path: '?here=1' })));
  }

  async #end({ id, hand, kind }: FaultView): Promise<void> {
    const { guarded, server, node } = this.#options;
    if (hand !== 'transport' && hand !== 'disk') return guarded.end(id);
    if (!server.answers) return void this.#endedMeanwhile.add(id);
    try {
      const standing = await server.client.faults.clear(id);
      this.#note(standing);
    } catch (error) {
      if (isSilence(error)) return void this.#endedMeanwhile.add(id);
      const words = (error as Error).message.replace(/^Cannot end a fault/, `Cannot end ${kind} of ${node}`);
      throw conflictProblem('not-possible', words);
    }
  }

  async #forward(node: string, question: FarQuestion): Promise<FaultView> {
    const { others, secret } = this.#options;
    const url = others.urlOf(node);
    if (url !== null)
      return askFarAgent({ node, url }, { ...question, path: `/api/faults${question.path}` }, secret);
    if (this.#members.length > 0 && !this.#members.includes(node)) throw this.#noServer(node);
    throw notFound(`No agent of node ${node} has answered; name it in --agents of this agent`);
  }
}

function randomCode(): string {
  return randomInt(36 ** 5)
    .toString(36)
    .padStart(5, '0');
}

type Standing = Awaited<ReturnType<OwnServer['client']['faults']['list']>>[number];

const isSilence = (error: unknown): boolean =>
  error instanceof UnreachableError || error instanceof UnknownOutcomeError;

function refusal({ kind, node }: Fault, error: unknown): Error {
  const action = `Cannot inject ${kind} into ${node}`;
  if (isSilence(error)) return conflictProblem('server-silent', `${action}: its server does not answer`);
  if (!(error instanceof RefusedError)) return error as Error;
  // The client's message says what was attempted, but not where.
  const words = error.message.replace(/^Cannot inject [\w-]+/, action);
  return error.reason === 'faults-not-allowed'
    ? conflictProblem('faults-not-allowed', words)
    : badRequest(words);
}
