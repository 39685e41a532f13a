// The files of examples/gateway.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import { jsonOf, Reading, sharedGateway } from '../support/gateways.ts';
import { eventually, freePort, startProgram } from '../support/processes.ts';
import { EXAMPLES, ReverseProxy } from './proxy.ts';

const gateway = sharedGateway(test);
const address = (): string => new URL(gateway().url).host;

for (const kind of ['nginx', 'haproxy'] as const) {
  test(`${kind} passes on requests, streams and locks, although a gateway is down`, async (t) => {
    const { url } = await ReverseProxy.start(t, kind, [
      `127.0.0.1:${await freePort()}`,
      address(),
      address(),
    ]);
    const ask = (path: string, options?: RequestInit) => fetch(`${url}/v1${path}`, options);
    const put = await ask(`/kv/${kind}//a%2F..%2Fb`, { method: 'PUT', body: 'v', headers: { origin: url } });
    t.is((await jsonOf(put)).key, `${kind}//a/../b`);

    await ask(`/logs/${kind}`, { method: 'PUT' });
    const large = [{ append: kind, data: Buffer.alloc(1_000_000).toString('base64'), encoding: 'base64' }];
    const headers = { 'content-type': 'application/json' };
    t.is((await ask('/writes', { method: 'POST', body: JSON.stringify(large), headers })).status, 200);

    const events = new Reading(await ask(`/logs/${kind}?as=events&from=1`));
    await ask(`/logs/${kind}`, { method: 'POST', body: 'small' });
    await events.until(/"data":"small"/);
    await events.leave();

    const lock = new Reading(await ask(`/locks/${kind}`, { method: 'POST' }));
    await lock.until(/"token":/);
    await lock.leave();
    await eventually(
      async () => (await jsonOf<{ lock: string }[]>(ask('/locks'))).every((one) => one.lock !== kind),
      'the closed connection releases the lock',
    );
  });

  test(`${kind} does not repeat a request that a gateway has seen`, async (t) => {
    let writes = 0;
    const dying = createServer((request, response) => {
      if (request.method === 'GET') return void response.end();
      writes += 1;
      request.socket.destroy();
    });
    await once(dying.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => void dying.close().closeAllConnections());
    const { url } = await ReverseProxy.start(
      t,
      kind,
      Array(3).fill(`127.0.0.1:${(dying.address() as AddressInfo).port}`),
    );
    t.is((await fetch(`${url}/v1/kv/a`, { method: 'PUT', body: 'v' })).status, 502);
    t.is(writes, 1);
  });
}

test('the MicroPython example fails over and publishes a reading', async (t) => {
  await gateway().ask('/logs/home-events', { method: 'PUT' });
  const gateways = `[("127.0.0.1", ${await freePort()}), ("127.0.0.1", ${new URL(gateway().url).port})]`;
  const program = `from micropython_sensor import Bramble, publish\npublish(Bramble(${gateways}, "unused"), 21.5)`;
  const { code, stderr } = await startProgram(t, 'python3', ['-B', '-c', program], { folder: EXAMPLES })
    .ended;
  t.deepEqual([code, stderr], [0, '']);
  t.is(await (await gateway().ask('/kv/home/kitchen/temperature')).text(), '21.5');
  t.is(await (await gateway().ask('/logs/home-events')).text(), '{"kitchen": 21.5}\n');
});
