// How chaos uses the agents, tested against one fake HTTP server.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import { AgentsClient } from '../../../agent/faults/agents-client.ts';
import { Agents } from '../../../lab/chaos/agents.ts';

test('Agents.waitUntilEnded: waits for a fault on another node, even if it knows only one agent', async (t) => {
  const fault = { id: 'n2-1', node: 'n2' };
  // The other nodes' faults that the agent reports, one list for each request.
  const heard = [[fault], [fault], []];
  const server = createServer(({ url }, response) => {
    const isOwn = url === '/api/faults?here=1';
    const answer = url === '/api/node' ? { node: { id: 'n1' } } : { faults: isOwn ? [] : heard.shift() };
    response.end(JSON.stringify(answer));
  }).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const agents = new Agents(new AgentsClient([`127.0.0.1:${port}`], null));
  await agents.waitUntilEnded(fault, new AbortController().signal);
  t.deepEqual(heard, []);
});
