// Formats numbers, durations and counts for display.

import { humanDuration } from '../../host/parsing/durations.ts';
import { formatSize } from '../../host/parsing/sizes.ts';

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

const joinUnits = (text: string): string => text.replace(/(?<=\d) /g, '\u00a0');

export const formatBytes = (bytes: number): string => joinUnits(formatSize(bytes));
export const formatDuration = (ms: number): string => joinUnits(humanDuration(ms));

/** For a duration that grows or shrinks while it is shown, so that it changes only once per second. */
export const formatSpan = (ms: number): string =>
  formatDuration(ms < 1_000 ? Math.round(ms) : ms - (ms % 1_000));

/** For an age, which is rounded to whole seconds, minutes or hours. */
export function formatCoarseDuration(ms: number): string {
  const unitMs = ms < 60_000 ? 1_000 : ms < 3_600_000 ? 60_000 : 3_600_000;
  return formatDuration(Math.max(1, Math.round(ms / unitMs)) * unitMs);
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

/**
 * Replaces the control characters, which a browser draws alike or not at all, so that a colour code reads `␛[31m`. Tabs
 * and line endings stay.
 */
export const withControlPictures = (text: string): string =>
  text.replace(/[^\P{Cc}\t\n\r]|\r(?!\n)/gu, (control) => {
    const code = control.charCodeAt(0);
    // Unicode has no pictures for the codes from 0x80 on.
    if (code > 0x7f) return `<U+00${code.toString(16).toUpperCase()}>`;
    return code === 0x7f ? '␡' : String.fromCharCode(0x2400 + code);
  });
