import test from 'ava';
import { TokenAges } from '../../../agent/collectors/token-ages.ts';

test('TokenAges: a grant is as old as the first observation of its token, or older after a gap', (t) => {
  const ages = new TokenAges();
  t.is(ages.of(1, 0), null);
  ages.observe(5, 0);
  ages.observe(7, 1_000);
  ages.observe(9, 20_000);
  t.deepEqual(ages.of(3, 21_000), { ms: 21_000, isLowerBound: true });
  t.deepEqual(ages.of(6, 21_000), { ms: 20_000, isLowerBound: false });
  t.deepEqual(ages.of(8, 21_000), { ms: 1_000, isLowerBound: true });
  t.deepEqual(ages.of(10, 21_000), { ms: 0, isLowerBound: false });
});

test('TokenAges: ages stay within 5 % after a day of grants', (t) => {
  const ages = new TokenAges();
  for (let second = 0; second <= 86_400; second++) ages.observe(second, second * 1_000);
  for (const token of [5_000, 40_000, 86_000, 86_399]) {
    const ratio = (ages.of(token, 86_400_000)?.ms ?? 0) / ((86_400 - token) * 1_000);
    t.true(ratio > 0.95 && ratio <= 1, `${token}: ${ratio}`);
  }
});
