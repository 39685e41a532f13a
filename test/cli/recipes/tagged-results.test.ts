// Which results `work wait --print` prints.

import test from 'ava';
import { printResults, tagResult } from '#cli/recipes/tagged-results.ts';
import type { WorkHandler } from '#core/index.ts';
import type { Context } from '#host/parsing/command.ts';
import { createLogs, drain, failing, submit } from '../../client/recipes/queue/kit.ts';
import { inCluster } from '../../support/simulated.ts';

test('printResults: a parked job of an earlier log hides no result of the recreated one', async (t) => {
  const queue = { log: 'jobs', name: 'render' };
  const handler: WorkHandler = (record, job) =>
    record.text === 'bad'
      ? failing(record, job)
      : job.commit([{ append: 'out', data: tagResult(queue, record.offset, record.data) }]);
  const printed: string[] = [];
  const context = {
    settings: { switch: () => false },
    output: { write: (data: Uint8Array) => printed.push(Buffer.from(data).toString()) },
  } as unknown as Context;
  await inCluster(async ({ a }) => {
    await createLogs(a, ['bad', 'old']);
    await drain(a, handler, { attempts: 1 });
    await a.logs.delete('jobs');
    await a.logs.create('jobs');
    await submit(a, ['new', 'bad']);
    await drain(a, handler, { attempts: 1, onGap() {} });
    const missing = await printResults(context, a, queue, 'out', await a.queues.wait('jobs', 'render'));
    t.deepEqual({ printed, missing }, { printed: ['new'], missing: [1] });
  });
});
