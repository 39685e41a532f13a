import test, { type ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { type Installation, setUpKey } from '#service-manager/records/set-ups.ts';
import { type SetUpOptions, SetUpReport } from '#service-manager/set-up/set-up-report.ts';
import { readSetUps } from '#service-manager/status/set-up-facts.ts';
import { inCluster } from '../../support/simulated.ts';

interface Node extends Partial<SetUpOptions> {
  readonly node?: string;
  installation?: Installation;
}

function start(t: ExecutionContext, client: Client, options: Node): SetUpReport {
  const fail = (problem: unknown) => t.fail(String(problem));
  const site = {
    client,
    name: 'web',
    node: options.node ?? 'n1',
    ttlMs: 1,
    warn: fail,
    notice: fail,
    onDefect: fail,
  };
  const inspector = { intervalMs: 1_000, inspect: async () => options.installation ?? null };
  const open = async () => ({ settings: { unit: 'web' }, digests: {}, keyId: 'a', inspector });
  const report = new SetUpReport(site, { open, unit: null, isLasting: true, ...options });
  void report.standBy();
  return report;
}

test('a node writes its set-up when that changes or is disabled, but not while idle or at a restart', (t) =>
  inCluster(async ({ a, b, pause }) => {
    const node = {
      installation: { version: '1', paths: {}, files: {} },
      unit: { wasEnabled: true, isDisabled: false },
    };
    const first = start(t, a, node);
    await pause(5_000);
    const { revision } = (await b.kv.get(setUpKey('web', 'n1')))!;
    await first.leave();
    const second = start(t, a, node);
    await pause(5_000);
    t.like(await b.kv.get(setUpKey('web', 'n1')), { revision });
    const files = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`/etc/web/${at}`, 'a']));
    node.installation = { version: '2', paths: {}, files };
    await pause(2_000);
    t.like(await readSetUps(b), [
      { unit: 'enabled', parts: ['unit'], installation: { version: '2', files: undefined } },
    ]);
    node.unit.isDisabled = true;
    await second.leave();
    t.like(await readSetUps(b), [{ unit: 'disabled' }]);
  }));

test('a script’s election leaves no key, changing names leave few, and foreign values are skipped', (t) =>
  inCluster(async ({ a, pause }) => {
    const run = async (node: Node): Promise<void> => {
      const report = start(t, a, node);
      await pause(1_000);
      await report.leave();
    };
    await a.kv.put(setUpKey('other', 'n1'), '[7]');
    await run({ isLasting: false });
    t.deepEqual(await readSetUps(a), []);
    for (let pod = 0; pod < 18; pod++) await run({ node: `pod-${pod}`, isLasting: pod === 0 });
    t.is((await readSetUps(a)).length, 16);
  }));
