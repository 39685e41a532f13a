// Numbers, times and counts as a person reads them.

const grouped = new Intl.NumberFormat('en');

/** A figure with its unit. No line break can part them. */
export function measure(value: number | string, unit: string): string {
  return `${value}\u00a0${unit}`;
}

/** Does the same for the figures in a given text. */
export function unbroken(text: string): string {
  return text.replace(/(?<=\d) (?=ms|%|kbit)/g, '\u00a0');
}

/** 12,345 */
export function count(value: number): string {
  return grouped.format(value);
}

/** "1 server", "3 servers" */
export function counted(value: number, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** A span of time, in the unit that fits: "0.4 ms", "12 ms", "1.9 s", "42 s", "3 min", "2 h". */
export function span(ms: number): string {
  if (ms < 9.95) return measure(ms.toFixed(1), 'ms');
  if (ms < 999.5) return measure(Math.round(ms), 'ms');
  if (ms < 9_950) return measure((ms / 1_000).toFixed(1), 's');
  return longSpan(ms);
}

/** A span of time in whole seconds, minutes or hours. */
export function longSpan(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 100) return measure(seconds, 's');
  const minutes = Math.round(seconds / 60);
  return minutes < 100 ? measure(minutes, 'min') : measure(Math.round(minutes / 60), 'h');
}

/** The time left until a deadline. It counts down to "0 s" and never shows that too early. */
export function countdown(ms: number): string {
  const seconds = Math.max(0, Math.ceil(ms / 1_000));
  if (seconds < 120) return measure(seconds, 's');
  return measure(`${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`, 'min');
}

export function ago(ms: number): string {
  return ms < 1_500 ? 'just now' : `${longSpan(ms)} ago`;
}

/** A server's name for places with little room. Long names differ most at their ends, so the end stays. */
export function shortName(id: string): string {
  return id.length <= 8 ? id : `…${id.slice(-7)}`;
}

export function shortened(text: string, letters: number): string {
  return text.length <= letters ? text : `${text.slice(0, letters - 1)}…`;
}

/** Shows a share of 0 to 1. A share above 0 never reads as 0 %. */
export function percent(share: number): string {
  const value = share * 100;
  if (value > 0 && value < 1) return '<\u00a01\u00a0%';
  return measure(Math.round(value), '%');
}
