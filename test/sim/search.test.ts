import test from 'ava';
import type { Measure, Sampler } from '#sim/grid/comparison.ts';
import { type Cost, listedCause } from '#sim/search/costs.ts';
import { search } from '#sim/search/search.ts';
import { describeSituation, drawSituation, type Situation } from '#sim/search/situations.ts';

const OUTAGE: Situation = {
  type: 'batch',
  jobs: { count: 150, ms: 2_000, slow: 0, bad: 0 },
  workers: { count: 3, concurrency: 1, attempts: 3, retryDelayMs: 1_000 },
  incidents: [{ type: 'outage', atMs: 3_000, forMs: 20_000 }],
  changes: [],
};
const SLOWER_LINK: Situation = {
  type: 'calls',
  load: { type: 'steady', call: 'read', clients: 1, perSecond: 20, timeoutMs: 10_000 },
  changes: [{ type: 'delay', of: 'clients', roundTripMs: 300, shape: 'wave', atMs: 1_000 }],
};

test('search: a number always draws the same situation, and hardly any other number does', (t) => {
  const draw = () => Array.from({ length: 300 }, (_, number) => describeSituation(drawSituation(number)));
  t.deepEqual(draw(), draw());
  t.true(new Set(draw()).size > 295);
});

test('search: a difference is reported only if further seeds confirm it', async (t) => {
  const count = async (worseSeeds: number): Promise<number> => {
    const sample: Sampler = async (version, length) =>
      Array.from({ length }, (_, at) => ({ lostLocks: version === 'today' && at < worseSeeds ? 1 : 0 }));
    return (await search(SLOWER_LINK, sample, { version: 'today', release: 'previous' })).length;
  };
  t.deepEqual([await count(0), await count(1), await count(3), await count(10)], [0, 0, 0, 1]);
});

test('search: a known cost covers only its situations and measures, and ends at its limit', (t) => {
  const cost: Cost = {
    cause: '',
    appliesTo: ({ type }) => type === 'calls',
    limits: { loadWaitMs: (releasedMs) => 2 * releasedMs },
  };
  const isListed = (situation: Situation, measure: Measure, mean: number) =>
    listedCause(situation, { measure, mean, release: '', releaseMean: 400 }, [cost]) !== undefined;
  t.true(isListed(SLOWER_LINK, 'loadWaitMs', 800));
  t.false(isListed(SLOWER_LINK, 'loadWaitMs', 801));
  t.false(isListed(SLOWER_LINK, 'writeWaitMs', 800));
  t.false(isListed(OUTAGE, 'loadWaitMs', 800));
});
