// What `folder restore` reports of the start that follows it, in simulated time.

import test from 'ava';
import type { Client } from '#core/index.ts';
import { HolderView } from '#service-manager/control/holder-view.ts';
import { whileStopped } from '#service-manager/control/maintenance.ts';
import { findFailedStart, hasCandidate } from '#service-manager/control/next-start.ts';
import { Health } from '#service-manager/health/health.ts';
import { recordKey } from '#service-manager/records/life-cycles.ts';
import { setUpKey } from '#service-manager/records/set-ups.ts';
import { inCluster } from '../../support/simulated.ts';
import { NAME, startUnit } from '../life-cycle/model-unit.ts';

const FAILED = 'it has failed on pi1, with exit code 3';
const UNREADY = 'no node is ready to start it';
const report = (): void => {};

async function restore(client: Client, work = (): void => {}): Promise<string | null> {
  const hadCandidate = await hasCandidate(client, NAME);
  await whileStopped(client, NAME, { signal: new AbortController().signal, report }, async () => work());
  return findFailedStart(client, NAME, report, hadCandidate);
}

const recordUnit = (client: Client, unit: string) =>
  client.kv.put(
    setUpKey(NAME, 'pi1'),
    JSON.stringify({ node: 'pi1', unit, settings: {}, digests: {}, keyId: '' }),
  );

for (const [diskDelayMs, failsAtStart, expected] of [
  [0, false, null],
  [0, true, FAILED],
  [3_000, false, null],
  [3_000, true, FAILED],
  [60_000, false, UNREADY],
] as const)
  test.serial(`the only node queues again after ${diskDelayMs} ms: ${expected ?? 'it has started'}`, (t) =>
    inCluster(async ({ a, b, until }) => {
      const faults = { failsAtStart: false, diskDelayMs: 0 };
      const unit = startUnit(a, 'pi1', true, faults);
      await until(() => unit.state.name === 'holding');
      faults.diskDelayMs = diskDelayMs;
      t.is(await restore(b, () => void (faults.failsAtStart = failsAtStart)), expected);
      t.is(unit.state.name === 'holding', expected === null);
    }),
  );

for (const [isHolderBroken, diskDelayMs] of [
  [false, 0],
  [false, 3_000],
  [true, 0],
] as const)
  test.serial(
    `a standby fails, and the ${isHolderBroken ? 'broken' : 'sound'} holder queues after ${diskDelayMs} ms`,
    (t) =>
      inCluster(async ({ cluster, a, b, until }) => {
        const faults = { failsAtStart: false, diskDelayMs: 0 };
        const holder = startUnit(a, 'pi1', true, faults);
        await until(() => holder.state.name === 'holding');
        const standby = startUnit(cluster.connect().client, 'pi2', false, {
          failsAtStart: true,
          diskDelayMs: 0,
        });
        await until(() => standby.state.name === 'standby');
        faults.diskDelayMs = diskDelayMs;
        const expected = isHolderBroken ? FAILED : null;
        t.is(await restore(b, () => void (faults.failsAtStart = isHolderBroken)), expected);
        t.is(standby.state.name, 'ended');
        // `failover start` of a service that is not stopped finds the same failures.
        t.is(await findFailedStart(b, NAME, report), expected);
      }),
  );

test.serial('a node that has failed must recover before its start counts', (t) =>
  inCluster(async ({ a, b, pause, until }) => {
    const failing = startUnit(a, 'pi1', true, { failsAtStart: true, diskDelayMs: 0 });
    await until(() => failing.state.name === 'ended');
    void pause(2_000).then(() => startUnit(a, 'pi1', true));
    const said: string[] = [];
    t.is(await findFailedStart(b, NAME, (text) => said.push(text), true), null);
    t.is(await b.kv.get(recordKey(NAME, 'failures')), null);
    t.deepEqual(said, [
      'The service has failed on pi1, with exit code 3. Waiting for another start.',
      'The service has started.',
    ]);
  }),
);

test.serial('an enabled unit is awaited although systemd has yet to restart it', (t) =>
  inCluster(async ({ a, b, pause }) => {
    await recordUnit(a, 'enabled');
    t.is(await restore(b), UNREADY);
    void pause(3_000).then(() => startUnit(a, 'pi1', true, { failsAtStart: true, diskDelayMs: 0 }));
    t.is(await restore(b), FAILED);
  }),
);

test.serial('nothing is awaited if no node has the service enabled', (t) =>
  inCluster(async ({ a }) => {
    t.is(await restore(a), null);
    for (const unit of ['disabled', 'none']) {
      await recordUnit(a, unit);
      t.is(await restore(a), null);
    }
  }),
);

test.serial(
  'the only node counts while its check fails, although it is no unit, and starts once that passes',
  (t) =>
    inCluster(async ({ a, b, pause, until }) => {
      const health = new Health(1, report);
      const candidate = startUnit(a, 'pi1', true, undefined, { health, isUnit: false });
      await until(() => candidate.state.name === 'holding');
      health.record('exited with 1');
      await until(() => candidate.state.name === 'unhealthy');
      await pause(1_000);
      t.is(await restore(b), UNREADY);
      t.is(await restore(b, () => health.record(null)), null);
      t.is(candidate.state.name, 'holding');
    }),
);

for (const [title, isHolderBroken] of [
  ['a restore that repairs the service ends the report of its failed starts', true],
  ['a restore of a service that works keeps the report of a standby’s failed start', false],
] as const)
  test.serial(title, (t) =>
    inCluster(async ({ cluster, a, b, until }) => {
      const health = new Health(1, report);
      const first = startUnit(a, 'pi1', true, undefined, { health });
      await until(() => first.state.name === 'holding');
      const failing = { failsAtStart: true, diskDelayMs: 0 };
      const second = startUnit(cluster.connect().client, 'pi2', false, failing);
      await until(() => second.state.name === 'standby');
      health.record('fails');
      await until(() => second.state.name === 'ended');
      const faults = { failsAtStart: false, diskDelayMs: 0 };
      const holder = isHolderBroken ? null : startUnit(cluster.connect().client, 'pi3', false, faults);
      await until(() => holder === null || holder.state.name === 'holding');
      await new HolderView(b, NAME).until(({ record }) => holder === null || record !== null);
      const countReports = async () => (await b.kv.snapshot(recordKey(NAME, 'unstarted@'))).entries.length;
      t.is(await countReports(), 1);
      await restore(b);
      t.is(await countReports(), isHolderBroken ? 0 : 1);
    }),
  );
