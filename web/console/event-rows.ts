// What happened, as rows for people: equal events in a row become one with a count. So a client in a loop does not push
// out the changes of leader, the faults and the verdicts, which stay. Plain data; the functions read no clock.

import type { Happening, HappeningKind } from '../../agent/api.ts';

/** Events that a loop brings again and again. All others are told one by one. */
const REPEATED: readonly HappeningKind[] = ['append-refused', 'lease-expired', 'node-lost', 'node-back'];

/** Enough for some hours of a lecture with a fault every minute. */
const LASTING_MAX = 2_000;
const REPEATED_MAX = 500;
/** Equal events that lie further apart are two rows. */
const APART_MS = 10 * 60_000;
/** Two reports of one happening may lie this far apart, because each says only how long ago it was. */
const SAME_WITHIN_MS = 5_000;
/** The agent repeats at most so many. */
const SEEN_MAX = 1_200;

export interface Row {
  /** The id and the time of the first event. A restarted agent counts its ids from the beginning. */
  readonly key: string;
  /** Events with the same group are equal for a person. */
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
  /** The latest first. */
  readonly rows: readonly Row[];
  readonly seen: readonly Seen[];
}

export const NO_ROWS: Rows = { rows: [], seen: [] };

export const isRepeated = ({ kind }: Pick<Happening, 'kind'>): boolean => REPEATED.includes(kind);

/** An agent counts the events since its last look, and says so at the end of the text or in `late`. */
const COUNT = / \((\d+) times\)$/;

function timesOf({ text, late }: Happening): number {
  return late?.times ?? Number(COUNT.exec(text)?.[1] ?? 1);
}

/** Leaves out the tokens, which differ each time. */
function groupOf({ kind, node, text, late }: Happening): string {
  if (late === undefined) return JSON.stringify([kind, node, text.replace(COUNT, '')]);
  return JSON.stringify([kind, late.lock, late.client ?? null]);
}

/** Takes in an event. The agent repeats those that a reader may have missed; a repeated one changes nothing. */
export function withHappening({ rows, seen }: Rows, happening: Happening, atMs: number): Rows | null {
  const { id, text } = happening;
  const isSame = (one: Seen): boolean =>
    one.id === id && one.text === text && Math.abs(one.atMs - atMs) < SAME_WITHIN_MS;
  if (seen.some(isSame)) return null;
  const nowSeen = [{ id, text, atMs }, ...seen.slice(0, SEEN_MAX - 1)];
  const counted = isRepeated(happening) ? countedUp(rows, happening, atMs) : null;
  return { rows: counted ?? inserted(rows, happening, atMs), seen: nowSeen };
}

/** The rows with the event added to an equal one; null if there was none lately. */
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
  // Two loops at a time would change places with every event.
  const isAbove = atMs < row.lastMs || rows.slice(0, at).every((one) => isRepeated(one.happening));
  return isAbove ? rows.with(at, next) : [next, ...rows.toSpliced(at, 1)];
}

function inserted(rows: readonly Row[], happening: Happening, atMs: number): readonly Row[] {
  const key = `${happening.id} ${Math.round(atMs)}`;
  const times = timesOf(happening);
  const row = { key, group: groupOf(happening), happening, firstMs: atMs, lastMs: atMs, times };
  // Events come in order but for those of a moment.
  const found = rows.findIndex(({ lastMs }) => lastMs <= atMs);
  const at = found === -1 ? rows.length : found;
  return limited([...rows.slice(0, at), row, ...rows.slice(at)], isRepeated(happening));
}

/** Drops the oldest row of a kind that has too many. */
function limited(rows: readonly Row[], repeated: boolean): readonly Row[] {
  const isOfKind = (row: Row): boolean => isRepeated(row.happening) === repeated;
  const max = repeated ? REPEATED_MAX : LASTING_MAX;
  if (rows.length <= max || rows.filter(isOfKind).length <= max) return rows;
  return rows.toSpliced(rows.findLastIndex(isOfKind), 1);
}
