// Whom a fault may stop: the node's server, and no process that only has its number.

import process from 'node:process';
import test from 'ava';
import { ownProcessNumbers } from '#core/cli/process/own-process.ts';
import { Numbers } from '../../../agent/collectors/numbers.ts';
import { isSame, serverProcess } from '../../../agent/faults/server-process.ts';

// Only Linux tells when a process was started, and has containers that number their own.
const onLinux = process.platform === 'linux' ? test : test.skip;

/** Of a server that is this very process, but for what is told otherwise. */
function numbers(other: Readonly<Record<string, number | null>> = {}): Numbers {
  const all = { ...Object.fromEntries(ownProcessNumbers()), ...other };
  return new Numbers({
    metrics: Object.entries(all).flatMap(([name, value]) => (value === null ? [] : [{ name, value }])),
  });
}

onLinux('serverProcess: the process that the server says it is, by number, start and namespace', (t) => {
  const target = serverProcess(numbers());
  if (typeof target === 'string') return t.fail(target);
  t.is(target.pid, process.pid);
  t.true(isSame(target));
  t.false(isSame({ ...target, startTicks: (target.startTicks ?? 0) + 1 }));
  t.true(isSame({ type: 'process', pid: 2 ** 30 }), 'where the system does not tell, its number must do');
});

const refusals: readonly (readonly [string, Readonly<Record<string, number | null>>, RegExp])[] = [
  ['in another container', { pid_namespace: 1 }, /runs in another container/],
  ['whose number a later process has', { process_start_ticks: 1 }, /is not its server/],
  ['that does not tell when it was started', { process_start_ticks: null }, /of an earlier release/],
  ['that is the first of its container', { pid: 1 }, /start the container with an init/],
];

for (const [what, other, words] of refusals) {
  onLinux(`serverProcess: none for a server ${what}`, (t) => {
    t.regex(String(serverProcess(numbers(other))), words);
  });
}
