// What `folder restore` reports of the start that follows it, in simulated time.

import test from 'ava';
import type { Client } from '#core/index.ts';
import { whileStopped } from '#service-manager/control/maintenance.ts';
import { findFailedStart, hasCandidate } from '#service-manager/control/next-start.ts';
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
