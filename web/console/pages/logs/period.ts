// The period that a log's plot shows, and how the URL and the page write times.

export interface Period {
  /** Absent for a period without a start, or without an end. */
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
  /** Present if the period moves with the present. */
  readonly lengthMs?: number | undefined;
}

const HOUR_MS = 3_600_000;

/** By their values of the URL's parameter `period`. */
export const PRESETS: Readonly<Record<string, { readonly label: string; readonly lengthMs?: number }>> = {
  hour: { label: 'Last hour', lengthMs: HOUR_MS },
  day: { label: 'Last 24 hours', lengthMs: 24 * HOUR_MS },
  week: { label: 'Last 7 days', lengthMs: 7 * 24 * HOUR_MS },
  month: { label: 'Last 30 days', lengthMs: 30 * 24 * HOUR_MS },
  year: { label: 'Last 365 days', lengthMs: 365 * 24 * HOUR_MS },
  all: { label: 'Whole log' },
};

/** Any other period is an interval of ISO 8601, `START/END`. */
export const intervalOf = (sinceMs: number, untilMs: number): string =>
  [sinceMs, untilMs].map((ms) => new Date(ms).toISOString()).join('/');

/** Returns null unless `text` is a preset or an interval. */
export function parsePeriod(text: string, nowMs: number): Period | null {
  if (Object.hasOwn(PRESETS, text)) {
    const { lengthMs } = PRESETS[text]!;
    return { lengthMs, sinceMs: lengthMs && nowMs - lengthMs };
  }
  const [sinceMs = Number.NaN, untilMs = Number.NaN] = text.split('/').map(Date.parse);
  return sinceMs < untilMs ? { sinceMs, untilMs } : null;
}

/** This locale writes `2027-01-31 14:05:30`, as the commands do. */
const TIME_FORMAT = new Intl.DateTimeFormat('sv-SE', { dateStyle: 'short', timeStyle: 'medium' });

/** In the browser's time zone. */
export const formatTime = (ms: number): string => TIME_FORMAT.format(ms);
