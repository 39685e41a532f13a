/** Decides whether the server's disk is read-only. A server exits at its first write there, and cannot start again. */

import { findMountOf, type Mount } from '../../host/linux/mounts.ts';
import type { StatusMetrics } from './status-metrics.ts';

/** `metrics` are the last ones that the server has reported. */
export const isDiskReadOnly = (
  metrics: StatusMetrics,
  isResponsive: boolean,
  isMountReadOnly = false,
): boolean => metrics.get('disk_read_only') === 1 || (!isResponsive && isMountReadOnly);

/**
 * Only the file system's own options count, because the agent's sandbox makes every mount read-only. From Linux 6.15,
 * ext4 says `rw,…,emergency_ro` after an error.
 */
export function isMountedReadOnly(path: string, mounts: readonly Mount[]): boolean {
  const options = findMountOf(path, mounts)?.options ?? [];
  return options.some((option) => ['ro', 'emergency_ro', 'shutdown'].includes(option));
}
