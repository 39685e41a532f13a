// The agent's side of its guard, tested with a real guard and a real process to stop.

import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { nodeClock } from '#core/node/clock.ts';
import { GuardedInjector, type GuardedInjectorOptions } from '../../../agent/faults/guarded-injector.ts';
import { heldForMs, isStopped, whenStopped } from '../../../agent/faults/process.ts';
import { bootId } from '../../../host/process/boot-id.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { childrenOf } from '../../support/process-table.ts';
import { ENTRY, eventually, type Teardown, temporaryFolder } from '../../support/processes.ts';

/** Starts a process that stands in for the server, and returns its id. */
function startVictim(t: Teardown): number {
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  return victim.pid as number;
}

function openInjector(t: Teardown, options: Partial<GuardedInjectorOptions> & { directory: string }) {
  const injector = new GuardedInjector({ entry: ENTRY, clock: nodeClock, logger: SILENT_LOGGER, ...options });
  t.teardown(() => injector.close());
  return injector;
}

const ON_N1 = { node: 'n1', peer: null, direction: 'both', hand: 'process' } as const;
const pauseOf = (id: string, pid: number) =>
  ({ ...ON_N1, id, kind: 'pause', target: { type: 'process', pid } }) as const;
const killOf = (id: string, pid: number) => ({ ...pauseOf(id, pid), kind: 'kill' }) as const;

test('GuardedInjector: a fault lasts its time even if the guard starts slowly, and the next fault reuses the guard', async (t) => {
  const directory = temporaryFolder(t);
  const entry = join(directory, 'slow.mjs');
  const starts = join(directory, 'starts');
  writeFileSync(
    entry,
    `(await import('node:fs')).appendFileSync(${JSON.stringify(starts)}, '.');\nawait new Promise((resolve) => setTimeout(resolve, 2_500));\nawait import('${pathToFileURL(ENTRY).href}');\n`,
  );
  const pid = startVictim(t);
  const injector = openInjector(t, { entry, directory });
  const fault = await injector.add(pauseOf('n1-a', pid), 2_000);
  t.is(fault.kind, 'pause');
  t.true(await isStopped(pid));
  await eventually(
    async () => (await isStopped(pid)) === false,
    'the process resumes when the fault expires',
  );
  t.deepEqual(await injector.list(), []);
  await injector.add(pauseOf('n1-b', pid), 60_000);
  await injector.end('n1-b');
  t.is(await isStopped(pid), false);
  t.is(readFileSync(starts, 'utf8'), '.', 'one guard served both');
});

test('GuardedInjector: each fault expires in its own time, and ending one leaves the others active', async (t) => {
  const directory = temporaryFolder(t);
  const injector = openInjector(t, { directory });
  const pause = async (id: string, ttlMs: number): Promise<number> => {
    const pid = startVictim(t);
    await injector.add(pauseOf(id, pid), ttlMs);
    return pid;
  };
  const long = await pause('n1-a', 600_000);
  const longer = await pause('n1-b', 900_000);
  const [later, soon] = [await pause('n1-c', 1_500), await pause('n1-d', 500)];
  for (const pid of [soon, later]) {
    await eventually(async () => (await isStopped(pid)) === false, 'the fault expires');
  }
  t.deepEqual([await isStopped(long), await isStopped(longer)], [true, true]);
  await injector.end('n1-a');
  t.deepEqual([await isStopped(long), await isStopped(longer)], [false, true]);
});

test('GuardedInjector: a pause ends when its process is killed, and the guard stays until then', async (t) => {
  const directory = temporaryFolder(t);
  const pid = startVictim(t);
  // The guard needs the real time. Only the agent's timers are manual.
  const clock = Object.assign(new ManualClock(), { now: () => nodeClock.now() });
  const injector = openInjector(t, { directory, clock });
  await injector.add(pauseOf('n1-a', pid), 600_000);
  t.is((await injector.list()).length, 1);
  t.is(clock.timers, 0);
  process.kill(pid, 'SIGKILL');
  await eventually(async () => (await injector.list()).length === 0, 'the pause is over');
  t.is(clock.timers, 1, 'the idle timer is set');
});

test('GuardedInjector: killing a server that is already gone leaves no fault, and the server may start', async (t) => {
  const directory = temporaryFolder(t);
  const injector = openInjector(t, { directory });
  const added = injector.add(killOf('n1-a', 2 ** 30), 600_000);
  await t.throwsAsync(added, { message: /process \d+ no longer exists/ });
  t.deepEqual(await injector.list(), []);
  t.is(await heldForMs(directory), 0);
});

test('GuardedInjector: a state file that a power cut left empty does not block later faults', async (t) => {
  const directory = temporaryFolder(t);
  // After a power cut, a new file that was not synced has a name but no content.
  writeFileSync(join(directory, 'guard.json'), '');
  const pid = startVictim(t);
  const injector = openInjector(t, { directory });
  await injector.add(pauseOf('n1-a', pid), 60_000);
  await injector.end('n1-a');
  t.is(await isStopped(pid), false);
});

test('GuardedInjector: a request that lists faults does not wait for a guard that is starting', async (t) => {
  const directory = temporaryFolder(t);
  const entry = join(directory, 'silent.mjs');
  // This guard never finishes starting, and lives as long as its pipe is open.
  writeFileSync(entry, 'process.stdin.resume();\n');
  const injector = openInjector(t, { entry, directory });
  const added = injector.add(pauseOf('n1-a', 0), 2_000);
  await new Promise((resolve) => setImmediate(resolve));
  t.deepEqual(await injector.list(), []);
  await injector.close();
  await t.throwsAsync(added, { message: /the guard exited/ });
});

test('GuardedInjector: retries undoing an earlier agent’s fault until it succeeds', async (t) => {
  const directory = temporaryFolder(t);
  const pid = startVictim(t);
  process.kill(pid, 'SIGSTOP');
  await whenStopped(pid);
  const boot = await bootId();
  const leave = (left: unknown): void => {
    const faults = [{ ...pauseOf('n1-a', left as number), endsAt: 0 }];
    writeFileSync(join(directory, 'guard.json'), JSON.stringify({ boot, faults }));
  };
  const injector = openInjector(t, { directory });
  leave('a process that no signal reaches');
  await injector.clearLeftovers();
  leave(pid);
  await eventually(async () => (await isStopped(pid)) === false, 'the next attempt wakes it');
  t.false(await isStopped(pid));
});

test('GuardedInjector: a fault that cannot be ended shows as overdue, and the guard retries even while it closes', async (t) => {
  const directory = temporaryFolder(t);
  const hold = join(directory, 'hold.json');
  const state = join(directory, 'guard.json');
  const injector = openInjector(t, { directory });
  /** Kills a server, and makes its hold file impossible to remove. */
  const addStuck = async (): Promise<void> => {
    const pid = startVictim(t);
    await injector.add(killOf('n1-a', pid), 600_000);
    rmSync(hold);
    mkdirSync(hold);
  };
  await addStuck();
  await injector.end('n1-a');
  t.true(((await injector.list())[0]?.expiresInMs ?? 1) <= 0);
  rmSync(hold, { recursive: true });
  await eventually(async () => (await injector.list()).length === 0, 'the guard retries');

  const isOverdue = () => JSON.parse(readFileSync(state, 'utf8')).faults[0].endsAt <= nodeClock.now();
  const closeOnce = async (change: () => void): Promise<void> => {
    await addStuck();
    const closed = injector.close();
    await eventually(isOverdue, 'the guard has tried once');
    rmSync(hold, { recursive: true });
    change();
    await closed;
  };
  await closeOnce(() => {});
  t.false(existsSync(state), 'nothing is left');
  const others = JSON.stringify({ boot: await bootId(), faults: [{ id: 'n1-b' }] });
  await closeOnce(() => writeFileSync(state, others));
  t.is(readFileSync(state, 'utf8'), others, 'the next agent’s state file is unchanged');
  rmSync(state);
});

test('GuardedInjector: a pause ends when its guard dies, and does not begin if the guard cannot record it', async (t) => {
  const directory = temporaryFolder(t);
  const pid = startVictim(t);
  const injector = openInjector(t, { directory });
  const pause = () => injector.add(pauseOf('n1-a', pid), 600_000);
  await pause();
  const guard = childrenOf(process.pid).find(({ command }) => command.includes(directory));
  process.kill(guard?.pid as number, 'SIGKILL');
  await eventually(async () => (await isStopped(pid)) === false, 'the agent has woken it');
  mkdirSync(join(directory, 'guard.json.new'));
  await t.throwsAsync(pause());
  t.false(await isStopped(pid));
});

test('GuardedInjector: a retry to undo leftover faults does not touch a fault that began since', async (t) => {
  const directory = temporaryFolder(t);
  const state = join(directory, 'guard.json');
  const left = { ...pauseOf('n1-a', 'none' as never), endsAt: 0 };
  writeFileSync(state, JSON.stringify({ boot: await bootId(), faults: [left] }));
  const clock = Object.assign(new ManualClock(), { now: () => nodeClock.now() });
  const injector = openInjector(t, { directory, clock });
  await injector.clearLeftovers();
  t.is(clock.timers, 1);
  rmSync(state);
  const pid = startVictim(t);
  const pause = (id: string, pid: number) => injector.add(pauseOf(id, pid), 600_000);
  await pause('n1-b', pid);
  clock.advance(1_000);
  // Adding a fault waits until the retry has finished.
  await t.throwsAsync(pause('n1-c', 2 ** 30), { message: /no longer exists/ });
  t.true(await isStopped(pid));
});

test('GuardedInjector: a pause that another program has ended does not return with the next pause', async (t) => {
  const directory = temporaryFolder(t);
  const pid = startVictim(t);
  const injector = openInjector(t, { directory });
  await injector.add(pauseOf('n1-a', pid), 600_000);
  process.kill(pid, 'SIGCONT');
  await eventually(() => !existsSync(join(directory, 'guard.json')), 'the guard notices by itself');
  await injector.add(pauseOf('n1-b', pid), 600_000);
  t.deepEqual(
    (await injector.list()).map(({ id }) => id),
    ['n1-b'],
  );
});
