// An agent collects the other agents' recordings and tolerates bad responses. Concurrent readers share one response.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import { nodeClock } from '#cli/index.ts';
import type { NodeReport, Recording } from '../../../agent/api.ts';
import { Recordings } from '../../../agent/cluster/recordings.ts';
import { recordedElection } from '../../support/recorded-election.ts';

test('Recordings: skips older agents and bad responses, converts clocks, and queries each agent once for many readers', async (t) => {
  const [own, other, , , last] = recordedElection().servers;
  const answers: Record<string, unknown> = {
    n2: { servers: [other] },
    n4: { servers: [{ ...other, node: 'n4', series: [{ notes: 'none' }] }] },
    n6: { servers: [last] },
  };
  const asked: string[] = [];
  const agents = createServer(({ url = '' }, response) => {
    asked.push(url);
    const answer = answers[url.split('/')[1]!];
    response.writeHead(answer === undefined ? 404 : 200).end(JSON.stringify(answer ?? {}));
  }).listen(0, '127.0.0.1');
  t.teardown(() => void agents.close().closeAllConnections());
  await once(agents, 'listening');
  const base = `http://127.0.0.1:${(agents.address() as AddressInfo).port}`;
  const heard = ['n2', 'n3', 'n4', 'n6'].map((id) => ({
    report: { node: { id, agent: `${base}/${id}` } } as NodeReport,
    msAgo: 0,
  }));
  const recordings = new Recordings({ clock: nodeClock, local: async () => own!, others: () => heard });
  const beforeMs = nodeClock.now();
  const all = await Promise.all(Array.from({ length: 50 }, () => recordings.json({ here: false })));
  t.is(new Set(all).size, 1);
  t.is(asked.length, heard.length);
  const { servers } = JSON.parse(Buffer.from(all[0]!).toString()) as Recording;
  t.deepEqual(
    servers.map(({ node }) => node),
    ['n1', 'n2'],
  );
  t.true(servers[1]!.clockMs >= beforeMs && servers[1]!.clockMs <= nodeClock.now());
  t.deepEqual(servers[1]!.series, other!.series);
});
