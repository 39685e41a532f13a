// Pausing a job for a save: real processes, and the death of either bramble process during a pause.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { untilAborted } from '../../../host/process/stop-signal.ts';
import { JobPauser, PauseError } from '../../../service-manager/job/job-pause.ts';
import { listJobProcesses } from '../../../service-manager/job/job-processes.ts';
import { gone, jobPids, LONG_JOB } from '../../cli/lock/long-job.ts';
import { childrenOf, isStopped } from '../../support/process-table.ts';
import {
  eventually,
  isRunning,
  sharedServer,
  startProgram,
  temporaryFolder,
} from '../../support/processes.ts';

const server = sharedServer(test);
let jobCount = 0;

function startJob(t: ExecutionContext, program: string, ...args: string[]) {
  const jobId = `pause${process.pid}n${jobCount++}x`;
  const folder = temporaryFolder(t);
  const running = startProgram(t, program, args, { folder, environment: { BRAMBLE_JOB: jobId } });
  const list = () => listJobProcesses({ jobId, pid: running.pid, wrapper: process.pid });
  t.teardown(async () => {
    const killAll = () => list().map(({ pid }) => isRunning(pid) && process.kill(pid, 'SIGKILL'));
    await new JobPauser().whilePaused(list, async () => killAll()).catch(() => {});
  });
  const size = () => statSync(join(folder, 'out'), { throwIfNoEntry: false })?.size ?? 0;
  return { running, list, size };
}

const THREADS = `for (let i = 0; i < 3; i++) new worker_threads.Worker(
  "for (;;) { require('fs').appendFileSync('out', 'x'); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1) }",
  { eval: true })`;
const FORKS = 'while :; do sh -c "(echo >>out)"; done';

for (const [name, ...command] of [
  ['threads', process.execPath, '-e', THREADS],
  ['short-lived processes', 'sh', '-c', FORKS],
  ['an orphan in another session', 'sh', '-c', `(setsid sh -c '${FORKS}' &); exec sleep 600`],
  ['a child that its shell would abandon if it saw it stop', 'bash', '-c', `set -m; sh -c '${FORKS}'; exit`],
] as const) {
  test.serial(`nothing is written during a pause, and the job continues afterwards: ${name}`, async (t) => {
    const { running, list, size } = startJob(t, command[0], ...command.slice(1));
    const pauser = new JobPauser();
    for (let round = 0, written = 0; round < 20; round++) {
      await eventually(() => size() > written, 'the job writes');
      written = await pauser.whilePaused(list, async () => {
        const before = size();
        await sleep(10);
        t.is(size(), before);
        return before;
      });
    }
    t.false(running.hasEnded);
  });
}

test.serial('a process that was already stopped stays stopped, and an error ends the pause', async (t) => {
  const { running, list } = startJob(t, 'sh', '-c', LONG_JOB);
  const [shell, child] = await jobPids(running);
  process.kill(child, 'SIGSTOP');
  await eventually(() => isStopped(child), 'the child is stopped');
  const paused = new JobPauser().whilePaused(list, () => Promise.reject(new Error('unreadable')));
  await t.throwsAsync(paused, { message: 'unreadable' });
  t.deepEqual([shell, child].map(isStopped), [false, true]);
});

test.serial('a pause fails if a process is continued meanwhile, or if it exceeds its limit', async (t) => {
  const { running, list } = startJob(t, 'sh', '-c', LONG_JOB);
  const pids = await jobPids(running);
  const continued = new JobPauser().whilePaused(list, async () => process.kill(pids[1], 'SIGCONT'));
  const error = await t.throwsAsync(continued, {
    instanceOf: PauseError,
    message: /a signal ended the pause/,
  });
  t.true(error.isTransient);
  const endless = new JobPauser(1_000).whilePaused(list, async (resumed) => {
    await untilAborted(resumed);
    t.false(pids.some(isStopped));
  });
  t.like(await t.throwsAsync(endless), { message: 'the pause exceeded 1s', isTransient: false });
});

async function pausedElection(t: ExecutionContext, name: string) {
  const environment = { NODE_OPTIONS: `--import ${new URL('pausing-watcher.ts', import.meta.url)}` };
  const script = `trap "echo terminated; exit" TERM; ${LONG_JOB}`;
  const wrapper = server().start(['elect', name, '--ttl', '5s', '--', 'sh', '-c', script], { environment });
  const pids = await jobPids(wrapper);
  t.teardown(() => void pids.filter(isRunning).map((pid) => process.kill(pid, 'SIGKILL')));
  const watcher = childrenOf(wrapper.pid).find(({ command }) => command.includes('__watch'))!.pid;
  process.kill(watcher, 'SIGWINCH');
  await wrapper.line(/^paused$/);
  t.true(pids.every(isStopped));
  return { wrapper, watcher, pids };
}

test.serial('a lost lock ends the pause, so that the job can handle SIGTERM', async (t) => {
  const { wrapper, pids } = await pausedElection(t, 'lost');
  await server().run(['lock', 'release', 'lost', '--force']);
  const { code, stdout } = await wrapper.ended;
  t.is(code, 75);
  t.regex(`${stdout}`, /^terminated$/m);
  t.regex(`${stdout}`, /^not paused: the service is starting or stopping$/m);
  t.false(pids.some(isRunning));
});

for (const [victim, signal] of [
  ['wrapper', 'SIGKILL'],
  ['watcher', 'SIGKILL'],
  ['watcher', 'SIGSTOP'],
] as const) {
  test.serial(`a paused job ends if its ${victim} receives ${signal}`, async (t) => {
    const { wrapper, watcher, pids } = await pausedElection(t, `${victim}-${signal}`);
    process.kill(victim === 'wrapper' ? wrapper.pid : watcher, signal);
    await gone(pids);
    // The wrapper kills a stopped watcher only after the job. Until then, the teardown must not kill the wrapper.
    t.is((await wrapper.ended).code, victim === 'wrapper' ? null : 75);
  });
}

test.serial('a paused job continues if both bramble processes are killed', async (t) => {
  const { wrapper, watcher, pids } = await pausedElection(t, 'both');
  for (const signal of ['SIGSTOP', 'SIGKILL'])
    for (const pid of [wrapper.pid, watcher]) process.kill(pid, signal);
  await eventually(() => !pids.some(isStopped), 'the job continues');
});
