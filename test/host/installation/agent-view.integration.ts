import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import { readAgentView } from '#host/installation/agent-view.ts';
import { WAIT_TIMEOUT_MS } from '../../support/processes.ts';

test('the limit on the handshake spares an agent that responds slowly, by address and by name', async (t) => {
  const handshakeMs = 100;
  const agent = createServer((_, response) =>
    setTimeout(() => response.end('{"nodes":[]}'), 2 * handshakeMs),
  );
  t.teardown(() => void agent.close());
  await once(agent.listen(0, '127.0.0.1'), 'listening');
  for (const host of ['127.0.0.1', 'localhost']) {
    const address = `${host}:${(agent.address() as AddressInfo).port}`;
    t.like(await readAgentView(address, WAIT_TIMEOUT_MS, undefined, undefined, handshakeMs), { nodes: [] });
  }
});
