import test from 'ava';
import { REASONS } from '#core/base/codes.ts';
import { toClientResult } from '#core/server/service/writes/operations.ts';
import { done, refusal } from '../../state-machine/kit.ts';

test('toClientResult: a client without a request table gets a reason that older releases know', (t) => {
  const { reason, code } = toClientResult(refusal(4, 'values-full'), undefined);
  t.is(code, 4);
  t.true(REASONS.indexOf(reason) <= REASONS.indexOf('version-too-low'), reason);
  t.is(toClientResult(refusal(4, 'values-full'), 0).reason, 'values-full');
  t.deepEqual(toClientResult(done(17), undefined), done(17));
});
