/**
 * Reads a time zone that is given as a rule, such as `CET-1CEST,M3.5.0,M10.5.0/3` (POSIX.1-2024, section 8.3). The C
 * library, and so cron, accepts that in TZ, but Intl does not.
 */

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** 1 January 1970 was a Thursday, and this many days after 1 March of the year 0. */
const WEEKDAY_OF_EPOCH = 4;
const DAYS_BEFORE_EPOCH = 719_468;

const NAME = String.raw`(?:[A-Za-z]{3,}|<[\w+-]{3,}>)`;
const TIME = String.raw`([+-]?\d{1,3}(?::\d\d?){0,2})`;
const CHANGE = String.raw`,(M\d\d?\.[1-5]\.[0-6]|J?\d{1,3})(?:/${TIME})?`;
const RULE = new RegExp(`^${NAME}${TIME}(?:(${NAME})${TIME}?(?:${CHANGE}${CHANGE})?)?$`);

export const isZoneRule = (rule: string): boolean => RULE.test(rule);

/** The offset from UTC, which is positive in the east, although a rule has the opposite sign. */
export function ruleOffsetMs(timeMs: number, rule: string): number {
  // Without dates, the C library uses those of the United States.
  const [
    ,
    standard = '0',
    summerName,
    summer,
    from = 'M3.2.0',
    fromTime = '2',
    to = 'M11.1.0',
    toTime = '2',
  ] = RULE.exec(rule) ?? [];
  const standardMs = 0 - parseTime(standard);
  if (summerName === undefined) return standardMs;
  const summerMs = summer === undefined ? standardMs + HOUR_MS : 0 - parseTime(summer);
  const year = yearOf(timeMs + standardMs);
  const start = dayOf(from, year) * DAY_MS + parseTime(fromTime) - standardMs;
  const end = dayOf(to, year) * DAY_MS + parseTime(toTime) - summerMs;
  // In the southern hemisphere, summer time spans the new year.
  const isSummer = start < end ? timeMs >= start && timeMs < end : timeMs >= start || timeMs < end;
  return isSummer ? summerMs : standardMs;
}

function parseTime(time: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = time.replace(/^[+-]/, '').split(':').map(Number);
  return (time.startsWith('-') ? -1 : 1) * ((hours * 60 + minutes) * 60 + seconds) * 1_000;
}

/** `M3.5.0` is the last Sunday of March. `J60` is 1 March in every year, whereas `59` counts from 0, with leap days. */
function dayOf(date: string, year: number): number {
  if (date.startsWith('J')) {
    const day = Number(date.slice(1));
    return day < 60 ? firstDayOf(year, 1) + day - 1 : firstDayOf(year, 3) + day - 60;
  }
  if (!date.startsWith('M')) return firstDayOf(year, 1) + Number(date);
  const [month = 1, week = 1, weekday = 0] = date.slice(1).split('.').map(Number);
  const first = firstDayOf(year, month);
  const day = first + ((weekday - ((first + WEEKDAY_OF_EPOCH) % 7) + 7) % 7) + (week - 1) * 7;
  return day < firstDayOf(year, month + 1) ? day : day - 7;
}

/** In days since 1970, for a month from 1 to 13. A year that begins in March has its leap day at the end. */
function firstDayOf(year: number, month: number): number {
  const years = month < 3 ? year - 1 : year;
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  return 365 * years + leapDays + Math.floor((153 * ((month + 9) % 12) + 2) / 5) - DAYS_BEFORE_EPOCH;
}

function yearOf(timeMs: number): number {
  const estimate = 1970 + Math.floor(timeMs / DAY_MS / 365);
  return firstDayOf(estimate, 1) * DAY_MS > timeMs ? estimate - 1 : estimate;
}
