/** Remembers what was wrong with the cluster at which time, and names those troubles that can explain a write stall. */

import type { ClusterView, FaultView } from '../../agent/api.ts';
import { requestedFaults } from '../../agent/faults/as-requested.ts';
import { describeFault } from '../../agent/faults/describe.ts';
import {
  type FaultKind,
  RATE_QUEUE_MS,
  REORDER_DELAY_MS,
  type Values,
  valuesOf,
} from '../../core/base/fault-kinds.ts';
import { PAUSE_MS } from '../clients/stopped-holder.ts';

/** The agents may observe a trouble this long after it has begun or ended. */
export const DETECTION_MS = 3_000;

/** A generous count of the round trips or syncs in an election, its retries and the first write after it. */
const STEPS_MAX = 20;
/** Each lost datagram may cost a timeout of up to a second. */
const stallOfLoss = ({ percent }: Values): number => (STEPS_MAX * 1_000 * percent) / (100 - percent) + 1_000;
const unlimited = (): number => Infinity;

/** The longest stall that a fault can cause. */
const STALL_MS_MAX: Readonly<Record<FaultKind, (values: Values) => number>> = {
  delay: ({ delayMs, jitterMs }) => STEPS_MAX * (delayMs + jitterMs),
  loss: stallOfLoss,
  duplicate: () => 0,
  reorder: () => STEPS_MAX * REORDER_DELAY_MS,
  corrupt: stallOfLoss,
  rate: () => STEPS_MAX * RATE_QUEUE_MS,
  partition: unlimited,
  pause: unlimited,
  kill: unlimited,
  'slow-disk': ({ delayMs }) => STEPS_MAX * delayMs,
  'full-disk': unlimited,
};

export type Observed = Pick<ClusterView, 'faults' | 'leader' | 'term' | 'nodes' | 'scenario'>;

export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export type Trouble = { readonly id: string; readonly text: string } & (
  | { readonly type: 'fault'; readonly fault: FaultView }
  | { readonly type: 'silence'; readonly node: string }
  | { readonly type: 'paused-holder' | 'leader-loss' }
);

/** A server whose agent alone is unresponsive is still heard by its peers. */
const isSilent = ({ role, health, heardMsAgo }: ClusterView['nodes'][number]): boolean =>
  role === 'unknown' && (health !== 'agent not responding' || (heardMsAgo ?? Infinity) > DETECTION_MS);

export function troublesIn(view: Observed, before: Observed | null): Trouble[] {
  const { faults, nodes, scenario, leader, term } = view;
  const hasLostLeader = before?.leader != null && (leader === null || term > before.term);
  return [
    ...requestedFaults({ faults }).map(
      (fault): Trouble => ({ type: 'fault', id: fault.id, text: describeFault(fault), fault }),
    ),
    ...nodes
      .filter(isSilent)
      .map(({ id }): Trouble => ({ type: 'silence', id, text: `${id} not responding`, node: id })),
    ...(scenario?.paused
      ? [{ type: 'paused-holder', id: 'paused holder', text: 'a lock’s holder paused' } as const]
      : []),
    ...(hasLostLeader ? [{ type: 'leader-loss', id: 'lost leader', text: 'leader lost' } as const] : []),
  ];
}

/** Describes the troubles that coincided with a stall and can explain its length. */
export function describeCauses(troubles: readonly (Trouble & Period)[], { fromMs, toMs }: Period): string {
  const present = troubles.filter(
    (trouble) => trouble.fromMs <= toMs + DETECTION_MS && trouble.toMs >= fromMs - DETECTION_MS,
  );
  const faults = present.flatMap((trouble) => (trouble.type === 'fault' ? trouble.fault : []));
  const isStoppedByFault = (id: string): boolean =>
    faults.some(({ kind, node }) => node === id && (kind === 'kill' || kind === 'pause'));
  const silent = present.flatMap((trouble) =>
    trouble.type === 'silence' && !isStoppedByFault(trouble.node) ? trouble.node : [],
  );
  // A fault of a server that is stopped anyway changes nothing.
  const explains = (fault: FaultView): boolean =>
    STALL_MS_MAX[fault.kind](valuesOf(fault)) >= toMs - fromMs &&
    (fault.split !== undefined || !silent.some((id) => id === fault.node || id === fault.peer));
  const isCause = (trouble: Trouble): boolean => {
    if (trouble.type === 'fault') return explains(trouble.fault);
    if (trouble.type === 'silence') return silent.includes(trouble.node);
    return trouble.type === 'leader-loss' ? !faults.some(explains) : toMs - fromMs <= PAUSE_MS;
  };
  const texts = present.filter(isCause).map(({ text }) => text);
  return [...new Set(texts)].join(', ') || 'cause unknown';
}
