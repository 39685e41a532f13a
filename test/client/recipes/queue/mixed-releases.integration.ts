// A worker of the previous release shares a queue with today's.

import test from 'ava';
import type { Client, WorkHandler } from '#core/index.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { Life } from '#sim/world/events.ts';
import { inCluster } from '../../../support/simulated.ts';
import { copy, counts, createLogs, drain, failing, numbers, parked, results, startWorker } from './kit.ts';

test('a worker of the previous release joins a throttled queue, and shares its quick, flaky and bad jobs', async (t) => {
  const { library } = await loadRelease(PREVIOUS_RELEASE);
  await inCluster(async ({ cluster, a, pause }) => {
    await createLogs(a, numbers(201));
    await pause(900).then(startWorker(a, failing));
    const earlier = new library.Client(
      cluster.ports(new Life('earlier'), { library, address: '10.2.0.1:10000' }),
    );
    const committers = new Set<Client>();
    const handlerOf =
      (client: Client): WorkHandler =>
      async (record, context) => {
        const fails = record.offset === 200 || (record.offset % 17 === 0 && context.attempt === 1);
        await (fails ? failing : copy)(record, context);
        committers.add(client);
      };
    await Promise.all([a, earlier].map((client) => drain(client, handlerOf(client), { concurrency: 2 })));
    t.deepEqual([await results(a), await counts(earlier), committers.size], [numbers(200), '0 0 1 ok', 2]);
    t.like(await parked(a), [{ offset: 200, attempts: 3 }]);
  });
});
