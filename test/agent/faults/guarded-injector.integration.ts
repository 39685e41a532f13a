// The agent's side of its guard, tested with a real guard and a real process to stop.

import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { nodeClock } from '#core/node/clock.ts';
import { GuardedInjector } from '../../../agent/faults/guarded-injector.ts';
import { bootId, heldForMs, isStopped, whenStopped } from '../../../agent/faults/process.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { childrenOf } from '../../support/process-table.ts';
import { ENTRY, eventually, temporaryFolder } from '../../support/processes.ts';

test('GuardedInjector: a fault lasts its time even if the guard starts slowly, and the next fault reuses the guard', async (t) => {
  const directory = temporaryFolder(t);
  const entry = join(directory, 'slow.mjs');
  const starts = join(directory, 'starts');
  writeFileSync(
    entry,
    `(await import('node:fs')).appendFileSync(${JSON.stringify(starts)}, '.');\nawait new Promise((resolve) => setTimeout(resolve, 2_500));\nawait import('${pathToFileURL(ENTRY).href}');\n`,
  );
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  const pid = victim.pid as number;
  const injector = new GuardedInjector({ entry, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const request = { id: 'n1-a', kind: 'pause', node: 'n1', peer: null, direction: 'both' } as const;
  const target = { type: 'process', pid } as const;
  const fault = await injector.add({ ...request, hand: 'process', target }, 2_000);
  t.is(fault.kind, 'pause');
  t.true(await isStopped(pid));
  await eventually(
    async () => (await isStopped(pid)) === false,
    'the process resumes when the fault expires',
  );
  t.deepEqual(await injector.list(), []);
  await injector.add({ ...request, id: 'n1-b', hand: 'process', target }, 60_000);
  await injector.end('n1-b');
  t.is(await isStopped(pid), false);
  t.is(readFileSync(starts, 'utf8'), '.', 'one guard served both');
});

test('GuardedInjector: each fault expires in its own time, and ending one leaves the others active', async (t) => {
  const directory = temporaryFolder(t);
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const pause = async (id: string, ttlMs: number): Promise<number> => {
    const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
    t.teardown(() => void victim.kill('SIGKILL'));
    const pid = victim.pid as number;
    const request = { id, kind: 'pause', node: 'n1', peer: null, direction: 'both' } as const;
    await injector.add({ ...request, hand: 'process', target: { type: 'process', pid } }, ttlMs);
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
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  // The guard needs the real time. Only the agent's timers are manual.
  const clock = Object.assign(new ManualClock(), { now: () => nodeClock.now() });
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const request = { id: 'n1-a', kind: 'pause', node: 'n1', peer: null, direction: 'both' } as const;
  const target = { type: 'process', pid: victim.pid as number } as const;
  await injector.add({ ...request, hand: 'process', target }, 600_000);
  t.is((await injector.list()).length, 1);
  t.is(clock.timers, 0);
  victim.kill('SIGKILL');
  await eventually(async () => (await injector.list()).length === 0, 'the pause is over');
  t.is(clock.timers, 1, 'the idle timer is set');
});

test('GuardedInjector: killing a server that is already gone leaves no fault, and the server may start', async (t) => {
  const directory = temporaryFolder(t);
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const request = { id: 'n1-a', kind: 'kill', node: 'n1', peer: null, direction: 'both' } as const;
  const added = injector.add(
    { ...request, hand: 'process', target: { type: 'process', pid: 2 ** 30 } },
    600_000,
  );
  await t.throwsAsync(added, { message: /process \d+ no longer exists/ });
  t.deepEqual(await injector.list(), []);
  t.is(await heldForMs(directory), 0);
});

test('GuardedInjector: a state file that a power cut left empty does not block later faults', async (t) => {
  const directory = temporaryFolder(t);
  // After a power cut, a new file that was not synced has a name but no content.
  writeFileSync(join(directory, 'guard.json'), '');
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  const pid = victim.pid as number;
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const request = { id: 'n1-a', kind: 'pause', node: 'n1', peer: null, direction: 'both' } as const;
  await injector.add({ ...request, hand: 'process', target: { type: 'process', pid } }, 60_000);
  await injector.end('n1-a');
  t.is(await isStopped(pid), false);
});

test('GuardedInjector: a request that lists faults does not wait for a guard that is starting', async (t) => {
  const directory = temporaryFolder(t);
  const entry = join(directory, 'silent.mjs');
  // This guard never finishes starting, and lives as long as its pipe is open.
  writeFileSync(entry, 'process.stdin.resume();\n');
  const injector = new GuardedInjector({ entry, directory, clock: nodeClock, logger: SILENT_LOGGER });
  const request = { id: 'n1-a', kind: 'pause', node: 'n1', peer: null, direction: 'both' } as const;
  const added = injector.add({ ...request, hand: 'process', target: { type: 'process', pid: 0 } }, 2_000);
  await new Promise((resolve) => setImmediate(resolve));
  t.deepEqual(await injector.list(), []);
  await injector.close();
  await t.throwsAsync(added, { message: /the guard exited/ });
});

test('GuardedInjector: retries undoing an earlier agent’s fault until it succeeds', async (t) => {
  const directory = temporaryFolder(t);
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  const pid = victim.pid as number;
  victim.kill('SIGSTOP');
  await whenStopped(pid);
  const boot = await bootId();
  const leave = (left: unknown): void => {
    const fault = { id: 'n1-a', kind: 'pause', node: 'n1', peer: null, direction: 'both', hand: 'process' };
    const faults = [{ ...fault, endsAt: 0, target: { type: 'process', pid: left } }];
    writeFileSync(join(directory, 'guard.json'), JSON.stringify({ boot, faults }));
  };
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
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
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const request = { id: 'n1-a', kind: 'kill', node: 'n1', peer: null, direction: 'both' } as const;
  /** Kills a server, and makes its hold file impossible to remove. */
  const addStuck = async (): Promise<void> => {
    const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
    const target = { type: 'process', pid: victim.pid as number } as const;
    await injector.add({ ...request, hand: 'process', target }, 600_000);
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
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  const pid = victim.pid as number;
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const request = { id: 'n1-a', kind: 'pause', node: 'n1', peer: null, direction: 'both' } as const;
  const pause = () =>
    injector.add({ ...request, hand: 'process', target: { type: 'process', pid } }, 600_000);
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
  const left = {
    id: 'n1-a',
    kind: 'pause',
    hand: 'process',
    endsAt: 0,
    target: { type: 'process', pid: 'none' },
  };
  writeFileSync(state, JSON.stringify({ boot: await bootId(), faults: [left] }));
  const clock = Object.assign(new ManualClock(), { now: () => nodeClock.now() });
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  await injector.clearLeftovers();
  t.is(clock.timers, 1);
  rmSync(state);
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  const pause = (id: string, pid: number) => {
    const request = { id, kind: 'pause', node: 'n1', peer: null, direction: 'both' } as const;
    return injector.add({ ...request, hand: 'process', target: { type: 'process', pid } }, 600_000);
  };
  await pause('n1-b', victim.pid as number);
  clock.advance(1_000);
  // Adding a fault waits until the retry has finished.
  await t.throwsAsync(pause('n1-c', 2 ** 30), { message: /no longer exists/ });
  t.true(await isStopped(victim.pid as number));
});

test('GuardedInjector: a pause that another program has ended does not return with the next pause', async (t) => {
  const directory = temporaryFolder(t);
  const victim = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void victim.kill('SIGKILL'));
  const injector = new GuardedInjector({ entry: ENTRY, directory, clock: nodeClock, logger: SILENT_LOGGER });
  t.teardown(() => injector.close());
  const target = { type: 'process', pid: victim.pid as number } as const;
  const request = {
    kind: 'pause',
    node: 'n1',
    peer: null,
    direction: 'both',
    hand: 'process',
    target,
  } as const;
  await injector.add({ ...request, id: 'n1-a' }, 600_000);
  victim.kill('SIGCONT');
  await eventually(() => !existsSync(join(directory, 'guard.json')), 'the guard notices by itself');
  await injector.add({ ...request, id: 'n1-b' }, 600_000);
  t.deepEqual(
    (await injector.list()).map(({ id }) => id),
    ['n1-b'],
  );
});
