/** systemd's notation for a duration. */

const UNIT_MS: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1_000, min: 60_000, h: 3_600_000 };

/** Parses a time as `systemctl show` prints it, such as `1min 30s`. Days and longer count as no limit. */
export function parseTimeSpan(text: string): number | null {
  if (text.trim() === 'infinity') return Number.POSITIVE_INFINITY;
  const parts = [...text.matchAll(/([\d.]+)([a-z]+)/g)];
  const totalMs = parts.reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (UNIT_MS[unit] ?? Infinity),
    0,
  );
  return totalMs > 0 ? totalMs : null;
}
