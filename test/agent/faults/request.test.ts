// Which bodies POST /api/faults accepts, and which errors the others get.

import test from 'ava';
import { conflict, stoppedConflict } from '../../../agent/faults/plan/combine.ts';
import { type Fault, readFault } from '../../../agent/faults/plan/request.ts';

test('readFault: omitted fields get their defaults', (t) => {
  t.deepEqual(readFault({ kind: 'partition' }, 'n1'), {
    kind: 'partition',
    node: 'n1',
    peer: null,
    direction: 'both',
    ttlSeconds: 60,
  });
  const delay = {
    kind: 'delay',
    node: 'n2',
    peer: 'n3',
    direction: 'out',
    ttlSeconds: 20,
    delayMs: 40,
    jitterMs: 10,
  };
  t.deepEqual(readFault(delay, 'n1'), delay);
});

const wrong: readonly (readonly [string, unknown, RegExp])[] = [
  ['a body that is not an object', [], /must be a JSON object/],
  ['a missing kind', {}, /"kind" is missing; it must be one of delay, /],
  ['an unknown kind', { kind: 'toString' }, /"kind" is "toString"/],
  ['an unknown field', { kind: 'loss', percentage: 3 }, /There is no field "percentage"/],
  ['a parameter that is missing', { kind: 'delay' }, /A delay needs "delayMs"/],
  ['a parameter of another kind', { kind: 'partition', percent: 3 }, /A partition takes no "percent"/],
  ['a percentage above 100', { kind: 'loss', percent: 101 }, /"percent" is 101; it must be 0.01 to 100/],
  ['text in place of a number', { kind: 'loss', percent: '20' }, /"percent" is "20"/],
  ['more jitter than delay', { kind: 'delay', delayMs: 5, jitterMs: 6 }, /larger than "delayMs"/],
  ['a ttl of 0', { kind: 'partition', ttlSeconds: 0 }, /"ttlSeconds" is 0; it must be 1 to 3600/],
  ['a ttl above an hour', { kind: 'pause', ttlSeconds: 3_601 }, /it must be 1 to 3600/],
  ['a link from a node to itself', { kind: 'partition', peer: 'n1' }, /a link has two ends/],
  ['a direction for a disk fault', { kind: 'full-disk', direction: 'out' }, /affects the whole node/],
  ['clients for a partition', { kind: 'partition', clients: true }, /kinds do: delay, loss, duplicate$/],
  ['clients and a peer', { kind: 'loss', percent: 3, clients: true, peer: 'n2' }, /omit "peer"/],
  [
    'datagrams from clients',
    { kind: 'loss', percent: 3, clients: true, direction: 'in' },
    /omit "direction"/,
  ],
  [
    'a number of clients',
    { kind: 'loss', percent: 3, clients: 3 },
    /"clients" is 3; it must be true or false/,
  ],
  ['an invalid node id', { kind: 'partition', node: '../n2' }, /which is not a node id/],
];

for (const [what, body, message] of wrong) {
  test(`readFault: explains what is wrong with ${what}`, (t) => {
    t.regex(String(readFault(body, 'n1')), message);
  });
}

test('conflict: refuses a second fault of one kind on a link, and any fault on a paused or killed server', (t) => {
  const fault = (body: object): Fault => readFault(body, 'n1') as Fault;
  const standing = (body: object) =>
    [{ ...fault(body), id: 'n1-aaaaa', hand: 'tc', expiresInMs: 1_000, packets: null }] as const;
  const out = { kind: 'delay', delayMs: 5, peer: 'n2', direction: 'out' };
  t.regex(
    conflict(fault(out), standing({ ...out, direction: 'both' })) ?? '',
    /the same link already has one \(n1-aaaaa\)/,
  );
  t.regex(conflict(fault(out), standing({ ...out, peer: null })) ?? '', /the same link already has one/);
  t.is(conflict(fault(out), standing({ ...out, peer: 'n3' })), null);
  t.is(conflict(fault(out), standing({ ...out, direction: 'in' })), null);
  t.is(conflict(fault(out), standing({ ...out, node: 'n9' })), null);
  t.is(conflict(fault({ kind: 'loss', percent: 3 }), standing(out)), null);
  t.regex(stoppedConflict(fault(out), standing({ kind: 'pause' })) ?? '', /stopped by pause \(n1-aaaaa\)/);
  t.regex(
    conflict(fault({ kind: 'pause' }), standing({ kind: 'kill' })) ?? '',
    /stopped by kill \(n1-aaaaa\)/,
  );
});
