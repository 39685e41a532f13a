/**
 * Parses and formats sizes such as `256MiB` or `1.5GB`. A bare number other than 0 is rejected, since it could mean bytes
 * or megabytes.
 */

export const SIZE_FORM = 'a number with its unit, such as 256MiB or 1GB';

/** Returns bytes, or null if `text` is not a size. As for systemd and Docker, `M` means MiB. */
export function parseSize(text: string): number | null {
  if (text.trim() === '0') return 0;
  const [, amount, prefix, suffix] =
    /^(\d{1,6}(?:\.\d{1,6})?) ?([kmg])(ib|i|b)?$/.exec(text.trim().toLowerCase()) ?? [];
  if (prefix === undefined) return null;
  return Math.ceil(Number(amount) * (suffix === 'b' ? 1_000 : 1_024) ** ('kmg'.indexOf(prefix) + 1));
}

const UNITS = { 1000: ['B', 'kB', 'MB', 'GB', 'TB'], 1024: ['B', 'KiB', 'MiB', 'GiB', 'TiB'] } as const;

/** Formats a size for display: `512 B`, `1.5 kB`, `203 MB`. The base 1,024 is for sizes whose limit is in MiB. */
export function formatSize(bytes: number, base: keyof typeof UNITS = 1_000): string {
  const power = Math.max(
    0,
    UNITS[base].findLastIndex((_, at) => bytes >= 0.9995 * base ** at),
  );
  const value = bytes / base ** power;
  return `${value.toFixed(power > 0 && value < 9.95 ? 1 : 0)} ${UNITS[base][power]}`;
}
