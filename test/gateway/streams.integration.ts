import type { Socket } from 'node:net';
import test from 'ava';
import { jsonOf, Reading, sharedGateway, startGateway, type TestGateway } from '../support/gateways.ts';
import { eventually, startServer } from '../support/processes.ts';
import { connectTo } from './raw.ts';

const gateway = sharedGateway(test);

const events = async (through: TestGateway, path: string, id?: string): Promise<Reading> => {
  const headers = { accept: 'text/event-stream', ...(id && { 'last-event-id': id }) };
  return new Reading(await through.ask(path, { headers }));
};

async function tokensOf(through: TestGateway, name: string): Promise<number[]> {
  const locks = await jsonOf<{ lock: string; holders: { token: number }[] }[]>(through.ask('/locks'));
  return locks.find(({ lock }) => lock === name)?.holders.map(({ token }) => token) ?? [];
}

/** Opens a stream on a connection that the test can close, and waits for the lock. */
async function hold(through: TestGateway, lock: string, lease: string): Promise<Socket> {
  const socket = connectTo(through).setEncoding('utf8');
  socket.write(`POST /v1/locks/${lock}?lease=${lease}&ttl=1h HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  for await (const part of socket.iterator({ destroyOnReturn: false })) if (part.includes('"token"')) break;
  return socket;
}

const streamsEnded = (through: TestGateway): Promise<unknown> =>
  eventually(async () => /"streams":0/.test(await (await through.ask('/status')).text()), 'the stream ends');

test('a follower of new records that reconnects before its first record misses none', async (t) => {
  await gateway().ask('/logs/door', { method: 'PUT' });
  for (const record of ['in an empty log', 'behind a record']) {
    const first = await events(gateway(), '/logs/door?last=0');
    const id = /^id: (.*)$/m.exec(await first.until(/^id: .*\n\n/m))?.[1];
    await first.leave();
    await gateway().ask('/logs/door', { method: 'POST', body: record });
    const second = await events(gateway(), '/logs/door?last=0', id);
    t.is(JSON.parse(/^data: (.*)$/m.exec(await second.until(/^data: .*\n/m))?.[1] ?? '').data, record);
    await second.leave();
  }
});

test('a client that is ahead of the cluster gets a reset for keys, and 404 for a log', async (t) => {
  await gateway().ask('/kv/ahead', { method: 'PUT', body: '1' });
  const watcher = await events(gateway(), '/kv?prefix=ahead', '5000');
  t.regex(await watcher.until(/"value"/), /event: reset\nid: 0\n.*"key":"ahead"/s);
  await watcher.leave();
  t.is((await gateway().ask('/logs/file_1?as=events', { headers: { 'last-event-id': '5000' } })).status, 404);
});

test('events begin while no server responds, and continue when one does', async (t) => {
  const server = await startServer(t);
  const own = await startGateway(t, [server.address], { flags: ['--insecure', '--timeout', '500ms'] });
  await eventually(async () => (await own.ask('/ready')).ok, 'the gateway is ready');
  await eventually(async () => (await own.ask('/logs/door', { method: 'PUT' })).ok, 'the log is created');
  server.running.kill('SIGSTOP');
  const responses = await Promise.all(
    ['/logs/door?as=events', '/logs/door?as=events&last=1', '/kv?as=events', '/ready'].map((path) =>
      own.ask(path),
    ),
  );
  server.running.kill('SIGCONT');
  t.is(responses.pop()?.status, 503);
  const body = '[{"put":"k","value":"open"},{"append":"door","data":"open"}]';
  await eventually(async () => (await own.ask('/writes', { method: 'POST', body })).ok, 'a write succeeds');
  for (const response of responses) {
    t.is(response.headers.get('content-type'), 'text/event-stream; charset=utf-8');
    t.regex(await new Reading(response).until(/"open"/), /^retry/);
  }
});

test('a refused stream leaves its lease alone, and a lost lock is not taken again', async (t) => {
  const lease = '1a'.repeat(16);
  const socket = await hold(gateway(), 'mine', lease);
  const [token] = await tokensOf(gateway(), 'mine');
  const post = (path: string) => jsonOf(gateway().ask(path, { method: 'POST' }));
  t.like(await post(`/locks/other?lease=${lease}`), { status: 400, reason: 'lease-of-another-lock' });
  t.like(await post(`/locks/mine?lease=${'2b'.repeat(16)}&wait=0s`), { status: 409 });
  t.like(await post(`/leases/${lease}?token=${token}`), { token });
  t.like(await post(`/leases/${lease}?token=999999`), { status: 409, reason: 'lease-ended' });
  socket.destroy();
  await eventually(async () => (await tokensOf(gateway(), 'mine')).length === 0, 'the lease is released');
  t.like(await post(`/locks/mine?lease=${lease}`), { status: 409, reason: 'lease-ended' });
});

test('a closed connection releases its lease, unless the client has moved to another gateway', async (t) => {
  const server = await startServer(t);
  const [one, two] = await Promise.all([
    startGateway(t, [server.address]),
    startGateway(t, [server.address]),
  ]);
  const renew = (lease: string) => two.ask(`/leases/${lease}`, { method: 'POST' });
  const [stalled, moved] = ['3c'.repeat(16), '4d'.repeat(16)];

  const old = await hold(one, 'moved', moved);
  await hold(two, 'moved', moved);
  old.destroy();
  await streamsEnded(one);

  const socket = await hold(one, 'stalled', stalled);
  one.running.kill('SIGSTOP');
  socket.destroy();
  // A stream's second line comes after a second, which makes this a stall.
  await new Reading(await two.ask('/locks/clock', { method: 'POST' })).until(/"held"\}/);
  await renew(stalled);
  one.running.kill('SIGCONT');
  await streamsEnded(one);

  // A busy machine may stall this gateway too, which then rightly keeps the lease. So each attempt uses a new one.
  let attempts = 0;
  await eventually(async () => {
    const lease = String(++attempts).padStart(32, '5');
    const last = await hold(two, `left-${attempts}`, lease);
    await renew(lease);
    last.destroy();
    const isFree = async () => (await tokensOf(two, `left-${attempts}`)).length === 0;
    await eventually(isFree, 'this lease is released', 3_000).catch(() => {});
    return isFree();
  }, 'a lease is released');
  t.deepEqual([(await renew(moved)).status, (await renew(stalled)).status], [200, 200]);
});

test('watchers that stay connected while the cluster is replaced get a reset', async (t) => {
  const server = await startServer(t);
  const own = await startGateway(t, [server.address]);
  const put = (key: string) => own.ask(`/kv/${key}`, { method: 'PUT', body: '1' });
  await put('old/1');
  const watchers = await Promise.all([events(own, '/kv'), events(own, '/kv')]);
  for (const key of ['old/2', 'old/3']) {
    await put(key);
    await Promise.all(watchers.map((watcher) => watcher.until(new RegExp(key))));
  }
  await server.kill();
  await startServer(t, { listen: server.address });
  await eventually(async () => (await put('new')).ok, 'the new cluster takes a write');
  for (const watcher of watchers)
    t.regex(await watcher.until(/"new"/), /old\/3.*event: reset\nid: 0\n.*"new"/s);
});
