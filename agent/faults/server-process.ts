/**
 * Identifies the local server's process from the server's own status. If the server and the agent run in separate
 * containers, the reported PID refers to a different process in the agent's namespace.
 */

import { ownPidNamespace, startOfProcess } from '../../host/process/own-process.ts';
import type { StatusMetrics } from '../collectors/status-metrics.ts';
import type { ProcessTarget } from './guard-protocol.ts';
import { hasExited } from './process.ts';

/** Returns an error message if no local process is certain to be the server. */
export function serverProcess(metrics: StatusMetrics): ProcessTarget | string {
  const pid = metrics.get('pid') ?? Number.NaN;
  // kill(2) treats 0 and negative PIDs as groups of processes, which the agent may be allowed to signal.
  if (!Number.isInteger(pid) || pid < 1) return `${pid} is not a valid server PID`;
  if (pid === 1)
    return 'it is process 1 of its container, which no signal stops; start the container with an init';
  const namespace = ownPidNamespace();
  // Only Linux has PID namespaces.
  if (namespace === null) return { type: 'process', pid };
  const startTicks = metrics.get('process_start_ticks');
  if (metrics.get('pid_namespace') !== namespace) {
    return 'its server runs in another container; the agent and the server must share one PID namespace';
  }
  if (startTicks === null || startOfProcess(pid) !== startTicks) return `process ${pid} is not its server`;
  return { type: 'process', pid, startTicks };
}

/** Whether the PID still refers to the fault's original process, and has not been reused. */
export function isSameProcess({ pid, startTicks }: ProcessTarget): boolean {
  return startTicks === undefined || startOfProcess(pid) === startTicks;
}

export const isRunning = (target: ProcessTarget): boolean => !hasExited(target.pid) && isSameProcess(target);
