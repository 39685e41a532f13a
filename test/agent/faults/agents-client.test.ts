// If an agent rejects the host name in a request, the caller retries with the IP address.

import test, { type ExecutionContext } from 'ava';
import { OtherAgents } from '../../../agent/collectors/other-agents.ts';
import { AgentsClient } from '../../../agent/faults/agents-client.ts';
import { eventually } from '../../support/processes.ts';
import { serve } from '../serve.ts';

/** Starts a fake agent that accepts only its IP address as host. Resolves to its host name and port. */
async function agent(t: ExecutionContext, asked: string[] = []): Promise<string> {
  const server = await serve(t, (request, response) => {
    const host = request.headers.host ?? '';
    asked.push(host.replace(/:\d+$/, ''));
    response.writeHead(host.startsWith('localhost') ? 421 : 200);
    response.end(JSON.stringify({ node: { id: 'n2' } }));
  });
  return server.replace('127.0.0.1', 'localhost');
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

test('AgentsClient: waits for a slow agent unless another agent misses it too', async (t) => {
  const findsSlowAgent = async (seen: object, delayMs: number): Promise<boolean> => {
    const viewed = Promise.withResolvers<void>();
    const quick = await serve(t, ({ url }, response) => {
      response.end(JSON.stringify({ node: { id: 'n1' }, nodes: [{ id: 'n2', ...seen }] }));
      if (url === '/api/status') viewed.resolve();
    });
    const slow = await serve(t, async (_, response) => {
      await viewed.promise;
      setTimeout(() => response.end('{"node":{"id":"n2"}}'), delayMs).unref();
    });
    return (await new AgentsClient([slow, quick], null).find()).absent.length === 0;
  };
  const found = await Promise.all([
    findsSlowAgent({ agent: null }, 100),
    findsSlowAgent({ agent: 'http://n2', health: 'ok' }, 100),
    findsSlowAgent({ agent: 'http://n2', health: 'agent not responding' }, 3_000),
  ]);
  t.deepEqual(found, [true, true, false]);
});
