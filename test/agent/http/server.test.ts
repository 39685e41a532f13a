import { connect } from 'node:net';
import test from 'ava';
import { AgentServer, json } from '../../../agent/http/server.ts';

test('AgentServer: closes an unused connection without an error, which a browser would mistake for a response', async (t) => {
  const server = new AgentServer(async () => json(200, {}), { log: () => {} }, { requestMsMax: 1 });
  t.teardown(() => server.close());
  const { address, port } = await server.listen('127.0.0.1', 0);
  const socket = connect(port, address);
  let output = '';
  socket.on('data', (data) => {
    output += data;
  });
  await new Promise((resolve) => socket.on('close', resolve));
  t.is(output, '');
});

test('AgentServer: closes a connection that does not read its response', async (t) => {
  // The body is larger than the system's socket buffers.
  const body = Buffer.alloc(50_000_000);
  const server = new AgentServer(
    async () => ({ status: 200, body }),
    { log: () => {} },
    { responseMsMax: 100 },
  );
  t.teardown(() => server.close());
  const { address, port } = await server.listen('127.0.0.1', 0);
  const socket = connect(port, address).pause();
  const closed = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
  socket.write('GET / HTTP/1.1\r\nhost: x\r\n\r\n');
  // A client that does not read notices a closed connection only when it writes.
  const sending = setInterval(() => socket.write(' '), 20);
  await closed;
  clearInterval(sending);
  t.pass();
});
