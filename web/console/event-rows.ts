// Groups events into display rows. Repeated events collapse into one row with a count, so a client in a retry loop does
// not evict leader changes, faults and verdicts. The functions are pure.

import type { Happening, HappeningKind } from '../../agent/api.ts';

/** Event kinds that a loop can repeat. Every other event gets its own row. */
const REPEATED: readonly HappeningKind[] = ['append-refused', 'lease-expired', 'node-lost', 'node-back'];

/** Enough for several hours with one fault per minute. */
const LASTING_MAX = 2_000;
const REPEATED_MAX = 500;
/** Equal events further apart than this get separate rows. */
const APART_MS = 10 * 60_000;
/** Events carry only their age, so two reports of one event may differ by this much. */
const SAME_WITHIN_MS = 5_000;
/** An upper bound on the events that the agent resends after a reconnect. */
const SEEN_MAX = 1_200;

export interface Row {
  /** The first event's id and time. The id alone is not unique, because a restarted agent reuses ids. */
  readonly key: string;
  /** Events in the same group share a row. */
  readonly group: string;
  /** The newest of the events. */
  readonly happening: Happening;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly times: number;
}

interface Seen {
  readonly id: number;
  readonly text: string;
  readonly atMs: number;
}

export interface Rows {
  /** Newest first. */
  readonly rows: readonly Row[];
  readonly seen: readonly Seen[];
}

export const NO_ROWS: Rows = { rows: [], seen: [] };

export const isRepeated = ({ kind }: Pick<Happening, 'kind'>): boolean => REPEATED.includes(kind);

/** The agent reports the number of occurrences since its last poll, either as a text suffix or in `late`. */
const COUNT = / \((\d+) times\)$/;

function timesOf({ text, late }: Happening): number {
  return late?.times ?? Number(COUNT.exec(text)?.[1] ?? 1);
}

/** Ignores fencing tokens, which differ for each event. */
function groupOf({ kind, node, text, late }: Happening): string {
  if (late === undefined) return JSON.stringify([kind, node, text.replace(COUNT, '')]);
  return JSON.stringify([kind, late.lock, late.client ?? null]);
}

/** Adds an event. Returns null for a duplicate, which the agent may resend after a reconnect. */
export function withHappening({ rows, seen }: Rows, happening: Happening, atMs: number): Rows | null {
  const { id, text } = happening;
  const isSame = (one: Seen): boolean =>
    one.id === id && one.text === text && Math.abs(one.atMs - atMs) < SAME_WITHIN_MS;
  if (seen.some(isSame)) return null;
  const nowSeen = [{ id, text, atMs }, ...seen.slice(0, SEEN_MAX - 1)];
  const counted = isRepeated(happening) ? countedUp(rows, happening, atMs) : null;
  return { rows: counted ?? inserted(rows, happening, atMs), seen: nowSeen };
}

/** Adds the event to a recent row of the same group. Returns null if there is none. */
function countedUp(rows: readonly Row[], happening: Happening, atMs: number): readonly Row[] | null {
  const group = groupOf(happening);
  const at = rows.findIndex((row) => row.group === group && Math.abs(atMs - row.lastMs) < APART_MS);
  const row = rows[at];
  if (row === undefined) return null;
  const next = {
    ...row,
    happening: atMs >= row.lastMs ? happening : row.happening,
    firstMs: Math.min(atMs, row.firstMs),
    lastMs: Math.max(atMs, row.lastMs),
    times: row.times + timesOf(happening),
  };
  // Keep the row in position, or two concurrent loops would swap rows on every event.
  const isAbove = atMs < row.lastMs || rows.slice(0, at).every((one) => isRepeated(one.happening));
  return isAbove ? rows.with(at, next) : [next, ...rows.toSpliced(at, 1)];
}

function inserted(rows: readonly Row[], happening: Happening, atMs: number): readonly Row[] {
  const key = `${happening.id} ${Math.round(atMs)}`;
  const times = timesOf(happening);
  const row = { key, group: groupOf(happening), happening, firstMs: atMs, lastMs: atMs, times };
  // Events that are close in time may arrive out of order.
  const found = rows.findIndex(({ lastMs }) => lastMs <= atMs);
  const at = found === -1 ? rows.length : found;
  return limited([...rows.slice(0, at), row, ...rows.slice(at)], isRepeated(happening));
}

/** Evicts the oldest row of a category that exceeds its limit. */
function limited(rows: readonly Row[], repeated: boolean): readonly Row[] {
  const isOfKind = (row: Row): boolean => isRepeated(row.happening) === repeated;
  const max = repeated ? REPEATED_MAX : LASTING_MAX;
  if (rows.length <= max || rows.filter(isOfKind).length <= max) return rows;
  return rows.toSpliced(rows.findLastIndex(isOfKind), 1);
}
