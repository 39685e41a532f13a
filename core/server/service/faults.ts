/**
 * Faults that a server inflicts on itself when it is asked to, for experiments. It must have been started with
 * --allow-fault-injection. The server itself keeps the deadline of each fault, so that the fault ends even if the
 * client that asked for it is dead.
 *
 * Invariants: at most FAULTS_MAX faults are in force at a time; a fault whose time is over is removed before the next
 * request about faults is answered.
 */

import type { Reason } from '../../base/codes.ts';
import {
  FAULT_ID_PATTERN,
  FAULT_TTL_MS_MAX,
  FAULTS_MAX,
  faultProblem,
  isDiskFault,
  type ServerFault,
  type StandingFault,
} from '../../base/faults.ts';
import type { Clock, Logger, Timer } from '../../base/ports.ts';
import type { Configuration } from '../../raft/configuration.ts';
import type { FaultyDisk } from '../../storage/fs/faulty-disk.ts';
import type { Shaper, ShaperRule } from '../../transport/shaper.ts';

/** What a fault can make fail. */
export interface FaultHands {
  readonly shaper: Shaper;
  readonly disk: FaultyDisk;
}

export type FaultRequest =
  /** If the client repeats it, only the deadline changes. */
  | { readonly type: 'fault-add'; readonly id: string; readonly ttlMs: number; readonly fault: ServerFault }
  /** An empty `id` clears all faults. */
  | { readonly type: 'fault-clear'; readonly id: string }
  | { readonly type: 'fault-list' };

interface Standing extends ShaperRule {
  readonly id: string;
  readonly endsAt: number;
}

export class Faults {
  readonly #hands: FaultHands | null;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #self: string;
  readonly #configuration: () => Configuration;
  readonly #standing = new Map<string, Standing>();
  #timer: Timer | null = null;

  constructor(options: {
    readonly hands: FaultHands | null;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly self: string;
    readonly configuration: () => Configuration;
  }) {
    this.#hands = options.hands;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#self = options.self;
    this.#configuration = options.configuration;
  }

  /** Returns all faults that are now in force, or the reason why the request was refused. */
  serve(request: FaultRequest): readonly StandingFault[] | Reason {
    if (this.#hands === null) return request.type === 'fault-list' ? [] : 'faults-not-allowed';
    this.#expire();
    if (request.type === 'fault-add') {
      const refused = this.#add(request);
      if (refused !== null) return refused;
    }
    if (request.type === 'fault-clear') {
      for (const id of request.id === '' ? [...this.#standing.keys()] : [request.id])
        this.#end(id, 'cleared');
      this.#apply();
    }
    return this.list();
  }

  #add({ id, ttlMs, fault }: Extract<FaultRequest, { type: 'fault-add' }>): Reason | null {
    if (!FAULT_ID_PATTERN.test(id)) return 'bad-name';
    if (!(ttlMs > 0 && ttlMs <= FAULT_TTL_MS_MAX)) return 'bad-ttl';
    if (faultProblem(fault) !== null) return 'bad-value';
    const { members } = this.#configuration();
    if (fault.peer !== null && !members.some(({ node }) => node === fault.peer && node !== this.#self)) {
      return 'no-such-member';
    }
    if (this.#standing.size >= FAULTS_MAX && !this.#standing.has(id)) return 'too-many-faults';
    const present = this.#standing.get(id);
    this.#standing.set(id, { id, fault, endsAt: this.#clock.now() + ttlMs, hits: present?.hits ?? 0 });
    const { kind, peer, direction } = fault;
    // A client that gets no answer in time sends the same request again. Only the first one is logged.
    if (present === undefined)
      this.#logger.log('warn', 'a fault is injected', { id, kind, peer, direction, ttlMs });
    this.#apply();
    return null;
  }

  list(): StandingFault[] {
    const now = this.#clock.now();
    return [...this.#standing.values()].map(({ id, fault, endsAt, hits }) => ({
      id,
      fault,
      remainingMs: endsAt - now,
      hits: isDiskFault(fault.kind) ? (this.#hands?.disk.hits(fault.kind) ?? 0) : hits,
    }));
  }

  #end(id: string, how: string): void {
    if (this.#standing.delete(id)) this.#logger.log('info', 'a fault has ended', { id, how });
  }

  #expire(): void {
    const now = this.#clock.now();
    for (const { id, endsAt } of [...this.#standing.values()]) {
      if (endsAt <= now) this.#end(id, 'its time is over');
    }
  }

  #apply(): void {
    const standing = [...this.#standing.values()];
    const network = standing.filter(({ fault }) => !isDiskFault(fault.kind));
    this.#hands?.shaper.shape(network, (address) => this.#peerAt(address));
    const slow = standing.filter(({ fault }) => fault.kind === 'slow-disk');
    this.#hands?.disk.set({
      delayMs: Math.max(0, ...slow.map(({ fault }) => fault.delayMs)),
      full: standing.some(({ fault }) => fault.kind === 'full-disk'),
    });
    this.#timer?.cancel();
    this.#timer = null;
    if (standing.length === 0) return;
    const next = Math.min(...standing.map(({ endsAt }) => endsAt));
    this.#timer = this.#clock.after(Math.max(1, next - this.#clock.now()), () => {
      this.#expire();
      this.#apply();
    });
  }

  #peerAt(address: string): string | null {
    const member = this.#configuration().members.find((one) => one.address === address);
    return member === undefined || member.node === this.#self ? null : member.node;
  }

  stop(): void {
    this.#standing.clear();
    this.#apply();
  }
}
