/**
 * Parses and formats durations such as `250ms`, `2s`, `1h` or `9m58s`. A bare number is rejected, since it could mean
 * seconds or milliseconds.
 */

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

export const DURATION_FORM = 'a number with its unit, such as 250ms, 2s or 1m, and at most 596h';

/** Returns milliseconds, at most 2^31 - 1 (the longest that a timer can wait); null if `text` is not a duration. */
export function parseDuration(text: string): number | null {
  const durationMs = text.includes('d') ? null : parseLongDuration(text);
  return durationMs !== null && durationMs <= 0x7fff_ffff ? durationMs : null;
}

/**
 * Like `parseDuration`, for durations that are not passed to a timer: there is no upper limit, and days (`7d`) are
 * allowed.
 */
export function parseLongDuration(text: string): number | null {
  let durationMs = 0;
  let length = 0;
  let previousUnitMs = Number.POSITIVE_INFINITY;
  for (const [part, amount, unit] of text.matchAll(/(\d{1,16}(?:\.\d{1,6})?)(ms|s|m|h|d)/gy)) {
    const unitMs = UNIT_MS[unit as string] as number;
    if (unitMs >= previousUnitMs) return null;
    previousUnitMs = unitMs;
    durationMs += Number(amount) * unitMs;
    length += part.length;
  }
  if (length === 0 || length !== text.length) return null;
  // Rounded to a microsecond, since 4.1 * 60,000 gives a little less than 246,000.
  return Number.isInteger(durationMs) ? durationMs : Math.round(durationMs * 1_000) / 1_000;
}

/** The shortest exact form: 90000 is `90s`, 60000 is `1m`, 1500 is `1500ms`. */
export function formatDuration(durationMs: number): string {
  if (durationMs > 0 && durationMs % 3_600_000 === 0) return `${durationMs / 3_600_000}h`;
  if (durationMs > 0 && durationMs % 60_000 === 0) return `${durationMs / 60_000}m`;
  if (durationMs > 0 && durationMs % 1_000 === 0) return `${durationMs / 1_000}s`;
  return `${durationMs}ms`;
}

/** Formats a duration for display, in at most two units, and drops the rest: `0.4 ms`, `340 ms`, `1.8 s`, `3 d 4 h`. */
export function humanDuration(exactMs: number): string {
  const durationMs = exactMs < 10 ? Math.round(exactMs * 10) / 10 : Math.round(exactMs);
  if (durationMs < 1_000) return `${durationMs} ms`;
  if (durationMs < 60_000) return `${Math.floor(durationMs / 100) / 10} s`;
  const [major, minor, majorMs, minorMs] =
    durationMs < 3_600_000
      ? ['min', 's', 60_000, 1_000]
      : durationMs < 86_400_000
        ? ['h', 'min', 3_600_000, 60_000]
        : ['d', 'h', 86_400_000, 3_600_000];
  const rest = Math.floor((durationMs % majorMs) / minorMs);
  return `${Math.floor(durationMs / majorMs)} ${major}${rest === 0 ? '' : ` ${rest} ${minor}`}`;
}

/** The same as one word, spelled as flags take it and never rounded up: `340ms`, `1.8s`, `9m58s`, `3d4h`. */
export const compactDuration = (durationMs: number): string =>
  humanDuration(Math.floor(durationMs)).replace('min', 'm').replaceAll(' ', '');
