// Health checks: how results add up, and how a single check ends.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { tryTool } from '#host/process/system-tool.ts';
import { Health, runCheck } from '#service-manager/health/health.ts';
import { eventually, isRunning, temporaryFolder, WAIT_TIMEOUT_MS } from '../../support/processes.ts';

test('a node starts unhealthy, recovers with one success, and fails only after failures in a row', (t) => {
  const messages: string[] = [];
  const health = new Health(2, (message) => messages.push(message));
  t.true(health.failed.aborted);
  const states = ['a', null, 'b', null, 'c', 'd', 'e'].map((result) => {
    health.record(result);
    return !health.failed.aborted;
  });
  t.deepEqual(states, [false, true, true, true, true, false, false]);
  t.deepEqual(
    messages.map((message) => message.split(' ').at(-1)),
    ['a', 'passed', 'd'],
  );
});

test('a check or a tool that has ended in time is not late because this process was stalled', async (t) => {
  const folder = temporaryFolder(t);
  const script = (name: string) => `echo $$ >'${join(folder, name)}'`;
  // An immediate runs just before the timers, so they come before the news of the exits.
  await setImmediate();
  const check = runCheck({ command: script('check'), timeoutMs: 1 }, folder, new AbortController().signal);
  const tool = tryTool('sh', ['-c', script('tool')], 1);
  const stall =
    'for name in check tool; do until ps -o stat= -p "$(cat $name)" | grep -q Z; do :; done; done';
  spawnSync('sh', ['-c', stall], { cwd: folder, timeout: WAIT_TIMEOUT_MS });
  t.is(await check, null);
  t.like(await tool, { problem: null, isLate: false });
});

test('a check reports its failure, fails if it hangs, and leaves no process behind', async (t) => {
  const folder = temporaryFolder(t);
  const run = (command: string, timeoutMs = WAIT_TIMEOUT_MS) =>
    runCheck({ command, timeoutMs }, folder, new AbortController().signal);
  t.deepEqual(await run('echo first; echo refused: no key; exit 9'), {
    cause: 'exited with 9',
    exitCode: 9,
    output: 'refused: no key',
  });
  t.deepEqual(await run('sleep 600', 20), { cause: 'did not finish within 20ms', output: '' });
  t.is(await run('sleep 600 & echo $! >pid'), null);
  await eventually(
    () => !isRunning(Number(readFileSync(join(folder, 'pid'), 'utf8'))),
    'the child is killed',
  );
});
