// Servers that the client knows by host name, and whose addresses change.

import test from 'ava';
import { A, B, oneServer, pass, settled } from '../support/fake-servers.ts';

test('Client: looks the name up again to find a server that has moved', async (t) => {
  let now = A;
  let lookedUp = 0;
  const lookUp = async (): Promise<readonly string[]> => {
    lookedUp += 1;
    if (lookedUp === 2) throw new Error('the resolver is down');
    return [now];
  };
  const { clock, servers, client } = oneServer({}, { lookUp });
  await settled(clock, client.kv.put('key', '1'));
  await pass(clock, 5_000, 10);
  t.is(lookedUp, 0, 'no lookup while the server responds');
  const handler = servers.handlers.get(A);
  servers.handlers.delete(A);
  const putting = client.kv.put('key', '2');
  await pass(clock, 5_000, 10);
  t.true(lookedUp > 2 && lookedUp <= 6, `${lookedUp} times in five seconds`);
  now = B;
  if (handler !== undefined) servers.handlers.set(B, handler);
  await settled(clock, putting);
  t.is(servers.sent.at(-1)?.to, B);
  t.deepEqual(
    (await settled(clock, client.ping())).map(({ address }) => address),
    [B],
  );
});
