// What the body of POST /api/faults may be, and what it is told when it is something else.

import test from 'ava';
import { conflict } from '../../../agent/faults/plan/combine.ts';
import { type Fault, readFault } from '../../../agent/faults/plan/request.ts';

test('readFault: what is left out takes its default', (t) => {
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
  ['no object', [], /must be a JSON object/],
  ['no kind', {}, /"kind" is missing; it must be one of delay, /],
  ['an unknown kind', { kind: 'toString' }, /"kind" is "toString"/],
  ['an unknown field', { kind: 'loss', percentage: 3 }, /There is no field "percentage"/],
  ['a parameter that is missing', { kind: 'delay' }, /A delay needs "delayMs"/],
  ['a parameter of another kind', { kind: 'partition', percent: 3 }, /A partition takes no "percent"/],
  ['a share above all', { kind: 'loss', percent: 101 }, /"percent" is 101; it must be 0.01 to 100/],
  ['text for a number', { kind: 'loss', percent: '20' }, /"percent" is "20"/],
  ['more jitter than delay', { kind: 'delay', delayMs: 5, jitterMs: 6 }, /larger than "delayMs"/],
  ['no time', { kind: 'partition', ttlSeconds: 0 }, /"ttlSeconds" is 0; it must be 1 to 3600/],
  ['more than an hour', { kind: 'pause', ttlSeconds: 3_601 }, /it must be 1 to 3600/],
  ['a link with one end', { kind: 'partition', peer: 'n1' }, /a link has two ends/],
  ['a direction of a disk', { kind: 'full-disk', direction: 'out' }, /acts on a node as a whole/],
  ['a node that is none', { kind: 'partition', node: '../n2' }, /which is no id/],
];

for (const [what, body, message] of wrong) {
  test(`readFault: ${what} is told`, (t) => {
    t.regex(String(readFault(body, 'n1')), message);
  });
}

test('conflict: two of a kind on one way, and anything beside a stopped server', (t) => {
  const fault = (body: object): Fault => readFault(body, 'n1') as Fault;
  const standing = (body: object) =>
    [{ ...fault(body), id: 'n1-aaaaa', hand: 'tc', expiresInMs: 1_000, packets: null }] as const;
  const out = { kind: 'delay', delayMs: 5, peer: 'n2', direction: 'out' };
  t.regex(
    conflict(fault(out), standing({ ...out, direction: 'both' })) ?? '',
    /there is one already \(n1-aaaaa\)/,
  );
  t.regex(conflict(fault(out), standing({ ...out, peer: null })) ?? '', /there is one already/);
  t.is(conflict(fault(out), standing({ ...out, peer: 'n3' })), null);
  t.is(conflict(fault(out), standing({ ...out, direction: 'in' })), null);
  t.is(conflict(fault(out), standing({ ...out, node: 'n9' })), null);
  t.is(conflict(fault({ kind: 'loss', percent: 3 }), standing(out)), null);
  t.regex(conflict(fault(out), standing({ kind: 'pause' })) ?? '', /under pause \(n1-aaaaa\)/);
  t.regex(conflict(fault(out), standing({ kind: 'kill' })) ?? '', /under kill \(n1-aaaaa\)/);
});
