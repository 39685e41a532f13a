// The rules of a stop that take too long for real time.

import test from 'ava';
import { StopStart } from '#service-manager/control/stop-start.ts';
import { BY_HAND_MS_MAX, ByHandResource } from '#service-manager/life-cycle/by-hand.ts';
import type { ProgramResource } from '#service-manager/life-cycle/program-resource.ts';
import type { Site, Term } from '#service-manager/life-cycle/resource.ts';
import type { StateReport } from '#service-manager/life-cycle/state-report.ts';
import { readStop } from '#service-manager/life-cycle/stops.ts';
import { recordKey, stateKey } from '#service-manager/records/life-cycles.ts';
import type { SetUp } from '#service-manager/records/set-ups.ts';
import { inCluster } from '../../support/simulated.ts';

test.serial('a stop is refused if a client of the lock does not confirm it', (t) =>
  inCluster(async ({ a: client }) => {
    await client.lock('a');
    const command = new StopStart(client, { name: 'a', label: 'a', to: null, nodes: [], report() {} });
    await t.throwsAsync(command.stop(0), { message: /would ignore the stop/ });
    t.is(await readStop(client, 'a'), null);
  }),
);

test.serial(
  'a stop fails while its holder still runs the service, and a start if it is disabled everywhere',
  (t) =>
    inCluster(async ({ a: client }) => {
      const lock = await client.lock('a');
      await client.kv.put(
        recordKey('a', 'stop'),
        JSON.stringify({ node: 'pi1', path: null, token: lock.token, stoppedAt: 0 }),
      );
      await client.kv.put(stateKey('a', lock.token), JSON.stringify({ node: 'pi1', state: 'holding' }));
      const setUps = [{ node: 'pi1', unit: 'disabled' }] as SetUp[];
      const command = new StopStart(client, {
        name: 'a',
        label: 'a',
        to: null,
        nodes: [],
        setUps,
        report() {},
      });
      await t.throwsAsync(command.stop(0), { message: /the service may still run/ });
      await lock.release();
      await t.throwsAsync(command.start(), { message: /disabled on every node/ });
      t.is(await readStop(client, 'a'), null);
    }),
);

test('a service is overdue once its runs by hand add up to an hour', async (t) => {
  let [nowMs, byHand, onRunning] = [0, '', (_: boolean) => {}];
  const timers = new Map<() => void, number>();
  const after = (delayMs: number, callback: () => void) => {
    timers.set(callback, nowMs + delayMs);
    return { cancel: () => timers.delete(callback) };
  };
  const site = { client: { clock: { now: () => nowMs, after } } } as unknown as Site;
  const permit: ProgramResource['permit'] = (_lock, listener) => new Promise(() => (onRunning = listener));
  const report = {
    update: (changes: { byHand: string }) => (byHand = changes.byHand),
  } as unknown as StateReport;
  await new ByHandResource(site, { permit } as ProgramResource, report).start(
    {} as Term,
    new AbortController().signal,
  );
  const seen = [true, false, false, true, false].map((isRunning) => {
    onRunning(isRunning);
    nowMs += 0.6 * BY_HAND_MS_MAX;
    for (const [callback, atMs] of timers) if (atMs <= nowMs) callback();
    return byHand;
  });
  t.deepEqual(seen, ['running', 'idle', 'idle', 'overdue', 'idle']);
});
