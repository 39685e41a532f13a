// A fault may stop only the node's server, never another process that has the same id.

import process from 'node:process';
import test from 'ava';
import { processMetrics } from '#host/process/own-process.ts';
import { StatusMetrics } from '../../../agent/collectors/status-metrics.ts';
import { isSameProcess, serverProcess } from '../../../agent/faults/server-process.ts';

// Only Linux reports when a process started, and has containers with their own process ids.
const onLinux = process.platform === 'linux' ? test : test.skip;

/** The metrics of a server that is this process, with the overrides in `other`. */
function numbers(other: Readonly<Record<string, number | null>> = {}): StatusMetrics {
  const all = { ...Object.fromEntries(processMetrics()), ...other };
  return new StatusMetrics({
    metrics: Object.entries(all).flatMap(([name, value]) => (value === null ? [] : [{ name, value }])),
  });
}

onLinux('serverProcess: identifies the server by process id, start time and namespace', (t) => {
  const target = serverProcess(numbers());
  if (typeof target === 'string') return t.fail(target);
  t.is(target.pid, process.pid);
  t.true(isSameProcess(target));
  t.false(isSameProcess({ ...target, startTicks: (target.startTicks ?? 0) + 1 }));
  t.true(isSameProcess({ type: 'process', pid: 2 ** 30 }), 'without a start time, the PID is enough');
});

const refusals: readonly (readonly [string, Readonly<Record<string, number | null>>, RegExp])[] = [
  ['in another container', { pid_namespace: 1 }, /runs in another container/],
  ['whose process id a later process has taken', { process_start_ticks: 1 }, /is not its server/],
  ['that does not report its start time', { process_start_ticks: null }, /is not its server/],
  ['that is the first process in its container', { pid: 1 }, /start the container with an init/],
];

for (const [what, other, words] of refusals) {
  onLinux(`serverProcess: refuses a server ${what}`, (t) => {
    t.regex(String(serverProcess(numbers(other))), words);
  });
}
