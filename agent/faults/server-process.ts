/**
 * Finds the process of the node's server on this machine, by what the server reports about itself. If server and
 * agent run in separate containers, the server's process id belongs to another process on the agent's side.
 */

import { ownPidNamespace, startOfProcess } from '../../core/cli/index.ts';
import type { Numbers } from '../collectors/numbers.ts';
import type { ProcessTarget } from './guard-protocol.ts';

/** Returns the reason as a string if no process here is certain to be the server. */
export function serverProcess(numbers: Numbers): ProcessTarget | string {
  const pid = numbers.get('pid') ?? Number.NaN;
  // For kill(2), 0 and negative numbers mean many processes, and an agent may be allowed to signal them all.
  if (!Number.isInteger(pid) || pid < 1) return `${pid} is no process of a server`;
  if (pid === 1)
    return 'it is process 1 of its container, which no signal stops; start the container with an init';
  const namespace = ownPidNamespace();
  // Only Linux has containers with process ids of their own.
  if (namespace === null) return { type: 'process', pid };
  const startTicks = numbers.get('process_start_ticks');
  if (startTicks === null) {
    return 'its server is of an earlier release, which does not tell which process it is; start it again with this one';
  }
  if (numbers.get('pid_namespace') !== namespace) {
    return 'its server runs in another container; an agent stops only processes of its own (both need one PID namespace)';
  }
  if (startOfProcess(pid) !== startTicks) return `process ${pid} is not its server`;
  return { type: 'process', pid, startTicks };
}

/** Whether a fault's process is still the same one. A later process may have got its id. */
export function isSame({ pid, startTicks }: ProcessTarget): boolean {
  return startTicks === undefined || startOfProcess(pid) === startTicks;
}
