// What the page remembers: what happened, and of the last minutes, for its time line, which server led when, which
// faults were in force, when late writes were refused, and how fast entries were committed. Times are milliseconds on the page's
// own clock. The functions return new values and read no clock.

import type { ClusterView, FaultView, Happening } from '../../agent/api.ts';
import { faultWords } from '../../agent/faults/describe.ts';
import { folded } from '../../agent/faults/plan/sides.ts';
import { NO_ROWS, type Rows, withHappening } from './event-rows.ts';

/** How far back the time line remembers. */
export const KEPT_MS = 5 * 60_000;
const SAMPLE_EVERY_MS = 900;
/** If no server has answered for this long, the page assumes that nothing is committed. */
const TOLD_MS_MAX = 2_000;
/** After this long without news, the page does not know how fast entries were committed. */
const GAP_MS = 5_000;
/** Refusals that follow each other faster than this are one mark on the time line. */
const ONE_MARK_MS = 1_500;

export interface Change {
  readonly atMs: number;
  /** null: no server led. */
  readonly leader: string | null;
}

export interface FaultSpan {
  readonly id: string;
  readonly text: string;
  readonly fromMs: number;
  /** null: still in force. */
  readonly toMs: number | null;
  /** When the fault ends by itself. */
  readonly dueMs: number;
}

export interface Sample {
  readonly atMs: number;
  /** null: unknown, for example after the agent was away. */
  readonly committedPerSecond: number | null;
  readonly commitIndex: number;
}

/** A time during which late writes were refused again and again. */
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
 * Inserts a change by its time. The latest change from before the window stays, because it still holds when the
 * window begins.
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
      // After a time without news, the fault may have ended long ago, when it was due.
      fault.toMs === null && !inForce.has(fault.id)
        ? { ...fault, toMs: Math.min(nowMs, fault.dueMs) }
        : fault,
    ),
    ...begun,
  ].filter(({ toMs }) => toMs === null || toMs > nowMs - KEPT_MS);
}

/** Takes in a fault's beginning or end as the agent reports it. Both may be from before the page was opened. */
function withTold(
  faults: readonly FaultSpan[],
  told: { readonly fault: FaultView; readonly atMs: number; readonly isOver: boolean },
): readonly FaultSpan[] {
  const { fault, atMs, isOver } = told;
  const { id } = fault;
  // If no view has shown the fault, it is already over, and the report of its end comes next.
  const unseen = { id, text: faultWords(fault), fromMs: atMs, toMs: atMs, dueMs: atMs };
  const known = faults.find((one) => one.id === id) ?? unseen;
  const span = isOver ? { ...known, toMs: atMs } : { ...known, fromMs: Math.min(known.fromMs, atMs) };
  return [...faults.filter((one) => one.id !== id), span];
}

const highestOf = (view: ClusterView): number => Math.max(0, ...view.nodes.map((node) => node.commitIndex));

/** Whether the view shows another cluster than before. A lab that was started again at the same address begins at 0. */
function isOther(history: History, view: ClusterView): boolean {
  return highestOf(view) < (history.samples.at(-1)?.commitIndex ?? 0) / 2;
}

function samplesAfter(history: History, view: ClusterView, nowMs: number): readonly Sample[] {
  const last = history.samples.at(-1);
  // On a busy machine the agent repeats old numbers until it has new ones. So the sample's time is when the servers
  // last answered.
  const toldMsAgo = Math.min(TOLD_MS_MAX, ...view.nodes.flatMap(({ heardMsAgo }) => heardMsAgo ?? []));
  const atMs = nowMs - toldMsAgo;
  const passedMs = last === undefined ? Number.POSITIVE_INFINITY : atMs - last.atMs;
  if (passedMs < SAMPLE_EVERY_MS) return history.samples;
  const highest = highestOf(view);
  const before = last?.commitIndex ?? 0;
  // A server that has just started does not know yet what was committed before.
  const isAnew = passedMs > GAP_MS || before === 0 || isOther(history, view);
  // Without the leader, the other servers know a slightly lower commit index than before.
  const commitIndex = isAnew ? highest : Math.max(before, highest);
  const sample = {
    atMs,
    // Only the leader's agent knows it. Without that agent the page takes it from the commit index.
    committedPerSecond:
      view.committedPerSecond ?? (isAnew ? null : ((commitIndex - before) * 1_000) / passedMs),
    commitIndex,
  };
  return [...history.samples, sample].filter((one) => one.atMs > nowMs - KEPT_MS);
}

export function afterView(history: History, view: ClusterView, nowMs: number): History {
  // If the view shows another cluster, the earlier one ended when the page last saw it, and its leader with it.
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

/** Takes in a happening. The agent repeats those that a reader may have missed; a repeated one changes nothing. */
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

/** Which server led when, without the times when none did. */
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
