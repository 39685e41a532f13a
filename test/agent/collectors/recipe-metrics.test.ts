import test from 'ava';
import { RecipeCollector, type RecipeMetrics } from '../../../agent/collectors/recipe-metrics.ts';

const NO_FACTS = {} as RecipeMetrics['services'];
const METRICS: RecipeMetrics = {
  consumers: [],
  jobs: [],
  folders: [],
  queues: [],
  services: NO_FACTS,
  omitted: { consumers: 0, jobs: 0, queues: 0 },
};

test('RecipeCollector: keeps the series through a short outage, and drops them in a long one', async (t) => {
  let nowMs = 0;
  const collector = new RecipeCollector({ now: () => nowMs }, async () => (nowMs === 0 ? METRICS : null));
  t.is(await collector.collect(), METRICS);
  nowMs = 30_000;
  t.is(await collector.collect(), METRICS);
  nowMs = 300_000;
  t.is(await collector.collect(), null);
});

test('RecipeCollector: a slow gateway blocks no scrape, and gets one request at a time', async (t) => {
  const response = Promise.withResolvers<RecipeMetrics>();
  let requests = 0;
  const collector = new RecipeCollector({ now: () => 0 }, () => {
    requests++;
    return response.promise;
  });
  t.deepEqual(await Promise.all([collector.collect(), collector.collect()]), [null, null]);
  t.is(requests, 1);
  response.resolve(METRICS);
  t.is(await collector.collect(), METRICS);
});
