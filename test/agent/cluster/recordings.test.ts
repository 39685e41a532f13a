// An agent collects the other agents' recordings and tolerates bad responses. Concurrent readers share one response.

import test from 'ava';
import { nodeClock } from '#core/node/clock.ts';
import type { NodeReport, Recording } from '../../../agent/api.ts';
import { Recordings } from '../../../agent/cluster/recordings.ts';
import { recordedElection } from '../../support/recorded-election.ts';
import { serve } from '../serve.ts';

test('Recordings: skips bad responses, converts clocks, and queries each agent once for many readers', async (t) => {
  const [own, other, , , last] = recordedElection().servers;
  const answers: Record<string, unknown> = {
    n2: { servers: [other] },
    n4: { servers: [{ ...other, node: 'n4', series: [{ notes: 'none' }] }] },
    n6: { servers: [last] },
  };
  const asked: string[] = [];
  const agents = await serve(t, ({ url = '' }, response) => {
    asked.push(url);
    const answer = answers[url.split('/')[1]!];
    response.writeHead(answer === undefined ? 404 : 200).end(JSON.stringify(answer ?? {}));
  });
  const base = `http://${agents}`;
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
