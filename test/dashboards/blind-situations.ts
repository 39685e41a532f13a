// Draws the situations of the blind test from a seed, and says which faults the first screen need not show.

import { FAULT_KINDS, type FaultKind } from '#core/base/fault-kinds.ts';
import { Prng } from '#core/base/prng.ts';
import type { FaultRequest } from '../../agent/api.ts';
import { INCIDENTS, type IncidentName } from './blind-incidents.ts';

export type Fault = FaultRequest & { readonly node: string };

export type Situation = FaultSituation | IncidentSituation;

/** An incident in a busy cluster of three. Index 0 is the leader. */
export interface IncidentSituation {
  readonly incident: IncidentName;
  readonly nodeIndex: number;
}

export interface FaultSituation {
  readonly size: number;
  readonly isBusy: boolean;
  /** `nodes` begins with the leader, so that a seed hits the same roles in every run. */
  faults(nodes: readonly string[]): Fault[];
}

const percents = (...values: number[]) => values.map((percent) => ({ percent }));
const delays = (...values: number[]) => values.map((delayMs) => ({ delayMs }));

const AMOUNTS: Readonly<Record<FaultKind, readonly Partial<FaultRequest>[]>> = {
  delay: [...delays(10, 60, 100, 400), { delayMs: 100, jitterMs: 30 }],
  loss: percents(10, 20, 30, 50),
  duplicate: percents(20, 50),
  reorder: percents(20, 50),
  corrupt: percents(10, 20),
  rate: [8, 256].map((kilobitsPerSecond) => ({ kilobitsPerSecond })),
  partition: [{}],
  pause: [{}],
  kill: [{}],
  'slow-disk': delays(50, 200, 1_000, 3_000, 12_000, 45_000, 45_000),
  'full-disk': [{}],
};

/** Every kind, and more often those whose place or symptom is hard to tell. */
const KINDS: readonly FaultKind[] = [
  ...(Object.keys(FAULT_KINDS) as FaultKind[]),
  ...(['delay', 'delay', 'loss', 'loss', 'partition', 'slow-disk', 'slow-disk'] as const),
];
const CLIENT_KINDS: readonly FaultKind[] = ['delay', 'loss', 'duplicate'];

function drawFault(prng: Prng, kind: FaultKind, node: string, nodes: readonly string[]): Fault {
  const fault = { kind, node, ...prng.pick(AMOUNTS[kind]) };
  if (FAULT_KINDS[kind].place !== 'network') return fault;
  if (CLIENT_KINDS.includes(kind) && prng.chance(0.25)) return { ...fault, node: nodes[0]!, clients: true };
  const peer = prng.chance(0.4) ? prng.pick(nodes.filter((other) => other !== node)) : null;
  return { ...fault, peer, direction: prng.pick(['both', 'both', 'in', 'out'] as const) };
}

export function drawSituation(seed: number): Situation {
  const prng = new Prng(new Prng(seed).u32());
  if (prng.chance(0.5)) return drawFaults(seed);
  return { incident: prng.pick(Object.keys(INCIDENTS) as IncidentName[]), nodeIndex: prng.pick([0, 1, 2]) };
}

function drawFaults(seed: number): FaultSituation {
  const prng = new Prng(seed);
  const size = prng.pick([3, 3, 5, 7]);
  const isBusy = prng.chance(0.6);
  const first = prng.pick(KINDS);
  // Two faults of one kind are the likeliest to stop the writes, or to be mistaken for each other.
  const kinds = prng.chance(0.65) ? [first] : [first, prng.chance(0.5) ? first : prng.pick(KINDS)];
  const faultSeed = prng.u32();
  return {
    size,
    isBusy,
    faults(nodes) {
      const draws = new Prng(faultSeed);
      const node = draws.pick(nodes);
      const targets = [node, draws.pick(nodes.filter((other) => other !== node))];
      const faults = kinds.map((kind, at) => drawFault(draws, kind, targets[at]!, nodes));
      // An agent refuses a second fault of one kind towards the clients.
      return faults.every(({ kind, clients }) => clients && kind === first) ? faults.slice(0, 1) : faults;
    },
  };
}

/** Why the first screen need not show a fault, or null if it must. The monitoring page has the same list. */
export function excuseFor(fault: Fault, isBusy: boolean): string | null {
  const { kind, clients, direction, delayMs = 0, percent = 0, kilobitsPerSecond = 0 } = fault;
  if (kind === 'duplicate' || kind === 'reorder') return 'the protocol absorbs it';
  if (clients && !isBusy) return 'no client sends a request';
  if (clients) return kind === 'loss' && percent >= 20 ? null : 'few requests are repeated';
  if (kind === 'delay' && delayMs * (direction === 'both' ? 2 : 1) < 50)
    return 'round trips stay below 50 ms';
  if (kind === 'rate' && kilobitsPerSecond > 8) return 'the traffic may stay below the limit';
  if (kind === 'slow-disk' && !isBusy) return 'nobody writes to the disk';
  if (kind === 'slow-disk' && delayMs <= 100) return 'syncs stay below 100 ms';
  return null;
}
