// If an agent rejects the host name in a request, the caller retries with the IP address.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { OtherAgents } from '../../../agent/collectors/other-agents.ts';
import { AgentsClient } from '../../../agent/faults/agents-client.ts';
import { eventually } from '../../support/processes.ts';

/** Starts a fake agent that accepts only its IP address as host. Resolves to its host name and port. */
async function agent(t: ExecutionContext, asked: string[] = []): Promise<string> {
  const server = createServer((request, response) => {
    const host = request.headers.host ?? '';
    asked.push(host.replace(/:\d+$/, ''));
    response.writeHead(host.startsWith('localhost') ? 421 : 200);
    response.end(JSON.stringify({ node: { id: 'n2' } }));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    server.closeAllConnections();
    server.close();
  });
  return `localhost:${(server.address() as AddressInfo).port}`;
}

test('AgentsClient: finds an agent that does not know its name', async (t) => {
  const address = await agent(t);
  const url = `http://${address.replace('localhost', '127.0.0.1')}`;
  t.deepEqual(await new AgentsClient([address], null).find(), {
    responsive: [{ url, node: 'n2' }],
    absent: [],
  });
});

test('OtherAgents: keeps using the IP address of an agent that does not know its name', async (t) => {
  const asked: string[] = [];
  const others = new OtherAgents('n1', [await agent(t, asked)]);
  // On a busy machine, a request may time out.
  await eventually(async () => {
    await others.poll(false);
    return asked.at(-1) === '127.0.0.1';
  }, 'the agent is polled by IP address');
  await others.poll(false);
  t.is(asked.at(-1), '127.0.0.1');
});
