// Servers that the client knows by host name, and whose addresses change.

import test from 'ava';
import { UnreachableError } from '#core/base/errors.ts';
import { ServerList } from '#core/node/resolve.ts';
import { A, B, oneServer, pass, settled } from '../support/fake-servers.ts';

/** A client of `pi1`, which is at A but does not resolve until `boot` is called. */
async function atBoot(others: readonly string[] = [], timeoutMs?: number) {
  let isUp = false;
  const list = new ServerList(['pi1', ...others], async () =>
    isUp ? [{ address: '10.0.0.1' }] : Promise.reject({ code: 'ENOTFOUND' }),
  );
  const scene = oneServer(
    {},
    { servers: await list.resolve(), lookUp: list.lookUp((all) => all), timeoutMs },
  );
  return { ...scene, boot: () => void (isUp = true) };
}

for (const others of [[], [B]])
  test(`Client: a request that gives up names the server that does not resolve, beside ${others.length} others`, async (t) => {
    const { clock, client } = await atBoot(others);
    const calls = [client.kv.get('key'), client.kv.put('key', '1'), client.ping(), client.status()];
    const expectation = { instanceOf: UnreachableError, message: /Cannot resolve "pi1" \(ENOTFOUND\)/ };
    await settled(clock, Promise.all(calls.map((call) => t.throwsAsync(call, expectation))));
  });

test('Client: a request waits for a name that resolves late, which later errors do not mention', async (t) => {
  const { clock, servers, client, boot } = await atBoot();
  const calls = Promise.all([client.kv.put('key', '1'), client.ping()]);
  await pass(clock, 4_000, 10);
  boot();
  await settled(clock, calls);
  servers.handlers.clear();
  const error = await t.throwsAsync(settled(clock, client.kv.get('key')), { instanceOf: UnreachableError });
  t.notRegex(error.message, /resolve/);
});

test('Client: after a long outage, even a request with a short timeout finds a name that resolves again', async (t) => {
  const { clock, client, boot } = await atBoot([], 1_500);
  for (let count = 0; count < 14; count++) await t.throwsAsync(settled(clock, client.kv.put('key', '1')));
  await pass(clock, 2_000, 100);
  boot();
  await t.notThrowsAsync(settled(clock, client.kv.put('key', '1')));
});

test('Client: an idle client also looks up a name that did not resolve, and then requests the members', async (t) => {
  const { clock, servers, boot } = await atBoot();
  boot();
  await pass(clock, 5_000, 10);
  t.true(servers.of('status').some(({ to }) => to === A));
});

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
