/** The times that `bramble folder` commands show and accept. They are in this node's time zone, like its journal. */

import { parseLongDuration } from '../../host/parsing/durations.ts';

export const TIME_EXAMPLES = '"20 minutes ago", 14:05 or "2027-01-31 14:05:30"';

const UNITS: readonly (readonly [RegExp, string])[] = [
  [/sec(ond)?s?/, 's'],
  [/min(ute)?s?/, 'm'],
  [/h(ou)?rs?/, 'h'],
  [/days?/, 'd'],
];
const CLOCK_TIME =
  /^~?(?:(\d{4}-\d\d-\d\d|today|yesterday)[ t])?(\d\d?:\d\d)(?::(\d\d)(\.\d+)?)? ?(z|[+-]\d\d:?\d\d)?$/;

export function localTime(timeMs: number): string {
  const date = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000);
  return date.toJSON()?.slice(0, 19).replace('T', ' ') ?? 'unknown';
}

function parseAge(text: string): number | null {
  const numeric = text.replace(/^an? /, '1').replace(/^(\d+) ?weeks?/, (_, weeks) => `${7 * weeks}d`);
  const short = UNITS.reduce((rest, [word, unit]) => rest.replace(word, unit), numeric);
  return parseLongDuration(short.replace(/ ?([smhd]) ?/g, '$1'));
}

/** Returns milliseconds since 1970, or null if `text` is no time. A time without a day is its latest occurrence. */
export function parseTime(text: string, nowMs: number): number | null {
  const words = text.trim().toLowerCase().replace(/\s+/g, ' ');
  if (words.endsWith(' ago')) {
    const ageMs = parseAge(words.slice(0, -' ago'.length));
    return ageMs === null ? null : nowMs - ageMs;
  }
  const [, day, minute, second = '00', fraction, zone = ''] = CLOCK_TIME.exec(words) ?? [];
  if (minute === undefined) return null;
  const on = (date: string): number | null => {
    // A time that is copied from the list must include its save, which the list shows without milliseconds.
    const timeMs = Date.parse(
      `${date}T${minute.padStart(5, '0')}:${second}${fraction ?? '.999'}${zone.toUpperCase()}`,
    );
    // Date.parse accepts February 30.
    return Number.isNaN(timeMs) || !new Date(date).toJSON()?.startsWith(date) ? null : timeMs;
  };
  const today = on(localTime(nowMs).slice(0, 10));
  const yesterday = on(localTime(new Date(nowMs).setHours(-12)).slice(0, 10));
  if (day === undefined) return today !== null && today < nowMs + 1_000 ? today : yesterday;
  return day === 'today' ? today : day === 'yesterday' ? yesterday : on(day);
}
