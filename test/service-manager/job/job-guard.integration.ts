// A guard whose machine was frozen or suspended until long after the lease's deadline.

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import test, { type ExecutionContext } from 'ava';
import { nodeClock } from '../../../core/node/clock.ts';
import { JobGuard } from '../../../service-manager/job/job-guard.ts';
import { eventually, temporaryFolder } from '../../support/processes.ts';

function resumeLate(t: ExecutionContext, cgroup: string | null, onTerminate = () => {}) {
  const child = spawn('sleep', ['600']);
  t.teardown(() => child.kill('SIGKILL'));
  const stuck: string[] = [];
  const guard = new JobGuard({
    job: { jobId: randomUUID(), pid: child.pid!, wrapper: process.pid },
    cgroup,
    lease: { ttlMs: 2_000, deadlineMs: nodeClock.now() - 10_000 },
    onTerminate,
    onStuck: (processes) => stuck.push(...processes.map(({ name }) => name)),
  });
  return { child, guard, stuck };
}

test.serial('a late guard kills the job, and does not call it stuck before it could exit', async (t) => {
  const { child, guard, stuck } = resumeLate(t, null);
  t.deepEqual(stuck, []);
  t.deepEqual(await once(child, 'exit'), [null, 'SIGKILL']);
  await guard.done;
});

test.serial('a late guard kills another user’s job through its cgroup, and reports a survivor', async (t) => {
  const otherUid = process.geteuid!() + 1;
  mock.method(process as Required<typeof process>, 'geteuid', () => otherUid);
  t.teardown(() => mock.reset());
  // An ordinary folder records the request, but kills nothing.
  const cgroup = temporaryFolder(t);
  const { stuck } = resumeLate(t, cgroup);
  t.is(readFileSync(join(cgroup, 'cgroup.kill'), 'utf8'), '1');
  await eventually(() => stuck.length > 0, 'the survivor is reported');
  t.deepEqual(stuck, ['sleep']);
});

test.serial('a stall just before the kill does not shorten the time that the job has to exit', async (t) => {
  const otherUid = process.geteuid!() + 1;
  let now = nodeClock.now();
  mock.method(process as Required<typeof process>, 'geteuid', () => otherUid);
  mock.method(nodeClock, 'now', () => now);
  t.teardown(() => mock.reset());
  const { guard, stuck } = resumeLate(t, temporaryFolder(t), () => {
    now += 10_000;
  });
  const scans = mock.method(guard, 'processes');
  await eventually(() => scans.mock.callCount() > 0, 'the next check');
  t.deepEqual(stuck, []);
  now += 10_000;
  await eventually(() => stuck.length > 0, 'the survivor is reported');
});
