/** Decides whether the server's disk is read-only. A server exits at its first write there, and cannot start again. */

import { parseMounts } from '../../host/linux/mounts.ts';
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
  let best = { mountPoint: '', options: [] as readonly string[] };
  for (const mount of parseMounts(mountInfo)) {
    const holdsPath = mount.mountPoint === '/' || `${path}/`.startsWith(`${mount.mountPoint}/`);
    if (holdsPath && mount.mountPoint.length >= best.mountPoint.length) best = mount;
  }
  return best.options.some((option) => ['ro', 'emergency_ro', 'shutdown'].includes(option));
}
