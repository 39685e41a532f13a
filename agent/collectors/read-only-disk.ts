/** Decides whether the server's disk is read-only. A server exits at its first write there, and cannot start again. */

import type { StatusMetrics } from './status-metrics.ts';

/** `metrics` are the last ones that the server has reported. */
export const isDiskReadOnly = (
  metrics: StatusMetrics,
  isResponsive: boolean,
  isMountReadOnly = false,
): boolean => metrics.get('disk_read_only') === 1 || (!isResponsive && isMountReadOnly);

/**
 * `mountInfo` is the text of proc_pid_mountinfo(5). Only the file system's own options count, because the agent's
 * sandbox makes every mount read-only. From Linux 6.15, ext4 says `rw,…,emergency_ro` after an error.
 */
export function isMountedReadOnly(path: string, mountInfo: string): boolean {
  let best = { mountPoint: '', options: '' };
  for (const line of mountInfo.split('\n')) {
    const fields = line.split(' ');
    const mountPoint = fields[4] ?? '';
    const holdsPath = mountPoint === '/' || `${path}/`.startsWith(`${mountPoint}/`);
    if (mountPoint !== '' && holdsPath && mountPoint.length >= best.mountPoint.length)
      best = { mountPoint, options: fields.at(-1) ?? '' };
  }
  return /(^|,)(ro|emergency_ro|shutdown)(,|$)/.test(best.options);
}
