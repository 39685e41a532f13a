// The names of a lock's holders and waiters: in the library, on the command line, and in the report of a late write.

import test from 'ava';
import { type Client, connect, type LockHandle, type LockInfo } from '#core/index.ts';
import { RPC_close, RPC_init, RPC_lock_acquire, RpcConnection } from '#core/rpc.ts';
import { eventually, sharedServer } from '../support/processes.ts';

const server = sharedServer(test);

async function named(t: { teardown(end: () => void): void }, name?: string): Promise<Client> {
  const client = await connect({ servers: [server().address], insecure: true, name });
  t.teardown(() => void client.close());
  return client;
}

async function find(client: Client, name: string): Promise<LockInfo | undefined> {
  return (await client.locks.list()).find(({ lock }) => lock === name);
}

test('connect: the holder and the queue are listed by name, in order, each with its address', async (t) => {
  const [alice, gateway] = [await named(t, 'alice'), await named(t, 'gateway')];
  const held = await alice.lock('queue', { ttlMs: 60_000 });
  const waiting: Promise<LockHandle>[] = [];
  for (const holder of ['bob', 'carol', undefined]) {
    await new Promise<void>((onQueued) =>
      waiting.push(gateway.lock('queue', { holder, ttlMs: 60_000, onQueued })),
    );
  }
  const names = ({ grants = [], waiters = [] }: Partial<LockInfo> = {}) => [
    ...grants.map(({ client }) => client),
    ...waiters.map(({ client }) => client),
  ];
  const areNamesKnown = async () => names(await find(alice, 'queue')).join() === 'alice,bob,carol,gateway';
  await eventually(areNamesKnown, 'all names are known');
  const { waiters = [] } = (await find(alice, 'queue')) ?? {};
  t.true(waiters.every(({ address }) => address?.startsWith('127.0.0.1:') === true));
  const { stdout } = await server().run(['lock', 'list']);
  t.regex(String(stdout), /^queue .* 3$/m, "the table's format is unchanged for scripts");
  await held.release();
  await Promise.all(waiting.map(async (lock) => (await lock).release()));
});

test('connect: a client has a name by default, and none if it gives an empty name', async (t) => {
  const [program, nameless] = [await named(t), await named(t, '')];
  await using _one = await program.lock('program', { ttlMs: 60_000 });
  await using _two = await nameless.lock('nameless', { ttlMs: 60_000 });
  await eventually(
    async () => (await find(program, 'program'))?.grants[0]?.client !== undefined,
    'it is known',
  );
  t.false('client' in ((await find(program, 'nameless'))?.grants[0] ?? {}));
});

test('bramble lock: the holder is named after CMD, unless --client-name gives a name', async (t) => {
  const watcher = await named(t, '');
  const holderOf = async (lock: string) => (await find(watcher, lock))?.grants[0]?.client;
  const cases = [
    { lock: 'job', args: ['--', 'sh', '-c', 'read line'], holder: 'sh' },
    { lock: 'mine', args: ['--client-name', 'Zoë \u001b[2J', '--', 'cat'], holder: 'Zoë [2J' },
  ];
  for (const { lock, args, holder } of cases) {
    const running = server().start(['lock', lock, ...args], { keepStdin: true });
    await eventually(async () => (await holderOf(lock)) !== undefined, `${lock} is held by name`);
    t.is(await holderOf(lock), holder);
    running.kill('SIGTERM');
    await running.ended;
  }
  const { stdout } = await server().run([
    'lease',
    'acquire',
    'leased',
    '--ttl',
    '1m',
    '--client-name',
    'cron',
  ]);
  await eventually(async () => (await holderOf('leased')) !== undefined, 'a lease has a holder, too');
  t.is(await holderOf('leased'), 'cron');
  await server().run(['lease', 'release', String(stdout).split(' ')[0] as string]);
});

test('bramble once: a run’s node is --node, or else --client-name', async (t) => {
  const nodeOf = async (job: string, ...flags: string[]) => {
    await server().run(['once', job, '--every', '1d', '--client-name', 'pi3', ...flags, '--', 'true']);
    return JSON.parse(String((await server().run(['once', 'list', job, '--json'])).stdout)).lastRun.node;
  };
  t.is(await nodeOf('named'), 'pi3');
  t.is(await nodeOf('placed', '--node', 'attic'), 'attic');
});

test('locks.incidents: a late write names its client and the current holder', async (t) => {
  const [late, next] = [await named(t, 'late'), await named(t, 'next')];
  await late.logs.create('story', { guard: 'story' });
  const lost = await late.lock('story', { autoRenew: false });
  const held = await next.lock('story', { ttlMs: 60_000 });
  const token = { lock: 'story', token: lost.token };
  await t.throwsAsync(late.append('story', 'too late', { token }), { message: /token/ });
  const incidents = (await next.locks.incidents()).filter(({ lock }) => lock === 'story');
  t.like(incidents.at(-1), {
    type: 'write-refused',
    token: lost.token,
    client: 'late',
    current: { token: held.token, client: 'next' },
  });
  t.deepEqual(await next.locks.incidents(incidents.at(-1)?.number), []);
  await held.release();
});

test('RPC_lock_acquire: a coursework connection also has a client name', async (t) => {
  const watcher = await named(t, '');
  const port = Number(server().address.split(':')[1]);
  for (const profile of ['coursework', 'default'] as const) {
    const rpc = new RpcConnection({ insecure: true, profile, name: `student ${profile}` });
    await RPC_init(rpc, 0, port, '127.0.0.1');
    t.is(await RPC_lock_acquire(rpc), 0);
    const holder = async () => (await find(watcher, 'files'))?.grants[0]?.client;
    await eventually(async () => (await holder()) === `student ${profile}`, 'its name is known');
    await RPC_close(rpc);
  }
});
