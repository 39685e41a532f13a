// Formats numbers, durations and counts for display.

const numberFormat = new Intl.NumberFormat('en');

/** Joins a value and its unit with a non-breaking space. */
export function withUnit(value: number | string, unit: string): string {
  return `${value}\u00a0${unit}`;
}

/** Inserts a non-breaking space between each value and its unit. */
export function protectUnits(text: string): string {
  return text.replace(/(?<=\d) (?=ms|%|kbit)/g, '\u00a0');
}

/** 12,345 */
export function formatCount(value: number): string {
  return numberFormat.format(value);
}

/** "1 server", "3 servers" */
export function pluralize(value: number, noun: string): string {
  return `${formatCount(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** A duration in a suitable unit: "0.4 ms", "12 ms", "1.9 s", "42 s", "3 min", "2 h". */
export function formatDuration(ms: number): string {
  if (ms < 9.95) return withUnit(ms.toFixed(1), 'ms');
  if (ms < 999.5) return withUnit(Math.round(ms), 'ms');
  if (ms < 9_950) return withUnit((ms / 1_000).toFixed(1), 's');
  return formatCoarseDuration(ms);
}

/** A duration in whole seconds, minutes or hours. */
export function formatCoarseDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 100) return withUnit(seconds, 's');
  const minutes = Math.round(seconds / 60);
  return minutes < 100 ? withUnit(minutes, 'min') : withUnit(Math.round(minutes / 60), 'h');
}

const SPAN_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1_000],
] as const;

/** A long duration in its two largest units: "42 s", "3 min 5 s", "12 d 4 h". */
export function formatSpan(ms: number): string {
  const at = SPAN_UNITS.findIndex(([, size]) => ms >= size);
  if (at === -1) return withUnit(Math.round(ms), 'ms');
  const [unit, size] = SPAN_UNITS[at]!;
  const [nextUnit, nextSize] = SPAN_UNITS[at + 1] ?? ['', size];
  const rest = Math.floor((ms % size) / nextSize);
  return `${withUnit(Math.floor(ms / size), unit)}${rest === 0 ? '' : ` ${withUnit(rest, nextUnit)}`}`;
}

/** "512 B", "1.5 kB", "203 MB" */
export function formatBytes(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  const power = Math.max(
    0,
    units.findLastIndex((_, at) => bytes >= 0.9995 * 1_000 ** at),
  );
  const value = bytes / 1_000 ** power;
  return withUnit(value.toFixed(power > 0 && value < 9.95 ? 1 : 0), units[power]!);
}

/** The time until a deadline, rounded up so that "0 s" never appears early. */
export function countdown(ms: number): string {
  const seconds = Math.max(0, Math.ceil(ms / 1_000));
  if (seconds < 120) return withUnit(seconds, 's');
  return withUnit(`${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`, 'min');
}

export function ago(ms: number): string {
  return ms < 1_500 ? 'just now' : `${formatCoarseDuration(ms)} ago`;
}

/** Abbreviates a server name. Keeps the suffix, where long names usually differ. */
export function shortName(id: string): string {
  return id.length <= 8 ? id : `…${id.slice(-7)}`;
}

export function truncate(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1)}…`;
}

/** Formats a ratio in [0, 1]. A positive ratio never appears as 0 %. */
export function percent(ratio: number): string {
  const value = ratio * 100;
  if (value > 0 && value < 1) return '<\u00a01\u00a0%';
  return withUnit(Math.round(value), '%');
}

/** A fraction as a CSS length. */
export const toPercent = (value: number): string => `${(value * 100).toFixed(2)}%`;
