import test from 'ava';
import { Starvation } from '../../../agent/collectors/starvation.ts';

/** Ten polls without a response, of a thread that gets `share` of a core. */
function after(state: string, share: number): Starvation {
  const starvation = new Starvation();
  for (let second = 1; second <= 10; second++)
    starvation.observe({ state, cpuSeconds: 50 + share * second }, 1_000 * second);
  return starvation;
}

test('Starvation: a server that runs a little is starved, unlike one that is stopped, loops or sleeps', (t) => {
  const isStarved = (state: string, share: number): boolean => after(state, share).isStarved(10_000);
  t.deepEqual([isStarved('R', 0.01), isStarved('T', 0.01)], [true, true]);
  t.deepEqual([isStarved('T', 0), isStarved('R', 1), isStarved('S', 0.01)], [false, false, false]);
});

test('Starvation: ends when the server dies or recovers', (t) => {
  const [dead, recovered] = [after('R', 0.01), after('R', 0.01)];
  dead.observe(null, 11_000);
  recovered.end();
  t.deepEqual([dead.isStarved(11_000), recovered.isStarved(11_000)], [false, false]);
  t.false(after('R', 0.01).isStarved(60_000));
});
