/** The times that commands show and accept. They are in this node's time zone, like its journal. */

import { parseLongDuration } from '../host/parsing/durations.ts';

export const TIME_EXAMPLES = '"20 minutes ago", 14:05, yesterday, 2027-01-31 or "2027-01-31 14:05:30"';

const UNITS: readonly (readonly [RegExp, string])[] = [
  [/sec(ond)?s?/, 's'],
  [/min(ute)?s?/, 'm'],
  [/h(ou)?rs?/, 'h'],
  [/days?/, 'd'],
];
const DAY = /^(\d{4}-\d\d-\d\d|today|yesterday)$/;
const CLOCK_TIME =
  /^~?(?:(\d{4}-\d\d-\d\d|today|yesterday)[ t])?(\d\d?:\d\d)(?::(\d\d)(\.\d+)?)? ?(z|[+-]\d\d:?\d\d)?$/;

export function localTime(timeMs: number): string {
  const date = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000);
  return date.toJSON()?.slice(0, 19).replace('T', ' ') ?? 'unknown';
}

/** RFC 3339 in this node's time zone, such as `2027-01-31T14:05:30.250+01:00`. */
export function localTimestamp(time: Date): string {
  const offsetMs = -time.getTimezoneOffset() * 60_000;
  const zone = `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
  return new Date(time.getTime() + offsetMs).toISOString().replace('Z', zone);
}

function parseAge(text: string): number | null {
  const numeric = text.replace(/^an? /, '1').replace(/^(\d+) ?weeks?/, (_, weeks) => `${7 * weeks}d`);
  const short = UNITS.reduce((rest, [word, unit]) => rest.replace(word, unit), numeric);
  return parseLongDuration(short.replace(/ ?([smhd]) ?/g, '$1'));
}

/**
 * Returns milliseconds since 1970, or null if `text` is no time. Omitted digits are zero, and a time without a day is its
 * latest occurrence.
 */
export function parseTime(text: string, nowMs: number, omittedMs = 0): number | null {
  const words = text.trim().toLowerCase().replace(/\s+/g, ' ');
  if (words.endsWith(' ago')) {
    const ageMs = parseAge(words.slice(0, -' ago'.length));
    return ageMs === null ? null : nowMs - ageMs;
  }
  const [, day, minute, second = '00', fraction, zone = ''] =
    CLOCK_TIME.exec(DAY.test(words) ? `${words} 00:00` : words) ?? [];
  if (minute === undefined) return null;
  const on = (date: string): number | null => {
    const timeMs = Date.parse(`${date}T${minute.padStart(5, '0')}:${second}${zone.toUpperCase()}`);
    // Date.parse accepts February 30.
    if (Number.isNaN(timeMs) || !new Date(date).toJSON()?.startsWith(date)) return null;
    return timeMs + (fraction === undefined ? omittedMs : Number(`${fraction}e3`));
  };
  const today = on(localTime(nowMs).slice(0, 10));
  const yesterday = on(localTime(new Date(nowMs).setHours(-12)).slice(0, 10));
  if (day === undefined) return today !== null && today < nowMs + 1_000 ? today : yesterday;
  return day === 'today' ? today : day === 'yesterday' ? yesterday : on(day);
}

/** A time that is copied from the list of saves must include its save, which the list shows without milliseconds. */
export const parseSaveTime = (text: string, nowMs: number): number | null => parseTime(text, nowMs, 999);

/** Like `parseTime`, for a bound on the times of records, which are whole milliseconds. It can also be `now`. */
export function parseRecordTime(text: string, nowMs: number): Date | null {
  if (text.trim().toLowerCase() === 'now') return new Date(nowMs);
  const time = new Date(Math.ceil(parseTime(text, nowMs) ?? Number.NaN));
  return Number.isNaN(time.getTime()) ? null : time;
}
