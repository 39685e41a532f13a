// Locks that a lease holds without a connection, through the library and the command line.

import test from 'ava';
import { connect } from '#core/index.ts';
import { connectTo, eventually, sharedServer, startServer, WAIT_TIMEOUT_MS } from '../support/processes.ts';

const shared = sharedServer(test);

test('leases.acquire: the lock outlives its client, and another client renews and releases it', async (t) => {
  const first = await connect({ servers: [shared().address], insecure: true });
  const { lease, token, remainingMs } = await first.leases.acquire('outlives', { ttlMs: 60_000 });
  t.true(remainingMs > 0 && remainingMs < 60_000);
  await first.close();
  const other = await connectTo(t, shared());
  t.like(await t.throwsAsync(other.lock('outlives', { try: true })), { reason: 'lock-is-held' });
  t.like(await other.leases.renew(lease), { lease, lock: 'outlives', token, ttlMs: 60_000 });
  await other.kv.put('outlives', 'yes', { token: { lock: 'outlives', token: token as number } });
  await other.leases.release(lease);
  t.like(await t.throwsAsync(other.leases.renew(lease)), { code: 2, reason: 'lease-ended' });
  t.like(await t.throwsAsync(other.leases.release(lease)), { code: 2, reason: 'lease-ended' });
  await (await other.lock('outlives', { try: true })).release();
});

test('leases.acquire: a repeated call, from another client, joins the wait and gets the grant', async (t) => {
  const [one, other] = [await connectTo(t, shared()), await connectTo(t, shared())];
  const held = await one.lock('queue', { ttlMs: 20_000 });
  const { lease, token } = await one.leases.acquire('queue', { waitMs: 0, ttlMs: 20_000 });
  t.is(token, null);
  const later = other.lock('queue');
  t.is((await other.leases.renew(lease)).token, null);
  const waiting = other.leases.acquire('queue', { lease, ttlMs: 20_000 });
  await held.release();
  const granted = await waiting;
  t.not(granted.token, null);
  t.is(await Promise.race([later, 'waits']), 'waits', 'it came later');
  t.is((await one.leases.acquire('queue', { lease, ttlMs: 20_000 })).token, granted.token);
  t.like(await t.throwsAsync(one.leases.acquire('another', { lease })), {
    code: 4,
    reason: 'lease-of-another-lock',
  });
  await one.leases.release(lease);
  await (await later).release();
});

test('leases.acquire: a wait that is aborted keeps its queue position only if the caller knows the lease', async (t) => {
  const one = await connectTo(t, shared());
  const held = await one.lock('aborted', { ttlMs: 20_000 });
  const waiters = async () => (await one.locks.list()).find(({ lock }) => lock === 'aborted')?.waiters.length;
  const waitAndAbort = async (lease?: string) => {
    const abort = new AbortController();
    const waiting = one.leases.acquire('aborted', { lease, ttlMs: 600_000, signal: abort.signal });
    await eventually(async () => (await waiters()) === 1, 'the lease waits');
    abort.abort(new Error('enough'));
    t.is((await t.throwsAsync(waiting)).message, 'enough');
  };
  await waitAndAbort();
  await held.release();
  const next = await one.lock('aborted', { waitMs: WAIT_TIMEOUT_MS, ttlMs: 20_000 });
  const lease = '0123456789abcdef'.repeat(2);
  await waitAndAbort(lease);
  await next.release();
  t.not((await one.leases.renew(lease)).token, null);
  await one.leases.release(lease);
});

test('leases: without a renewal the lease expires, and its session ends', async (t) => {
  const one = await connectTo(t, shared());
  const { lease, token } = await one.leases.acquire('ends', { ttlMs: 1_600 });
  t.not(token, null);
  const isHeld = async () => (await one.locks.list()).some(({ lock }) => lock === 'ends');
  await eventually(async () => !(await isHeld()), 'the lock is free');
  t.like(await t.throwsAsync(one.leases.renew(lease)), { code: 2, reason: 'lease-ended' });
});

test('leases: a lease survives kill -9 of the server', async (t) => {
  const before = await startServer(t);
  const one = await connectTo(t, before);
  const { lease, token } = await one.leases.acquire('files', { ttlMs: 30_000 });
  await before.kill();
  await startServer(t, { dataDir: before.dataDir, listen: before.address });
  t.is((await one.leases.renew(lease)).token, token);
});

test('bramble lease: acquire, renew and release work from separate processes', async (t) => {
  const acquired = await shared().run(['lease', 'acquire', 'cli', '--ttl', '1m']);
  t.is(acquired.code, 0, acquired.stderr);
  const [lease = '', token] = String(acquired.stdout).trim().split(' ');
  t.regex(lease, /^[0-9a-f]{32}$/);
  const waiting = await shared().run(['lease', 'acquire', 'cli', '--wait', '0s', '--ttl', '1m']);
  t.is(waiting.code, 1);
  t.regex(waiting.stderr, /--lease/);
  t.is(String((await shared().run(['lease', 'renew', lease])).stdout), `${lease} ${token}\n`);
  t.is((await shared().run(['lease', 'release', lease])).code, 0);
  const place = String(waiting.stdout).trim();
  t.is((await shared().run(['lease', 'acquire', 'cli', '--lease', place, '--ttl', '1m'])).code, 0);
  t.is((await shared().run(['lease', 'renew', lease])).code, 4);
});
