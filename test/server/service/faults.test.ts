// Faults that a server injects into itself. It refuses them unless they are allowed, and ends each one on time.

import test from 'ava';
import type { ServerFault } from '#core/base/faults.ts';
import { CLIENTS, FAULTS_MAX } from '#core/base/faults.ts';
import { type FaultInjectors, Faults } from '#core/server/service/admin/faults.ts';
import type { DiskCondition } from '#core/storage/fs/faulty-disk.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const member = (node: string) => ({ node, storageId: node, address: `${node}:1`, voter: true });
const delay: ServerFault = {
  kind: 'delay',
  peer: 'n2',
  direction: 'out',
  delayMs: 40,
  jitterMs: 0,
  percent: 0,
  kilobitsPerSecond: 0,
};

function bench(allowed = true, clock = new ManualClock()) {
  const state = { rules: [] as readonly { fault: ServerFault }[], disk: null as DiskCondition | null };
  const injectors = {
    shaper: { shape: (rules: readonly { fault: ServerFault }[]) => void (state.rules = rules) },
    disk: { set: (condition: DiskCondition) => void (state.disk = condition), hits: () => 3 },
  } as unknown as FaultInjectors;
  const logged: string[] = [];
  const logger = { log: (_level: string, message: string) => void logged.push(message) };
  const faults = new Faults({
    injectors: allowed ? injectors : null,
    clock,
    logger,
    self: 'n1',
    peers: { sourceOf: () => undefined },
    configuration: () => ({
      version: 1,
      clusterId: '',
      clusterName: '',
      members: [member('n1'), member('n2')],
    }),
  });
  const add = (id: string, fault: Partial<ServerFault> = {}, ttlMs = 1_000) =>
    faults.serve({ type: 'fault-add', id, ttlMs, fault: { ...delay, ...fault } });
  return { clock, state, faults, add, logged };
}

test('Faults: a server without --allow-fault-injection refuses faults, and lists none', (t) => {
  const { add, faults } = bench(false);
  t.is(add('a'), 'faults-not-allowed');
  t.is(faults.serve({ type: 'fault-clear', id: '' }), 'faults-not-allowed');
  t.deepEqual(faults.serve({ type: 'fault-list' }), []);
});

test('Faults: each fault expires at its own deadline, and leaves no timer behind', (t) => {
  const { add, clock, state, faults } = bench();
  add('a');
  add('b', { kind: 'slow-disk', delayMs: 200 }, 5_000);
  t.deepEqual([state.rules.length, state.disk], [1, { delayMs: 200, full: false }]);
  clock.advance(999);
  t.is(faults.list().length, 2);
  clock.advance(1);
  t.deepEqual([state.rules.length, state.disk?.delayMs], [0, 200]);
  clock.advance(4_000);
  t.deepEqual([faults.list().length, state.disk?.delayMs, clock.timers], [0, 0, 0]);
});

test('Faults: adding the same fault again extends it, and does not apply it twice', (t) => {
  const { add, clock, state, logged } = bench();
  add('a');
  clock.advance(600);
  add('a');
  t.deepEqual(logged, ['fault injected']);
  clock.advance(600);
  t.is(state.rules.length, 1);
  clock.advance(400);
  t.is(state.rules.length, 0);
});

test('Faults: the server refuses an invalid fault with a reason that names the problem', (t) => {
  const { add } = bench();
  t.is(add('UPPER'), 'bad-name');
  t.is(add('a', {}, 0), 'bad-ttl');
  t.is(add('a', {}, 3_600_001), 'bad-ttl');
  t.is(add('a', { delayMs: 0 }), 'bad-value');
  t.is(add('a', { kind: 'loss', percent: Number.NaN }), 'bad-value');
  t.is(add('a', { peer: 'n7' }), 'no-such-member');
  t.is(add('a', { peer: 'n1' }), 'no-such-member');
  t.is(add('a', { peer: CLIENTS, direction: 'both' }), 'bad-value');
  t.is(add('a', { peer: CLIENTS, kind: 'partition' }), 'bad-value');
  for (let count = 0; count < FAULTS_MAX; count++) t.true(Array.isArray(add(`f${count}`)));
  t.is(add('more'), 'too-many-faults');
});

test('Faults: a fault expires even while the server is paused', (t) => {
  const clock = new ManualClock();
  const { add, faults } = bench(true, clock);
  add('a', {}, 5_000);
  clock.stop(60_000);
  t.deepEqual(faults.serve({ type: 'fault-list' }), []);
});
