// Which results `work wait --print` prints.

import test from 'ava';
import { TaggedCommits } from '#cli/recipes/result-origin.ts';
import { tagResult } from '#cli/recipes/result-tag.ts';
import { printResults } from '#cli/recipes/tagged-results.ts';
import type { Client, WorkHandler } from '#core/index.ts';
import type { Context } from '#host/parsing/command.ts';
import { createLogs, drain, failing, submit } from '../../client/recipes/queue/kit.ts';
import { inCluster } from '../../support/simulated.ts';

const QUEUE = { log: 'jobs', name: 'render' };

async function print(client: Client, results = 'out'): Promise<{ printed: string[]; missing: number[] }> {
  const printed: string[] = [];
  const context = {
    settings: { switch: () => false },
    output: { write: (data: Uint8Array) => printed.push(Buffer.from(data).toString()) },
  } as unknown as Context;
  const batch = await client.queues.wait('jobs', 'render');
  return { missing: await printResults(context, client, QUEUE, results, batch), printed };
}

async function recreate(client: Client, jobs: string[]): Promise<void> {
  await client.logs.delete('jobs');
  await client.logs.create('jobs');
  await submit(client, jobs);
}

/** As `bramble work --tag`. The job `plain` ends without a result. */
function tagging(client: Client, results = 'out'): WorkHandler {
  const commits = new TaggedCommits(client, { ...QUEUE, results });
  return (record, job) => record.text === 'plain' || commits.commit(record, record.data, job);
}

const SKIP_GAPS = { attempts: 1, onGap() {} };

test('printResults: a parked job of an earlier log hides no result of the recreated one', async (t) => {
  const handler: WorkHandler = (record, job) =>
    record.text === 'bad'
      ? failing(record, job)
      : job.commit([{ append: 'out', data: tagResult(QUEUE, record.offset, record.data) }]);
  await inCluster(async ({ a }) => {
    await createLogs(a, ['bad', 'old']);
    await drain(a, handler, { attempts: 1 });
    await recreate(a, ['new', 'bad']);
    await drain(a, handler, SKIP_GAPS);
    t.deepEqual(await print(a), { printed: ['new'], missing: [1] });
  });
});

test('printResults: a result from before the log was recreated is not that of a new job', async (t) => {
  await inCluster(async ({ a }) => {
    await createLogs(a, ['old 0', 'old 1']);
    const worker = tagging(a);
    await drain(a, worker);
    t.deepEqual(await print(a), { printed: ['old 0', 'old 1'], missing: [] });
    await recreate(a, ['plain', 'plain']);
    await drain(a, worker, SKIP_GAPS);
    t.deepEqual(await print(a), { printed: [], missing: [0, 1] });
    await a.queues.delete('jobs', 'render');
    await recreate(a, ['new 0', 'plain']);
    await drain(a, worker);
    await submit(a, ['new 2']);
    await drain(a, tagging(a));
    t.deepEqual(await print(a), { printed: ['new 0', 'new 2'], missing: [1] });
  });
});

test('printResults: a job that outlasts its log does not replace the result of a new job', async (t) => {
  await inCluster(async ({ a, b, until }) => {
    await createLogs(a, ['old 0', 'old 1']);
    const [slow, fast] = [tagging(a), tagging(b)];
    let hasNewResults = false;
    let other: Promise<unknown> | undefined;
    const late: WorkHandler = async (record, job) => {
      if (record.text === 'old 1') {
        await recreate(b, ['new 0', 'new 1']);
        const handler: WorkHandler = async (next, context) => {
          await fast(next, context);
          hasNewResults = next.offset === 1;
        };
        other = drain(b, handler, SKIP_GAPS);
        await until(() => hasNewResults);
      }
      await slow(record, job);
    };
    await drain(a, late, SKIP_GAPS);
    await other;
    t.deepEqual(await print(a), { printed: ['new 0', 'new 1'], missing: [] });
    t.is((await a.read('out', { last: 1 })).records[0]?.text, 'old 1');
  });
});

test('TaggedCommits: the key of a deleted log of results is deleted when another is created', async (t) => {
  await inCluster(async ({ a }) => {
    await createLogs(a, ['one']);
    await drain(a, tagging(a));
    await a.logs.delete('out');
    await a.logs.create('other');
    await submit(a, ['two']);
    await drain(a, tagging(a, 'other'));
    const { entries } = await a.kv.snapshot('_bramble/results/');
    t.deepEqual(
      entries.map(({ key }) => key),
      ['_bramble/results/jobs@render@other'],
    );
  });
});
