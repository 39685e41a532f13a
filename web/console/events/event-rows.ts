// Groups events into display rows. Repeated events collapse into one row with a count, so a client in a retry loop does
// not evict leader changes, faults and verdicts. The functions are pure.

import type { TimelineEvent, TimelineEventKind } from '../../../agent/api.ts';

/** Event kinds that a loop can repeat. Every other event gets its own row. */
const REPEATING_KINDS: readonly TimelineEventKind[] = [
  'append-refused',
  'lease-expired',
  'node-lost',
  'node-back',
];

/** The limit on rows of events that do not repeat: enough for several hours with one fault per minute. */
const DISTINCT_ROWS_MAX = 2_000;
const REPEATED_ROWS_MAX = 500;
/** Equal events further apart than this get separate rows. */
const MERGE_WINDOW_MS = 10 * 60_000;
/** Events carry only their age, so two reports of one event may differ by this much. */
const DUPLICATE_WINDOW_MS = 5_000;
/** An upper bound on the events that the agent resends after a reconnect. */
const SEEN_EVENTS_MAX = 1_200;

export interface Row {
  /** The first event's id and time. The id alone is not unique, because a restarted agent reuses ids. */
  readonly key: string;
  /** Events in the same group share a row. */
  readonly group: string;
  /** The newest of the events. */
  readonly event: TimelineEvent;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly times: number;
}

interface SeenEvent {
  readonly id: number;
  readonly text: string;
  readonly atMs: number;
}

export interface Rows {
  /** Newest first. */
  readonly rows: readonly Row[];
  readonly seen: readonly SeenEvent[];
}

export const NO_ROWS: Rows = { rows: [], seen: [] };

export const isRepeated = ({ kind }: Pick<TimelineEvent, 'kind'>): boolean => REPEATING_KINDS.includes(kind);

/** The agent reports the number of occurrences since its last poll, either as a text suffix or in `late`. */
const COUNT_SUFFIX = / \((\d+) times\)$/;

function occurrenceCount({ text, late }: TimelineEvent): number {
  return late?.times ?? Number(COUNT_SUFFIX.exec(text)?.[1] ?? 1);
}

/** Ignores fencing tokens, which differ for each event. */
function groupKey({ kind, node, text, late }: TimelineEvent): string {
  if (late === undefined) return JSON.stringify([kind, node, text.replace(COUNT_SUFFIX, '')]);
  return JSON.stringify([kind, late.lock, late.client ?? null]);
}

/** Adds an event. Returns null for a duplicate, which the agent may resend after a reconnect. */
export function addEvent({ rows, seen }: Rows, event: TimelineEvent, atMs: number): Rows | null {
  const { id, text } = event;
  const isSame = (item: SeenEvent): boolean =>
    item.id === id && item.text === text && Math.abs(item.atMs - atMs) < DUPLICATE_WINDOW_MS;
  if (seen.some(isSame)) return null;
  const updatedSeen = [{ id, text, atMs }, ...seen.slice(0, SEEN_EVENTS_MAX - 1)];
  const merged = isRepeated(event) ? mergeIntoRow(rows, event, atMs) : null;
  return { rows: merged ?? insertRow(rows, event, atMs), seen: updatedSeen };
}

/** Adds the event to a recent row of the same group. Returns null if there is none. */
function mergeIntoRow(rows: readonly Row[], event: TimelineEvent, atMs: number): readonly Row[] | null {
  const group = groupKey(event);
  const index = rows.findIndex((row) => row.group === group && Math.abs(atMs - row.lastMs) < MERGE_WINDOW_MS);
  const row = rows[index];
  if (row === undefined) return null;
  const next = {
    ...row,
    event: atMs >= row.lastMs ? event : row.event,
    firstMs: Math.min(atMs, row.firstMs),
    lastMs: Math.max(atMs, row.lastMs),
    times: row.times + occurrenceCount(event),
  };
  // Keep the row in position, or two concurrent loops would swap rows on every event.
  const keepsPosition = atMs < row.lastMs || rows.slice(0, index).every((item) => isRepeated(item.event));
  return keepsPosition ? rows.with(index, next) : [next, ...rows.toSpliced(index, 1)];
}

function insertRow(rows: readonly Row[], event: TimelineEvent, atMs: number): readonly Row[] {
  const key = `${event.id} ${Math.round(atMs)}`;
  const times = occurrenceCount(event);
  const row = { key, group: groupKey(event), event, firstMs: atMs, lastMs: atMs, times };
  // Events that are close in time may arrive out of order.
  const olderRowIndex = rows.findIndex(({ lastMs }) => lastMs <= atMs);
  const index = olderRowIndex === -1 ? rows.length : olderRowIndex;
  return enforceLimit([...rows.slice(0, index), row, ...rows.slice(index)], isRepeated(event));
}

/** Evicts the oldest row of a category that exceeds its limit. */
function enforceLimit(rows: readonly Row[], repeated: boolean): readonly Row[] {
  const isSameCategory = (row: Row): boolean => isRepeated(row.event) === repeated;
  const max = repeated ? REPEATED_ROWS_MAX : DISTINCT_ROWS_MAX;
  if (rows.length <= max || rows.filter(isSameCategory).length <= max) return rows;
  return rows.toSpliced(rows.findLastIndex(isSameCategory), 1);
}
