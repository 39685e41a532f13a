/**
 * The fault schedule of a run. It is drawn from the seed in advance, so that removing one fault leaves the others
 * unchanged. Shrinking relies on this.
 */

import {
  type Conditions,
  FAULT_KINDS,
  type KindRow,
  type KindWith,
  kindsWhere,
} from '../../core/base/fault-kinds.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { PowerCutSurvival } from '../world/disk.ts';

/** Selects a fault's victim at injection time: the leader, or another server or client by index. */
interface Target {
  readonly role: 'leader' | 'follower' | 'any';
  readonly pick: number;
}

/**
 * The event that triggers a fault once it is due; null injects it immediately.
 *
 * 'snapshot': a leader starts saving a snapshot of committed entries that are not yet durable on its own disk.
 */
export type Trigger =
  'vote' | 'acknowledgement' | 'election' | 'configuration' | 'grant' | 'write' | 'snapshot' | null;

interface FaultBase {
  readonly atMs: number;
  readonly forMs: number;
  readonly trigger: Trigger;
  readonly target: Target;
}

/** The kinds that only change network conditions, as defined in FAULT_KINDS. */
type NetworkKind = KindWith<{ simulator: object }>;

const NETWORK_KINDS = kindsWhere(({ simulator }) => simulator !== undefined) as NetworkKind[];
const networkFault = (kind: NetworkKind) => FAULT_KINDS[kind].simulator as NonNullable<KindRow['simulator']>;

function isNetworkKind(kind: string): kind is NetworkKind {
  return NETWORK_KINDS.some((candidate) => candidate === kind);
}

export type Fault = FaultBase &
  (
    | { readonly kind: 'partition'; readonly direction: 'both' | 'in' | 'out'; readonly from: 'all' | 'one' }
    | { readonly kind: NetworkKind; readonly conditions: Partial<Conditions> }
    /** Delays only the large datagrams to one server. */
    | { readonly kind: 'backlog'; readonly clearedMs: number }
    | { readonly kind: 'kill' }
    | { readonly kind: 'power-cut'; readonly survival: PowerCutSurvival; readonly allServers: boolean }
    | { readonly kind: 'restart' }
    /** `strandsClients`: some clients reach only this server, during the pause and for a while after it. */
    | { readonly kind: 'pause'; readonly strandsClients: boolean }
    | { readonly kind: 'slow-disk'; readonly syncMs: number; readonly allServers: boolean }
    | { readonly kind: 'stalled-disk'; readonly allServers: boolean }
    | { readonly kind: 'full-disk'; readonly allServers: boolean }
    | { readonly kind: 'flipped-bit' }
    | { readonly kind: 'wiped-disk' }
    | { readonly kind: 'member-added' }
    | { readonly kind: 'member-removed' }
    | { readonly kind: 'transfer' }
    | { readonly kind: 'client-killed' }
    | { readonly kind: 'client-paused' }
    | { readonly kind: 'client-cut' }
    /** Suspends the client's machine. If `moves` is set, it resumes with a different address. */
    | { readonly kind: 'client-asleep'; readonly moves: boolean }
    | { readonly kind: 'client-moved' }
  );

export type FaultKind = Fault['kind'] | 'clock-drift';

/** The relative probability of each kind among those enabled for a run. */
const WEIGHTS: Readonly<Record<Exclude<Fault['kind'], NetworkKind>, number>> = {
  partition: 5,
  backlog: 4,
  kill: 2,
  'power-cut': 4,
  restart: 1,
  pause: 6,
  'slow-disk': 2,
  'stalled-disk': 1,
  'full-disk': 1,
  'flipped-bit': 1,
  'wiped-disk': 2,
  'member-added': 2,
  'member-removed': 2,
  transfer: 2,
  'client-killed': 2,
  'client-paused': 2,
  'client-cut': 4,
  'client-asleep': 3,
  'client-moved': 2,
};

const FALLBACK = { atMs: 0, forMs: 400, trigger: null, target: { role: 'leader', pick: 0 } } as const;
/** Injected when too few of the scheduled faults found a victim. */
export const FALLBACK_FAULTS: readonly Fault[] = [
  { ...FALLBACK, kind: 'partition', direction: 'both', from: 'all' },
  { ...FALLBACK, kind: 'delay', conditions: { delayMs: 50 } },
  { ...FALLBACK, kind: 'kill' },
];

/**
 * A seed's schedule depends on the order of the kinds. These always come first, so that existing seeds replay
 * unchanged.
 */
const FIRST_KINDS = ['partition', 'loss', 'duplicate', 'delay'];
const KINDS = [...new Set([...FIRST_KINDS, ...NETWORK_KINDS, ...Object.keys(WEIGHTS)])] as Fault['kind'][];
const TRIGGERS: readonly Trigger[] = ['vote', 'acknowledgement', 'election', 'election', 'configuration'];

function drawKinds(prng: Prng): Fault['kind'][] {
  const kinds = KINDS.filter(() => prng.chance(0.45));
  // Every run needs a fault kind that causes leader changes.
  if (!kinds.includes('partition') && !kinds.includes('power-cut'))
    kinds.push(prng.chance(0.5) ? 'partition' : 'power-cut');
  if (!kinds.includes('pause') && prng.chance(0.4)) kinds.push('pause');
  while (kinds.length < 4) kinds.push(prng.pick(KINDS));
  return kinds;
}

/**
 * Draws faults between `fromMs` and `toMs` from a random subset of kinds (swarm testing). Diverse runs find more bugs
 * than runs that all use every kind.
 */
export function drawFaults(
  prng: Prng,
  span: { readonly fromMs: number; readonly toMs: number },
  fixedKinds: readonly Fault['kind'][] | null,
): Fault[] {
  const kinds = fixedKinds === null ? drawKinds(prng) : fixedKinds;
  const weights = kinds.map((kind) => (isNetworkKind(kind) ? networkFault(kind).weight : WEIGHTS[kind]));
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const faults: Fault[] = [];
  const count = prng.between(6, 16);
  for (let number = 0; number < count; number++) {
    let roll = prng.fraction() * total;
    const at = weights.findIndex((weight) => (roll -= weight) < 0);
    const kind = kinds[Math.max(0, at)] as Fault['kind'];
    // A client fault has an effect only once a lease expires, so inject it early.
    const toMs = kind.startsWith('client') ? span.fromMs + (span.toMs - span.fromMs) / 2 : span.toMs;
    const atMs = Math.round(span.fromMs + prng.fraction() * (toMs - span.fromMs));
    faults.push(draw(prng.fork(), kind, atMs));
  }
  return faults.sort((a, b) => a.atMs - b.atMs);
}

function draw(prng: Prng, kind: Fault['kind'], atMs: number): Fault {
  const role = prng.pick(['leader', 'leader', 'follower', 'any'] as const);
  const common: FaultBase = {
    atMs,
    forMs: Math.round(prng.chance(0.5) ? 30 + prng.fraction() * 400 : 300 + prng.fraction() * 2_500),
    trigger: prng.chance(0.4) ? prng.pick(TRIGGERS) : null,
    target: { role, pick: prng.between(0, 60) },
  };
  if (isNetworkKind(kind)) return { ...common, kind, conditions: networkFault(kind).conditions(prng) };
  switch (kind) {
    case 'partition': {
      const direction = prng.pick(['both', 'both', 'in', 'out'] as const);
      const from = prng.pick(['all', 'all', 'one'] as const);
      if (direction !== 'out' || prng.chance(0.4)) return { ...common, kind, direction, from };
      // Long enough for a new leader to be elected and to overwrite the entries that only this server has.
      const forMs = Math.round(1_000 + prng.fraction() * 1_000);
      return { ...common, kind, direction, from: 'all', forMs, trigger: 'snapshot' };
    }
    case 'backlog':
      return {
        ...common,
        kind,
        target: { ...common.target, role: 'follower' },
        forMs: Math.round(400 + prng.fraction() * 1_500),
        clearedMs: prng.pick([0, 80]),
      };
    case 'power-cut': {
      // Cut the power right after the server has sent a vote or an acknowledgement, which must be durable by then, or
      // in the middle of a write.
      const survival = prng.pick(['synced', 'synced', 'torn', 'all'] as const);
      const afterSend = prng.chance(0.7) ? prng.pick(['vote', 'acknowledgement'] as const) : common.trigger;
      const trigger = survival === 'torn' ? 'write' : afterSend;
      return { ...common, kind, trigger, survival, allServers: prng.chance(0.15) };
    }
    case 'pause': {
      if (prng.chance(0.4)) return { ...common, kind, strandsClients: false };
      // Long enough for a new leader to be elected before this server resumes.
      const forMs = Math.round(600 + prng.fraction() * 1_000);
      return {
        ...common,
        kind,
        forMs,
        strandsClients: true,
        trigger: null,
        target: { role: 'leader', pick: 0 },
      };
    }
    case 'slow-disk':
      return { ...common, kind, syncMs: 10 + prng.fraction() * 200, allServers: prng.chance(0.4) };
    case 'stalled-disk':
    case 'full-disk':
      return { ...common, kind, allServers: prng.chance(0.4) };
    case 'client-killed':
    case 'client-paused':
    case 'client-cut':
    case 'client-asleep': {
      // Inject right after the client acquires a lock, for longer than its lease.
      const trigger: Trigger = prng.chance(0.7) ? 'grant' : null;
      const outage = { ...common, trigger, forMs: Math.round(1_800 + prng.fraction() * 2_500) };
      return kind === 'client-asleep' ? { ...outage, kind, moves: prng.chance(0.5) } : { ...outage, kind };
    }
    default:
      return { ...common, kind };
  }
}
