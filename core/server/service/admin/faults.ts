/**
 * Fault injection into this server, which requires --allow-fault-injection. The server enforces each fault's deadline
 * itself, so a fault ends even if the client that injected it has died.
 *
 * Invariants: at most FAULTS_MAX faults are active; expired faults are removed before a fault request is served.
 */

import type { Reason } from '../../../base/codes.ts';
import {
  CLIENTS,
  FAULT_ID_PATTERN,
  FAULT_TTL_MS_MAX,
  FAULTS_MAX,
  faultProblem,
  isDiskFault,
  type ServerFault,
  type StandingFault,
} from '../../../base/faults.ts';
import type { Logger, Timer } from '../../../base/ports.ts';
import type { Configuration } from '../../../raft/configuration.ts';
import type { FaultyDisk } from '../../../storage/fs/faulty-disk.ts';
import type { Address, Remote } from '../../../transport/interface.ts';
import type { Shaper, ShaperRule } from '../../../transport/shaper.ts';
import { decodeHeader } from '../../../wire/frame.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import type { Peers } from '../../replica/peers/peers.ts';

/** The components that faults act on. */
export interface FaultInjectors {
  readonly shaper: Shaper;
  readonly disk: FaultyDisk;
}

export type FaultRequest =
  /** Injects a fault. A retry with the same id only extends the fault's deadline. */
  | { readonly type: 'fault-add'; readonly id: string; readonly ttlMs: number; readonly fault: ServerFault }
  /** An empty `id` clears all faults. */
  | { readonly type: 'fault-clear'; readonly id: string }
  | { readonly type: 'fault-list' };

interface ActiveFault extends ShaperRule {
  readonly id: string;
  readonly endsAt: number;
}

/** How many senders of fault requests a server without keys remembers. */
const KEYLESS_AGENTS_MAX = 8;

export class Faults {
  readonly #injectors: FaultInjectors | null;
  readonly #clock: RealTime;
  readonly #logger: Logger;
  readonly #self: string;
  readonly #configuration: () => Configuration;
  readonly #peers: Pick<Peers, 'sourceOf'>;
  readonly #active = new Map<string, ActiveFault>();
  /** The latest senders of fault requests without a key, oldest first. An agent lists the faults every second. */
  #keylessAgents: readonly Address[] = [];
  #timer: Timer | null = null;

  constructor(options: {
    readonly injectors: FaultInjectors | null;
    readonly clock: RealTime;
    readonly logger: Logger;
    readonly self: string;
    readonly configuration: () => Configuration;
    readonly peers: Pick<Peers, 'sourceOf'>;
  }) {
    this.#peers = options.peers;
    this.#injectors = options.injectors;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#self = options.self;
    this.#configuration = options.configuration;
  }

  /** Returns the active faults, or the reason for a refusal. */
  serve(
    request: FaultRequest,
    from?: Pick<Remote, 'address' | 'keyClass'>,
  ): readonly StandingFault[] | Reason {
    if (this.#injectors === null) return request.type === 'fault-list' ? [] : 'faults-not-allowed';
    if (from?.keyClass === 'insecure') {
      const others = this.#keylessAgents.filter((address) => address !== from.address);
      this.#keylessAgents = [...others, from.address].slice(-KEYLESS_AGENTS_MAX);
    }
    this.#expire();
    if (request.type === 'fault-add') {
      const refused = this.#add(request);
      if (refused !== null) return refused;
    }
    if (request.type === 'fault-clear') {
      for (const id of request.id === '' ? [...this.#active.keys()] : [request.id]) this.#end(id, 'cleared');
      this.#apply();
    }
    return this.list();
  }

  #add({ id, ttlMs, fault }: Extract<FaultRequest, { type: 'fault-add' }>): Reason | null {
    if (!FAULT_ID_PATTERN.test(id)) return 'bad-name';
    if (!(ttlMs > 0 && ttlMs <= FAULT_TTL_MS_MAX)) return 'bad-ttl';
    if (faultProblem(fault) !== null) return 'bad-value';
    const { members } = this.#configuration();
    const isMember = members.some(({ node }) => node === fault.peer && node !== this.#self);
    if (fault.peer !== null && fault.peer !== CLIENTS && !isMember) return 'no-such-member';
    if (this.#active.size >= FAULTS_MAX && !this.#active.has(id)) return 'too-many-faults';
    const existing = this.#active.get(id);
    this.#active.set(id, { id, fault, endsAt: this.#clock.now() + ttlMs, hits: existing?.hits ?? 0 });
    const { kind, peer, direction } = fault;
    // Retries are not logged.
    if (existing === undefined)
      this.#logger.log('warn', 'fault injected', { id, kind, peer, direction, ttlMs });
    this.#apply();
    return null;
  }

  list(): StandingFault[] {
    const now = this.#clock.now();
    return [...this.#active.values()].map(({ id, fault, endsAt, hits }) => ({
      id,
      fault,
      remainingMs: endsAt - now,
      hits: isDiskFault(fault.kind) ? (this.#injectors?.disk.hits(fault.kind) ?? 0) : hits,
    }));
  }

  #end(id: string, how: string): void {
    if (this.#active.delete(id)) this.#logger.log('info', 'fault ended', { id, how });
  }

  #expire(): void {
    const now = this.#clock.now();
    for (const { id, endsAt } of [...this.#active.values()]) {
      if (endsAt <= now) this.#end(id, 'expired');
    }
  }

  #apply(): void {
    const active = [...this.#active.values()];
    const networkFaults = active.filter(({ fault }) => !isDiskFault(fault.kind));
    this.#injectors?.shaper.shape(networkFaults, (address, datagram) => this.#peerAt(address, datagram));
    const slowDiskFaults = active.filter(({ fault }) => fault.kind === 'slow-disk');
    this.#injectors?.disk.set({
      delayMs: Math.max(0, ...slowDiskFaults.map(({ fault }) => fault.delayMs)),
      full: active.some(({ fault }) => fault.kind === 'full-disk'),
    });
    this.#timer?.cancel();
    this.#timer = null;
    if (active.length === 0) return;
    const nextEndsAt = Math.min(...active.map(({ endsAt }) => endsAt));
    this.#timer = this.#clock.after(Math.max(1, nextEndsAt - this.#clock.now()), () => {
      this.#expire();
      this.#apply();
    });
  }

  #peerAt(address: Address, datagram: Uint8Array): string | null {
    const member = this.#configuration().members.find(
      (candidate) => candidate.address === address || this.#peers.sourceOf(candidate.node) === address,
    );
    if (member === undefined) return this.#isAgent(address, datagram) ? null : CLIENTS;
    return member.node === this.#self ? null : member.node;
  }

  /** Agents are exempt from faults for clients, because they must be able to report and clear them. */
  #isAgent(address: Address, datagram: Uint8Array): boolean {
    const header = decodeHeader(datagram);
    return (
      (typeof header !== 'string' && header.keyClass === 'observer') || this.#keylessAgents.includes(address)
    );
  }

  stop(): void {
    this.#active.clear();
    this.#apply();
  }
}
