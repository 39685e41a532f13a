// The console's history: the event list, and the last minutes of leader changes, faults, fenced writes and commit rate
// for the timeline. Times are milliseconds on the page clock. The functions are pure.

import type { ClusterView, FaultView, Happening } from '../../agent/api.ts';
import { faultWords } from '../../agent/faults/describe.ts';
import { folded } from '../../agent/faults/plan/sides.ts';
import { NO_ROWS, type Rows, withHappening } from './event-rows.ts';

export const KEPT_MS = 5 * 60_000;
const SAMPLE_EVERY_MS = 900;
/** If no server has responded for this long, the commit rate is assumed to be zero. */
const TOLD_MS_MAX = 2_000;
/** After a gap this long between views, the commit rate is unknown. */
const GAP_MS = 5_000;
/** Rejections closer together than this are merged into one timeline bar. */
const ONE_MARK_MS = 1_500;

export interface Change {
  readonly atMs: number;
  /** Null while there is no leader. */
  readonly leader: string | null;
}

export interface FaultSpan {
  readonly id: string;
  readonly text: string;
  readonly fromMs: number;
  /** Null while the fault is active. */
  readonly toMs: number | null;
  /** When the fault expires. */
  readonly dueMs: number;
}

export interface Sample {
  readonly atMs: number;
  /** Null if unknown, for example after the agent was unreachable. */
  readonly committedPerSecond: number | null;
  readonly commitIndex: number;
}

/** A period in which stale writes were rejected repeatedly. */
export interface Refusals {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface History {
  readonly changes: readonly Change[];
  readonly faults: readonly FaultSpan[];
  readonly samples: readonly Sample[];
  readonly refusals: readonly Refusals[];
  readonly events: Rows;
}

export const NO_HISTORY: History = {
  changes: [],
  faults: [],
  samples: [],
  refusals: [],
  events: NO_ROWS,
};

/**
 * Inserts a leader change in time order. Retains the last change before the window, because it names the leader at the
 * window's start.
 */
function withChange(changes: readonly Change[], change: Change, nowMs: number): readonly Change[] {
  const all = [...changes, change].sort((left, right) => left.atMs - right.atMs);
  const firstKept = all.findLastIndex(({ atMs }) => atMs < nowMs - KEPT_MS);
  return all.slice(Math.max(0, firstKept));
}

function faultsAfter(history: History, view: ClusterView, nowMs: number): readonly FaultSpan[] {
  const standing = folded(view.faults);
  const inForce = new Set(standing.map(({ id }) => id));
  const known = new Set(history.faults.map(({ id }) => id));
  const begun = standing
    .filter(({ id }) => !known.has(id))
    .map((fault) => ({
      id: fault.id,
      text: faultWords(fault),
      fromMs: nowMs,
      toMs: null,
      dueMs: nowMs + fault.expiresInMs,
    }));
  return [
    ...history.faults.map((fault) =>
      // After a gap between views, the fault may have expired long ago.
      fault.toMs === null && !inForce.has(fault.id)
        ? { ...fault, toMs: Math.min(nowMs, fault.dueMs) }
        : fault,
    ),
    ...begun,
  ].filter(({ toMs }) => toMs === null || toMs > nowMs - KEPT_MS);
}

/** Records a fault's start or end event. Either may predate the page load. */
function withTold(
  faults: readonly FaultSpan[],
  told: { readonly fault: FaultView; readonly atMs: number; readonly isOver: boolean },
): readonly FaultSpan[] {
  const { fault, atMs, isOver } = told;
  const { id } = fault;
  // A fault that no view included has already ended, and its end event follows.
  const unseen = { id, text: faultWords(fault), fromMs: atMs, toMs: atMs, dueMs: atMs };
  const known = faults.find((one) => one.id === id) ?? unseen;
  const span = isOver ? { ...known, toMs: atMs } : { ...known, fromMs: Math.min(known.fromMs, atMs) };
  return [...faults.filter((one) => one.id !== id), span];
}

const highestOf = (view: ClusterView): number => Math.max(0, ...view.nodes.map((node) => node.commitIndex));

/** Whether the view is of a new cluster: a lab restarted at the same address starts from index 0. */
function isOther(history: History, view: ClusterView): boolean {
  return highestOf(view) < (history.samples.at(-1)?.commitIndex ?? 0) / 2;
}

function samplesAfter(history: History, view: ClusterView, nowMs: number): readonly Sample[] {
  const last = history.samples.at(-1);
  // A busy agent resends old values until it has new ones, so the sample is dated by the servers' last response.
  const toldMsAgo = Math.min(TOLD_MS_MAX, ...view.nodes.flatMap(({ heardMsAgo }) => heardMsAgo ?? []));
  const atMs = nowMs - toldMsAgo;
  const passedMs = last === undefined ? Number.POSITIVE_INFINITY : atMs - last.atMs;
  if (passedMs < SAMPLE_EVERY_MS) return history.samples;
  const highest = highestOf(view);
  const before = last?.commitIndex ?? 0;
  // A server that has just started does not know the commit index yet.
  const isAnew = passedMs > GAP_MS || before === 0 || isOther(history, view);
  // When the leader is lost, the remaining servers may report a slightly lower commit index.
  const commitIndex = isAnew ? highest : Math.max(before, highest);
  const sample = {
    atMs,
    // Only the leader's agent reports the rate. Without it, derive the rate from the commit index.
    committedPerSecond:
      view.committedPerSecond ?? (isAnew ? null : ((commitIndex - before) * 1_000) / passedMs),
    commitIndex,
  };
  return [...history.samples, sample].filter((one) => one.atMs > nowMs - KEPT_MS);
}

export function afterView(history: History, view: ClusterView, nowMs: number): History {
  // If this is a new cluster, end the old leader's period at the last view of the old cluster.
  const lastSeenMs = history.samples.at(-1)?.atMs ?? nowMs;
  const known = isOther(history, view)
    ? withChange(history.changes, { atMs: lastSeenMs, leader: null }, nowMs)
    : history.changes;
  const same = known.at(-1)?.leader === view.leader;
  return {
    ...history,
    changes: same ? known : withChange(known, { atMs: nowMs, leader: view.leader }, nowMs),
    faults: faultsAfter(history, view, nowMs),
    samples: samplesAfter(history, view, nowMs),
  };
}

function withRefusal(refusals: readonly Refusals[], atMs: number, nowMs: number): readonly Refusals[] {
  const kept = refusals.filter(({ toMs }) => toMs > nowMs - KEPT_MS);
  const last = kept.at(-1);
  if (last === undefined || Math.abs(atMs - last.toMs) > ONE_MARK_MS) {
    return [...kept, { fromMs: atMs, toMs: atMs }];
  }
  return kept.with(-1, { ...last, toMs: Math.max(atMs, last.toMs) });
}

/** Adds an event. Ignores duplicates, which the agent may resend after a reconnect. */
export function afterHappening(history: History, happening: Happening, nowMs: number): History {
  const atMs = nowMs - happening.msAgo;
  const events = withHappening(history.events, happening, atMs);
  if (events === null) return history;
  const { fault, kind, node } = happening;
  if (fault !== undefined) {
    const faults = withTold(history.faults, { fault, atMs, isOver: kind === 'healed' });
    return { ...history, events, faults };
  }
  if (kind === 'append-refused') {
    return { ...history, events, refusals: withRefusal(history.refusals, atMs, nowMs) };
  }
  if (kind !== 'leader' && kind !== 'no-leader') return { ...history, events };
  const leader = kind === 'leader' ? node : null;
  return { ...history, events, changes: withChange(history.changes, { atMs, leader }, nowMs) };
}

export interface Reign {
  readonly leader: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Each leader's period of leadership. Leaderless periods are omitted. */
export function reigns(changes: readonly Change[], nowMs: number): Reign[] {
  const found: Reign[] = [];
  for (const [at, { leader, atMs }] of changes.entries()) {
    const toMs = changes[at + 1]?.atMs ?? nowMs;
    const last = found.at(-1);
    if (leader === null) continue;
    if (last !== undefined && last.leader === leader && last.toMs === atMs) {
      found[found.length - 1] = { ...last, toMs };
    } else {
      found.push({ leader, fromMs: atMs, toMs });
    }
  }
  return found;
}
