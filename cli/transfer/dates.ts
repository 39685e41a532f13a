/**
 * Reads the dates of an import as people and spreadsheets write them. `Date.parse` guesses where a date is ambiguous, and
 * accepts almost any text.
 */

import { quoteExcerpt } from '../../core/base/excerpt.ts';
import { RECORD_TIME_MS_MAX } from '../../core/base/limits.ts';
import { fromLocal, occurrences, ownZone, type Zone } from '../times.ts';

export type DateOrder = 'dmy' | 'mdy' | 'ymd';

const HOUR_MS = 3_600_000;
const MONTHS = 'january february march april may june july august september october november december'.split(
  ' ',
);

/** Seconds from 1973 on, and milliseconds, microseconds or nanoseconds from 2001 on. */
const UNIX_TIME = /^(?:(\d{9,10})(?:[.,](\d+))?|(\d{10})(\d{3})(?:\d{3}|\d{6}|[.,]\d+)?)$/;
const WEEKDAY = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*\.?,? /;
const COMPACT = /^((?:19|20)\d\d)(\d\d)(\d\d)(?:[t _-]?(\d\d)(\d\d)(\d\d)?(z|[+-]\d{4})?)?$/;
/** Weather services write hours in this way. As a Unix time, each of them would be after May 2032. */
const COMPACT_HOUR = /^(?:19[7-9]|20\d)\d(?:0[1-9]|1[0-2])[0-3]\d[0-2]\d$/;
const CLOCK =
  /(?:t|_|,? (?:at )?)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?([ap])\.?m\.?)? ?(z|(?:utc|gmt)(?![+-])|(?:utc|gmt)?[+-]\d\d?(?::?\d\d)?)?$/;
const NUMERIC_DATE = /^(\d{1,4})([-/.]) ?(\d\d?)\2 ?(\d{1,4})\.?$/;
const DAY_AND_MONTH = /^(\d\d?)(?:st|nd|rd|th|\.)?[ /-]?([a-z]{3,9})\.?,?[ /-]?(\d{4}|\d\d)$/;
const MONTH_AND_DAY = /^([a-z]{3,9})\.?[ /-](\d\d?)(?:st|nd|rd|th)?,?[ /-](\d{4}|\d\d)$/;

type Day = readonly [year: string, month: number, day: number];

class DateError extends Error {}

const notADate = (): DateError => new DateError('is not a date such as 2027-01-31 14:05:30');

/** Reads the times of one input in their order, which decides a time that the clocks show twice. */
export class DateReader {
  readonly #order: DateOrder | null;
  readonly #zone: Zone;
  #lastMs: number | null = null;
  /** The last difference between two consecutive times, other than zero. */
  #stepMs = 0;
  #hasRepeats = false;
  /** Whether a time has lacked its UTC offset. */
  hasUsedZone = false;

  constructor(order: DateOrder | null = null, zone = ownZone) {
    this.#order = order;
    this.#zone = zone;
  }

  /** @throws Error that quotes the value, and names the problem */
  read(value: unknown): Date {
    try {
      if (typeof value !== 'string' && typeof value !== 'number') throw notADate();
      const timeMs = this.#parse(String(value).trim().toLowerCase().replace(/\s+/g, ' '));
      if (timeMs < 0) throw new DateError('is before 1970');
      if (!(timeMs <= RECORD_TIME_MS_MAX)) throw notADate();
      this.#hasRepeats ||= timeMs === this.#lastMs;
      this.#stepMs = timeMs - (this.#lastMs ?? timeMs) || this.#stepMs;
      this.#lastMs = timeMs;
      return new Date(timeMs);
    } catch (error) {
      throw error instanceof DateError
        ? new Error(`the time ${quoteExcerpt(value)} ${error.message}`)
        : error;
    }
  }

  #parse(text: string): number {
    if (text.length > 64) throw notADate();
    if (COMPACT_HOUR.test(text) && 1_000 * Number(text) > Date.now() + 24 * HOUR_MS)
      return this.#parse(`${text}00`);
    const unix = UNIX_TIME.exec(text);
    if (unix !== null) return 1_000 * Number(unix[1] ?? unix[3]) + millisecondsOf(unix[2] ?? unix[4]);
    const spelled = text
      .replace(WEEKDAY, '')
      .replace(COMPACT, (_, y, m, d, hour, minute, second = '00', zone = '') =>
        hour === undefined ? `${y}-${m}-${d}` : `${y}-${m}-${d} ${hour}:${minute}:${second}${zone}`,
      );
    const clock = CLOCK.exec(spelled);
    const [year, month, day] = this.#parseDay(spelled.slice(0, clock?.index));
    // As in POSIX, a year of two digits is from 1969 to 2068.
    const fullYear = year.length === 2 ? 1969 + ((Number(year) + 31) % 100) : Number(year);
    const date = new Date(Date.UTC(fullYear, month - 1, day));
    if (date.getUTCFullYear() !== fullYear || date.getUTCMonth() !== month - 1)
      throw new DateError(`is not a valid date${this.#order === null ? '' : ` in the order ${this.#order}`}`);
    this.hasUsedZone ||= clock?.[6] === undefined;
    // A day has a start even where the clocks change at midnight.
    if (clock === null) return fromLocal(date.getTime(), this.#zone);
    const localMs = date.getTime() + timeOfDayMs(clock);
    return clock[6] === undefined ? this.#fromLocal(localMs) : localMs - zoneOffsetMs(clock[6]);
  }

  #parseDay(text: string): Day {
    const numeric = NUMERIC_DATE.exec(text);
    if (numeric === null) {
      const [, first = '', second = '', year] = DAY_AND_MONTH.exec(text) ?? MONTH_AND_DAY.exec(text) ?? [];
      const [day, name] = /^\d/.test(first) ? [first, second] : [second, first];
      const month = 1 + MONTHS.findIndex((each) => each.startsWith(name));
      if (year === undefined || month === 0) throw notADate();
      return [year, month, Number(day)];
    }
    const [, first = '', separator, second = '', last = ''] = numeric;
    const order =
      first.length === 4 ? 'ymd' : (this.#order ?? evidentOrder(+first, +second, last, separator));
    const year = order === 'ymd' ? first : last;
    if (year.length !== 2 && year.length !== 4) throw notADate();
    if (order === 'ymd') return [year, Number(second), Number(last)];
    return order === 'dmy' ? [year, Number(second), Number(first)] : [year, Number(first), Number(second)];
  }

  #fromLocal(localMs: number): number {
    const times = occurrences(localMs, this.#zone);
    const [first, second] = times;
    const remedy = 'if the times are in another zone, name it in TZ, as in TZ=UTC';
    if (first === undefined)
      throw new DateError(`does not exist here, because the clocks skip it; ${remedy}`);
    if (second === undefined) return first;
    // A series runs through both occurrences, so the right one is the next in its direction.
    const [lastMs, direction] = [this.#lastMs ?? 0, Math.sign(this.#stepMs)];
    const isNext = (timeMs: number): boolean => direction * (timeMs - lastMs) >= (this.#hasRepeats ? 0 : 1);
    const next = (direction < 0 ? times.toReversed() : times).find(isNext);
    const isDecided = direction !== 0 && !(this.#hasRepeats && Math.abs(this.#stepMs) >= second - first);
    if (isDecided && next !== undefined && Math.abs(next - lastMs) <= 24 * HOUR_MS) return next;
    throw new DateError(`is ambiguous, because the clocks show it twice; add its UTC offset, or ${remedy}`);
  }
}

/** The order of a date that does not begin with four digits. Dots follow the day everywhere. */
function evidentOrder(first: number, second: number, last: string, separator: string | undefined): DateOrder {
  if (separator === '.') return 'dmy';
  if (last.length === 4 && (first > 12 || first === second)) return 'dmy';
  if (last.length === 4 && second > 12) return 'mdy';
  throw new DateError('is ambiguous; write it as year-month-day, or pass --date-order dmy, mdy or ymd');
}

const millisecondsOf = (fraction = ''): number => Number(fraction.slice(0, 3).padEnd(3, '0'));

function timeOfDayMs([, hours, minutes, seconds = '0', fraction, half]: RegExpExecArray): number {
  const [hour, minute, second] = [Number(hours), Number(minutes), Number(seconds)];
  const dayHour = half === undefined ? hour : (hour % 12) + (half === 'p' ? 12 : 0);
  const timeMs = dayHour * HOUR_MS + minute * 60_000 + second * 1_000 + millisecondsOf(fraction);
  // 24:00 is the end of a day, and 60 a leap second.
  if (minute > 59 || second > 60 || timeMs > 24 * HOUR_MS || (half !== undefined && hour > 12))
    throw new DateError('has no valid time of day');
  return timeMs;
}

function zoneOffsetMs(text: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d?):?(\d\d)?$/.exec(text) ?? [];
  if (Number(hours) > 14 || Number(minutes) > 59) throw new DateError('has no valid UTC offset');
  return (sign === '-' ? -1 : 1) * (Number(hours) * HOUR_MS + Number(minutes) * 60_000);
}

/** Reads the "time" of one JSON object. */
export const parseJsonTime = (value: unknown): Date => new DateReader().read(value);
