/** The times that commands show and accept. They are in this node's time zone, like its journal. */

import { localTime as timeInZone } from '../core/base/time-zones.ts';
import { machineTimeZone } from '../core/node/time-zone.ts';
import { parseLongDuration } from '../host/parsing/durations.ts';

export const TIME_EXAMPLES =
  '7d, -1h, "20 minutes ago", 14:05, yesterday, 2027-01-31 or "2027-01-31 14:05:30"';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

const UNITS: readonly (readonly [RegExp, string])[] = [
  [/sec(ond)?s?/, 's'],
  [/min(ute)?s?/, 'm'],
  [/h(ou)?rs?/, 'h'],
  [/days?/, 'd'],
];
const DAY = /^(\d{4}-\d\d-\d\d|today|yesterday)$/;
const CLOCK_TIME =
  /^~?(?:(\d{4}-\d\d-\d\d|today|yesterday)[ t])?(\d\d?:\d\d)(?::(\d\d)(\.\d+)?)? ?(z|[+-]\d\d:?\d\d)?$/;

/** Returns a zone's offset from UTC at a time, which is positive in the east. */
export type Zone = (timeMs: number) => number;

/** `timeZone` is as `machineTimeZone` returns it. `Date` cannot stand in for it, because it ignores a rule in TZ. */
export function zoneOf(timeZone: string): Zone {
  // A lookup costs more than printing a record, and offsets change only at whole minutes.
  let last = { minuteMs: Number.NaN, offsetMs: 0 };
  return (timeMs) => {
    const minuteMs = Math.floor(timeMs / MINUTE_MS) * MINUTE_MS;
    if (Number.isNaN(new Date(minuteMs).getTime())) return Number.NaN;
    if (minuteMs !== last.minuteMs) last = { minuteMs, offsetMs: timeInZone(minuteMs, timeZone) - minuteMs };
    return last.offsetMs;
  };
}

let machineZone: Zone | undefined;
export const ownZone: Zone = (timeMs) => (machineZone ??= zoneOf(machineTimeZone()))(timeMs);

export function localTime(timeMs: number, zone = ownZone): string {
  return new Date(timeMs + zone(timeMs)).toJSON()?.slice(0, 19).replace('T', ' ') ?? 'unknown';
}

/** RFC 3339 in this node's time zone, such as `2027-01-31T14:05:30.250+01:00`. */
export function localTimestamp(time: Date, zone = ownZone): string {
  const offsetMs = zone(time.getTime());
  const offset = `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
  return new Date(time.getTime() + offsetMs).toISOString().replace('Z', offset);
}

/** When a zone's clocks show `localMs`, in ascending order: twice if they are set back, and never if they skip it. */
export function occurrences(localMs: number, zone: Zone): number[] {
  const [before, after] = [localMs - zone(localMs - DAY_MS), localMs - zone(localMs + DAY_MS)];
  return before === after ? [before] : [before, after].filter((timeMs) => timeMs + zone(timeMs) === localMs);
}

/** The first occurrence of a time, or the one after the change if the clocks skip it. */
export function fromLocal(localMs: number, zone: Zone): number {
  return occurrences(localMs, zone)[0] ?? localMs - zone(localMs - DAY_MS);
}

function parseAge(text: string): number | null {
  const numeric = text.replace(/^an? /, '1').replace(/^(\d+) ?w(?:eeks?)?/, (_, weeks) => `${7 * weeks}d`);
  const short = UNITS.reduce((rest, [word, unit]) => rest.replace(word, unit), numeric);
  return parseLongDuration(short.replace(/ ?([smhd]) ?/g, '$1'));
}

/** A time of day that the user has written without a day. */
interface TimeOfDay {
  /** Its occurrence on the day of `timeMs` in its own zone, or so many days later. */
  onDayOf(timeMs: number, daysLater?: number): number;
}

/** Returns milliseconds since 1970, a time of day, or null if `text` is no time. Omitted digits are `omittedMs`. */
function parseWords(
  text: string,
  nowMs: number,
  omittedMs: number,
  localZone: Zone,
): number | TimeOfDay | null {
  const words = text.trim().toLowerCase().replace(/\s+/g, ' ');
  const age = /^(.*) ago$/.exec(words) ?? /^-?(\d[\d.]* ?[a-z][^:]*)$/.exec(words);
  if (age !== null) {
    const ageMs = parseAge(age[1] as string);
    return ageMs === null ? null : nowMs - ageMs;
  }
  const [, day, minute, second = '00', fraction, offset] =
    CLOCK_TIME.exec(DAY.test(words) ? `${words} 00:00` : words) ?? [];
  if (minute === undefined) return null;
  const clockMs =
    Date.parse(`1970-01-01T${minute.padStart(5, '0')}:${second}Z`) +
    (fraction === undefined ? omittedMs : Number(`${fraction}e3`));
  const offsetMs = offset === undefined ? 0 : -Date.parse(`1970-01-01T00:00${offset.toUpperCase()}`);
  if (Number.isNaN(clockMs + offsetMs)) return null;
  const zone = offset === undefined ? localZone : () => offsetMs;
  const onDayOf = (timeMs: number, daysLater = 0): number =>
    fromLocal((Math.floor((timeMs + zone(timeMs)) / DAY_MS) + daysLater) * DAY_MS + clockMs, zone);
  if (day === undefined) return { onDayOf };
  if (day === 'today' || day === 'yesterday') return onDayOf(nowMs, day === 'today' ? 0 : -1);
  // Date.parse accepts February 30.
  return new Date(day).toJSON()?.startsWith(day) ? fromLocal(Date.parse(day) + clockMs, zone) : null;
}

const isTimeOfDay = (time: unknown): time is TimeOfDay => typeof time === 'object' && time !== null;

function latest(time: TimeOfDay, nowMs: number): number {
  return time.onDayOf(nowMs, time.onDayOf(nowMs) < nowMs + 1_000 ? 0 : -1);
}

function firstAfter(time: TimeOfDay, afterMs: number): number {
  return time.onDayOf(afterMs, time.onDayOf(afterMs) > afterMs ? 0 : 1);
}

/**
 * Returns milliseconds since 1970, or null if `text` is no time. A time without a day is its latest occurrence. A time
 * that is copied from the list of saves must include its save, which the list shows without milliseconds.
 */
export function parseSaveTime(text: string, nowMs: number, zone = ownZone): number | null {
  const time = parseWords(text, nowMs, 999, zone);
  return isTimeOfDay(time) ? latest(time, nowMs) : time;
}

const parseBound = (text: string, nowMs: number, zone: Zone): number | TimeOfDay | null =>
  text.trim().toLowerCase() === 'now' ? nowMs : parseWords(text, nowMs, 0, zone);

/** The times of records are whole milliseconds, so rounding a bound up changes no result. */
function toDate(timeMs: number | null): Date | null {
  const time = new Date(Math.ceil(timeMs ?? Number.NaN));
  return Number.isNaN(time.getTime()) ? null : time;
}

/** The start of a period of records, or null if `text` is no time. A time without a day is its latest occurrence. */
export function parseSince(text: string, nowMs: number, zone = ownZone): Date | null {
  const time = parseBound(text, nowMs, zone);
  return toDate(isTimeOfDay(time) ? latest(time, nowMs) : time);
}

/**
 * The end of a period of records, or null if `text` is no time. A time without a day is its first occurrence after a
 * `since` that has no day either. Otherwise it is today's, or the next one for a reader that follows the log.
 */
export function parseUntil(
  text: string,
  nowMs: number,
  { since, follow }: { readonly since: string | null; readonly follow: boolean },
  zone = ownZone,
): Date | null {
  const time = parseBound(text, nowMs, zone);
  if (!isTimeOfDay(time)) return toDate(time);
  const start = since === null ? null : parseBound(since, nowMs, zone);
  if (isTimeOfDay(start)) return toDate(firstAfter(time, latest(start, nowMs)));
  return toDate(follow ? firstAfter(time, nowMs) : time.onDayOf(nowMs));
}
