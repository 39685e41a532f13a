// The facts that the playbooks get from the program.

import test from 'ava';
import { parseDeclaration } from '#cli/commands/playbooks.ts';
import { parseDescription } from '#service-manager/units/description.ts';
import { isDeclaredDropIn, needsOf } from '#service-manager/units/unit-facts.ts';

const service = (flags: string) =>
  parseDescription({ template: 'failover', name: 'a' }, '', [`ExecStart=bramble elect a ${flags}`]);

test('needsOf: lists bramble’s flags, but not those of the command', (t) => {
  t.deepEqual(needsOf(service('--unit a --folder /a')), ['--unit', '--folder']);
  t.deepEqual(needsOf(service('-- app --folder /a')), []);
});

test('isDeclaredDropIn: a drop-in with a hand-made folder outlasts its entry', (t) => {
  t.true(isDeclaredDropIn(service(''), ['stop_signal']));
  t.false(isDeclaredDropIn(service(''), ['environment']));
  t.false(isDeclaredDropIn(service('--folder /a'), ['stop_signal']));
  t.true(isDeclaredDropIn(service('--folder /a'), ['folder']));
});

test('parseDeclaration: keeps every digit of a long integer', (t) => {
  const { work } = parseDeclaration('{"work":[{"id":-1234567890123456789,"port":80,"rate":1.5}]}');
  t.deepEqual(work, [{ id: '-1234567890123456789', port: 80, rate: 1.5 }]);
});
