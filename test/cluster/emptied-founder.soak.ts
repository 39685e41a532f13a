// The first server of a cluster that has grown from one loses its disk, and starts again with the same command.

import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Cluster } from '../support/cluster.ts';
import { bramble, eventually, freePort, startBramble, temporaryFolder } from '../support/processes.ts';
import { previousRelease } from '../support/releases.ts';

const LISTENS = { environment: { BRAMBLE_NEW_CLUSTER: '0' } };

/** Returns once n1 is dead and empty. Servers that start from then on have this release, and listen first. */
async function growAndEmptyFirst(t: ExecutionContext, size: number, entry?: string) {
  const cluster = await Cluster.start(t, 1, { run: { entry } });
  const client = await cluster.connect();
  await client.kv.put('greeting', 'hello');
  for (let number = 2; number <= size; number++) {
    const { id, address } = await cluster.join(`n${number}`);
    await client.members.add(id, address);
    await cluster.until(
      client,
      `${id} votes`,
      ({ members }) => members.filter(({ voter }) => voter).length === number,
    );
  }
  const first = cluster.member('n1');
  const backup = join(temporaryFolder(t), 'backup');
  t.like(await bramble(t, ['backup', backup], { environment: cluster.environment }), { code: 0 });
  await cluster.kill(first);
  cluster.wipe(first);
  cluster.run = LISTENS;
  return { cluster, first, backup };
}

test.serial('it refuses to found a second cluster, and rejoins as the message says', async (t) => {
  const { cluster, first } = await growAndEmptyFirst(t, 3);
  const { code, stdout, stderr } = await cluster.begin(first, []).ended;
  t.deepEqual([code, stdout.toString()], [78, '']);
  const advice = /start this server with (--join \S+)/.exec(stderr)?.[1] as string;
  await cluster.launch(first, advice.split(' '));
  const client = await cluster.connect();
  await cluster.until(
    client,
    'n1 has the data',
    ({ servers, members }) =>
      members.length === 3 &&
      members.every(({ voter, reachable }) => voter && reachable) &&
      servers.every(({ status }) => status !== null),
  );
  t.is((await client.kv.get('greeting'))?.value, 'hello');
});

test.serial(
  'a leaderless member of the previous release stops it, but not a restore or --new-cluster',
  async (t) => {
    const { cluster, first, backup } = await growAndEmptyFirst(t, 2, (await previousRelease()).entry);
    const refused = await cluster.begin(first, ['--peers', `n1=${first.address}`]).ended;
    t.is(refused.code, 78);
    t.regex(refused.stderr, /n2 at \S+ still calls this server/);
    cluster.wipe(first);
    t.like(await bramble(t, ['restore', backup, '--data', first.dataDir, '--listen', first.listen]), {
      code: 0,
    });
    await cluster.launch(first, []);
    await cluster.kill(first);
    cluster.wipe(first);
    await cluster.launch(first, ['--new-cluster']);
    await cluster.kill(first);
    cluster.wipe(first);
    await cluster.kill(cluster.member('n2'));
    await cluster.launch(first, []);
  },
);

test.serial(
  'started before the other member, it stops when that calls, unless --new-cluster keeps it',
  async (t) => {
    const { cluster, first } = await growAndEmptyFirst(t, 2);
    const second = cluster.member('n2');
    const environment = { ...cluster.environment, BRAMBLE_SERVERS: first.address };
    await cluster.kill(second);
    const founder = cluster.begin(first, []);
    await founder.line(/"listening"/);
    t.like(await bramble(t, ['kv', 'put', 'between', 'kept'], { environment }), { code: 0 });
    await cluster.launch(second, []);
    const stopped = await founder.ended;
    t.is(stopped.code, 78);
    t.regex(stopped.stderr, new RegExp(`n2 at ${second.address} calls .* --join ${second.address}`));
    const again = await cluster.begin(first, []).ended;
    t.deepEqual([again.code, again.stdout.toString()], [78, ''], 'a restart serves no client');
    await cluster.launch(first, ['--new-cluster']);
    await cluster.stop(first);
    await cluster.launch(first, []);
    const status = async () => (await bramble(t, ['status'], { environment })).stdout.toString();
    await eventually(
      async () => /a different cluster runs on n2/.test(await status()),
      'status lists the caller',
    );
    t.is((await bramble(t, ['kv', 'get', 'between'], { environment })).stdout.toString(), 'kept\n');
  },
);

test.serial('a server that waits to join and a client do not keep a new cluster from forming', async (t) => {
  const folder = temporaryFolder(t);
  const [first, second] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const environment = { BRAMBLE_INSECURE: '1', BRAMBLE_SERVERS: first };
  const start = (node: string, ...flags: string[]) =>
    startBramble(t, ['server', '--node', node, '--data', join(folder, node), ...flags], { environment }).line(
      /"listening"/,
    );
  await start('n2', '--listen', second, '--join', first);
  const put = bramble(t, ['kv', 'put', 'early', 'bird', '--timeout', '60s'], { environment });
  await start('n1', '--listen', first);
  t.like(await put, { code: 0 });
  t.like(await bramble(t, ['members', 'add', `n2=${second}`], { environment }), { code: 0 });
});
