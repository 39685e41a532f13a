// The console's history: the event list, and the last minutes of leader changes, faults, fenced writes and commit rate
// for the timeline. Times are milliseconds on the page clock. The functions are pure.

import type { ClusterView, FaultView, TimelineEvent } from '../../agent/api.ts';
import type { TrendSample } from '../../agent/console-api.ts';
import { requestedFaults } from '../../agent/faults/as-requested.ts';
import { describeFault } from '../../agent/faults/describe.ts';
import { addEvent, NO_ROWS, type Rows } from './events/event-rows.ts';
import { describeEffect } from './faults/fault-kinds.ts';

export const RETENTION_MS = 5 * 60_000;
const SAMPLE_INTERVAL_MS_MIN = 900;
/** If no server has responded for this long, the commit rate is assumed to be zero. */
const REPORT_AGE_MS_MAX = 2_000;
/** After a gap this long between views, the commit rate is unknown. */
export const VIEW_GAP_MS = 5_000;
/** Rejections closer together than this are merged into one timeline bar. */
const MERGE_WINDOW_MS = 1_500;

export interface LeaderChange {
  readonly atMs: number;
  /** Null while there is no leader. */
  readonly leader: string | null;
}

export interface FaultSpan {
  readonly id: string;
  readonly text: string;
  /** For a bar that is too short for the text. */
  readonly shortText: string;
  readonly fromMs: number;
  /** Null while the fault is active. */
  readonly toMs: number | null;
  /** When the fault expires. */
  readonly expiresAtMs: number;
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
  readonly changes: readonly LeaderChange[];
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
function withChange(
  changes: readonly LeaderChange[],
  change: LeaderChange,
  nowMs: number,
): readonly LeaderChange[] {
  const all = [...changes, change].sort((left, right) => left.atMs - right.atMs);
  const firstRetained = all.findLastIndex(({ atMs }) => atMs < nowMs - RETENTION_MS);
  return all.slice(Math.max(0, firstRetained));
}

const textsOf = (fault: FaultView) => ({ text: describeFault(fault), shortText: describeEffect(fault) });

function updateFaults(history: History, view: ClusterView, nowMs: number): readonly FaultSpan[] {
  const active = requestedFaults(view);
  const activeIds = new Set(active.map(({ id }) => id));
  const existing = new Set(history.faults.map(({ id }) => id));
  const started = active
    .filter(({ id }) => !existing.has(id))
    .map((fault) => ({
      id: fault.id,
      ...textsOf(fault),
      fromMs: nowMs,
      toMs: null,
      expiresAtMs: nowMs + fault.expiresInMs,
    }));
  return [
    ...history.faults.map((fault) =>
      // After a gap between views, the fault may have expired long ago.
      fault.toMs === null && !activeIds.has(fault.id)
        ? { ...fault, toMs: Math.min(nowMs, fault.expiresAtMs) }
        : fault,
    ),
    ...started,
  ].filter(({ toMs }) => toMs === null || toMs > nowMs - RETENTION_MS);
}

/** Records a fault's start or end event. Either may predate the page load. */
function withFaultEvent(
  faults: readonly FaultSpan[],
  report: { readonly fault: FaultView; readonly atMs: number; readonly hasEnded: boolean },
): readonly FaultSpan[] {
  const { fault, atMs, hasEnded } = report;
  const { id } = fault;
  // A fault that no view included has already ended, and its end event follows.
  const placeholder = { id, ...textsOf(fault), fromMs: atMs, toMs: atMs, expiresAtMs: atMs };
  const existing = faults.find((item) => item.id === id) ?? placeholder;
  const span = hasEnded
    ? { ...existing, toMs: atMs }
    : { ...existing, fromMs: Math.min(existing.fromMs, atMs) };
  return [...faults.filter((item) => item.id !== id), span];
}

const highestCommitIndex = (view: ClusterView): number =>
  Math.max(0, ...view.nodes.map((node) => node.commitIndex));

/** Whether the view is of a new cluster: a lab restarted at the same address starts from index 0. */
function isNewCluster(history: History, view: ClusterView): boolean {
  return highestCommitIndex(view) < (history.samples.at(-1)?.commitIndex ?? 0) / 2;
}

function updateSamples(history: History, view: ClusterView, nowMs: number): readonly Sample[] {
  const last = history.samples.at(-1);
  // A busy agent resends old values until it has new ones, so the sample is dated by the servers' last response.
  const reportAgeMs = Math.min(
    REPORT_AGE_MS_MAX,
    ...view.nodes.flatMap(({ heardMsAgo }) => heardMsAgo ?? []),
  );
  const atMs = nowMs - reportAgeMs;
  const elapsedMs = last === undefined ? Number.POSITIVE_INFINITY : atMs - last.atMs;
  if (elapsedMs < SAMPLE_INTERVAL_MS_MIN) return history.samples;
  const highest = highestCommitIndex(view);
  const before = last?.commitIndex ?? 0;
  // A server that has just started does not know the commit index yet.
  const isDiscontinuous = elapsedMs > VIEW_GAP_MS || before === 0 || isNewCluster(history, view);
  // When the leader is lost, the remaining servers may report a slightly lower commit index.
  const commitIndex = isDiscontinuous ? highest : Math.max(before, highest);
  const sample = {
    atMs,
    // Only the leader's agent reports the rate. Without it, derive the rate from the commit index.
    committedPerSecond:
      view.committedPerSecond ?? (isDiscontinuous ? null : ((commitIndex - before) * 1_000) / elapsedMs),
    commitIndex,
  };
  return [...history.samples, sample].filter((item) => item.atMs > nowMs - RETENTION_MS);
}

export function applyView(history: History, view: ClusterView, nowMs: number): History {
  // If this is a new cluster, end the old leader's period at the last view of the old cluster.
  const lastSeenMs = history.samples.at(-1)?.atMs ?? nowMs;
  const existing = isNewCluster(history, view)
    ? withChange(history.changes, { atMs: lastSeenMs, leader: null }, nowMs)
    : history.changes;
  const isSameLeader = existing.at(-1)?.leader === view.leader;
  return {
    ...history,
    changes: isSameLeader ? existing : withChange(existing, { atMs: nowMs, leader: view.leader }, nowMs),
    faults: updateFaults(history, view, nowMs),
    samples: updateSamples(history, view, nowMs),
  };
}

/** Prepends what the agent recorded before the page was loaded. `offsetMs` converts its clock to the page's. */
export function applyTrend(history: History, trend: readonly TrendSample[], offsetMs: number): History {
  const firstMs = history.samples[0]?.atMs ?? Number.POSITIVE_INFINITY;
  const earlier = trend
    .map(({ clockMs, ...sample }) => ({ ...sample, atMs: clockMs + offsetMs }))
    .filter(({ atMs }) => atMs < firstMs);
  const changes = earlier
    .filter(({ leader }, at) => leader !== earlier[at - 1]?.leader)
    .map(({ atMs, leader }) => ({ atMs, leader }));
  return {
    ...history,
    samples: [...earlier, ...history.samples],
    changes: [...changes, ...history.changes].sort((left, right) => left.atMs - right.atMs),
  };
}

/** How long the cluster has had no leader, or null if it has one. */
export function leaderlessForMs({ changes }: History, nowMs: number): number | null {
  const first = changes[changes.findLastIndex(({ leader }) => leader !== null) + 1];
  return first === undefined ? null : nowMs - first.atMs;
}

function withRefusal(refusals: readonly Refusals[], atMs: number, nowMs: number): readonly Refusals[] {
  const retained = refusals.filter(({ toMs }) => toMs > nowMs - RETENTION_MS);
  const last = retained.at(-1);
  if (last === undefined || Math.abs(atMs - last.toMs) > MERGE_WINDOW_MS) {
    return [...retained, { fromMs: atMs, toMs: atMs }];
  }
  return retained.with(-1, { ...last, toMs: Math.max(atMs, last.toMs) });
}

/** Adds an event. Ignores duplicates, which the agent may resend after a reconnect. */
export function applyEvent(history: History, event: TimelineEvent, nowMs: number): History {
  const atMs = nowMs - event.msAgo;
  const events = addEvent(history.events, event, atMs);
  if (events === null) return history;
  const { fault, kind, node } = event;
  if (fault !== undefined) {
    const faults = withFaultEvent(history.faults, { fault, atMs, hasEnded: kind === 'healed' });
    return { ...history, events, faults };
  }
  if (kind === 'append-refused') {
    return { ...history, events, refusals: withRefusal(history.refusals, atMs, nowMs) };
  }
  if (kind !== 'leader' && kind !== 'no-leader') return { ...history, events };
  const leader = kind === 'leader' ? node : null;
  return { ...history, events, changes: withChange(history.changes, { atMs, leader }, nowMs) };
}

export interface LeaderPeriod {
  readonly leader: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Each leader's period of leadership. Leaderless periods are omitted. */
export function leaderPeriods(changes: readonly LeaderChange[], nowMs: number): LeaderPeriod[] {
  const periods: LeaderPeriod[] = [];
  for (const [index, { leader, atMs }] of changes.entries()) {
    const toMs = changes[index + 1]?.atMs ?? nowMs;
    const last = periods.at(-1);
    if (leader === null) continue;
    if (last !== undefined && last.leader === leader && last.toMs === atMs) {
      periods[periods.length - 1] = { ...last, toMs };
    } else {
      periods.push({ leader, fromMs: atMs, toMs });
    }
  }
  return periods;
}
