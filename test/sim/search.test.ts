import test from 'ava';
import { releasesBefore } from '#sim/cli/findings.ts';
import { TODAY } from '#sim/cli/grid-results.ts';
import type { Measure, Sampler } from '#sim/grid/comparison.ts';
import { listedCause, releasesBetterIn } from '#sim/search/costs.ts';
import { search } from '#sim/search/search.ts';
import { describeSituation, drawSituation, type Situation } from '#sim/search/situations.ts';

const OUTAGE: Situation = {
  type: 'batch',
  jobs: { count: 150, ms: 2_000, slow: 0, bad: 0 },
  workers: { count: 3, concurrency: 1, attempts: 3, retryDelayMs: 1_000 },
  incidents: [{ type: 'outage', atMs: 3_000, forMs: 20_000 }],
  changes: [],
};
const BROKEN_WORKER: Situation = { ...OUTAGE, incidents: [{ type: 'broken-worker', atMs: 5_000 }] };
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
    return (await search(SLOWER_LINK, sample, { version: 'today', releases: ['0.13.0'] })).length;
  };
  t.deepEqual([await count(0), await count(1), await count(3), await count(10)], [0, 0, 0, 1]);
});

test('search: a known cost covers only its situations, releases and measures, and ends at its limit', (t) => {
  const isListed = (
    situation: Situation,
    measure: Measure,
    mean: number,
    releaseMean: number,
    release = '0.12.0',
  ) => listedCause(situation, { measure, mean, release, releaseMean }) !== undefined;
  t.true(isListed(OUTAGE, 'parkedGoodJobs', 37, 21));
  t.false(isListed(OUTAGE, 'parkedGoodJobs', 37, 21, '0.13.0'));
  t.false(isListed(OUTAGE, 'parkedGoodJobs', 144, 21));
  t.false(isListed(BROKEN_WORKER, 'parkedGoodJobs', 12, 0));
  t.true(isListed(SLOWER_LINK, 'loadWaitMs', 600, 400));
  t.false(isListed(SLOWER_LINK, 'loadWaitMs', 3_700, 500));
  t.false(isListed(SLOWER_LINK, 'lostLocks', 1, 0));
});

test('search: only a situation with a known cost is also compared with the release that the cost names', (t) => {
  const releasesOf = (situation: Situation) => releasesBefore(TODAY, releasesBetterIn(situation));
  t.deepEqual(releasesOf({ ...SLOWER_LINK, changes: [] }), releasesBefore(TODAY));
  t.deepEqual(releasesOf(SLOWER_LINK), ['0.12.0', ...releasesBefore(TODAY)]);
  t.true(releasesOf(OUTAGE).includes('0.12.0'));
});
