// `bramble lab --queue`, as a class uses it.

import test from 'ava';
import { connect } from '#core/index.ts';
import type { LabDescription } from '../../lab/local/cluster.ts';
import { eventually, startBramble, temporaryFolder } from '../support/processes.ts';

test('lab --queue: the job of a node that is cut off moves, and the metrics show the queue', async (t) => {
  const lab = startBramble(t, ['lab', '--json', '--queue', '--no-workload'], { folder: temporaryFolder(t) });
  const description: LabDescription = JSON.parse(await lab.line(/^\{"servers"/));
  const { servers, keyFile } = description;
  const { origin, hash } = new URL(description.console);
  await using client = await connect({ servers: servers.map(({ address }) => address), keyFile });
  const workers = async () => (await client.queues.list())[0]?.workers ?? [];
  await eventually(
    async () => (await workers()).filter(({ jobs }) => jobs.length > 0).length === 3,
    'all work',
  );

  const response = await fetch(`${origin}/api/faults`, {
    method: 'POST',
    headers: { authorization: `Bearer ${hash.replace('#token=', '')}` },
    body: JSON.stringify({ kind: 'partition', node: 'n3', ttlSeconds: 600 }),
  });
  t.true(response.ok);
  const { offset } = JSON.parse(await lab.line(/"job-lost".*"node":"n3"/));
  t.like(JSON.parse(await lab.line(new RegExp(`"job-moved".*"offset":${offset},`))), { from: 'n3' });
  t.deepEqual((await workers()).map(({ name }) => name).sort(), ['n1', 'n2']);
  const metrics = async (): Promise<string> => (await fetch(`${origin}/metrics`)).text();
  await eventually(
    async () => /^bramble_queue_workers\{.*queue="render"\} 2$/m.test(await metrics()),
    'two workers',
  );

  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});
