// Which commands a former holder may still run, with the environment that a real `bramble lock` has given its command.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import test, { type ExecutionContext } from 'ava';
import { main } from '#cli/main.ts';
import { COMMANDS } from '#cli/table.ts';
import { connectTo, startServer, temporaryFolder } from '../../support/processes.ts';
import { DEFAULT_ENVIRONMENT, memoryOutput } from '../support.ts';

type Environment = Record<string, string>;
type Server = Awaited<ReturnType<typeof startServer>>;

/** Runs a command without CMD in this process. */
async function run(line: string, environment: Environment): Promise<{ exit: number; stderr: string }> {
  const { output, stderr } = memoryOutput();
  const stdin = () => Readable.from([Buffer.from('{"key":"imported","value":"1"}\n')]);
  const exit = await main(line.split(' '), {
    ...DEFAULT_ENVIRONMENT,
    stdin,
    environment,
    output,
    commands: COMMANDS,
  });
  return { exit, stderr: stderr.text };
}

/** Starts `bramble WORDS -- CMD`, and returns the variables of CMD, which runs until `end`. With BRAMBLE_JOB, that would also end the nested jobs. */
async function job(server: Server, words: string, environment: Environment = {}) {
  const script = 'env | grep ^BRAMBLE_ | grep -v ^BRAMBLE_JOB= | tr "\\n" " "; echo; exec sleep 600';
  const holder = server.start([...words.split(' '), '--ttl', '5m', '--', 'sh', '-c', script], {
    environment,
  });
  const pairs = (await holder.line(/BRAMBLE_TOKEN=/)).matchAll(/(\w+)=(\S*)/g);
  return {
    variables: Object.fromEntries(pairs.map(([, name, value]) => [name, value])) as Environment,
    end() {
      holder.kill('SIGTERM');
      return holder.ended;
    },
  };
}

async function expect(
  t: ExecutionContext,
  exit: number,
  line: string,
  environment: Environment,
): Promise<void> {
  const result = await run(line, environment);
  t.is(result.exit, exit, `${line}: ${result.stderr}`);
  if (exit === 4) t.regex(result.stderr, /\[token-not-current\]/, line);
}

for (const version of ['6', '7'])
  test.serial(
    `version ${version}: a former holder changes nothing, whereas the current one does`,
    async (t) => {
      const server = await startServer(t, { environment: { BRAMBLE_CLUSTER_VERSION_MAX: version } });
      const client = await connectTo(t, server);
      await client.logs.create('ledger', { guard: 'books' });
      await client.logs.create('jobs');
      await client.append('jobs', 'fails');
      await client.jobs.once('invoices', { everyMonths: 1 }, () => {});
      await client.queues.work('jobs', 'q', () => Promise.reject(new Error()), {
        attempts: 1,
        follow: false,
        onFailure() {},
      });
      const former = await client.leases.acquire('nightly', { ttlMs: 600_000 });
      await client.leases.release(former.lease);
      const current = await client.leases.acquire('nightly', { ttlMs: 600_000 });
      await client.leases.acquire('victim', { ttlMs: 600_000 });
      const as = ({ token }: typeof current) => ({
        ...server.environment,
        BRAMBLE_LOCK: 'nightly',
        BRAMBLE_TOKEN: `${token}`,
      });
      const lines = [
        ...[
          'append ledger x',
          'append ledger --lines',
          'kv put key x',
          'kv import',
          'log create new',
          'log delete ledger',
        ].map((line) => `${line} --lock books`),
        'once delete invoices',
        'work drop jobs --all --name q',
        'work delete jobs --name q',
        'lock release victim --force',
      ];
      const state = async () => [
        (await client.kv.snapshot('')).entries,
        (await client.logs.list()).map(({ name, count }) => [name, count]),
      ];
      const before = await state();
      for (const line of [
        ...lines,
        'work retry jobs --all --name q',
        'move wiki',
        'service register api 127.0.0.1:8080',
        'folder restore wiki last-save',
      ])
        await expect(t, 4, line, as(former));
      t.deepEqual(await state(), before);
      await expect(t, 0, `kv put key again --token ${current.token}`, as(former));
      for (const line of lines) await expect(t, 0, line, as(current));
    },
  );

test.serial(
  'the chain passes through nested locks, and ends at elect, at the same lock, and when it is unset',
  async (t) => {
    const server = await startServer(t);
    const outer = await job(server, 'lock outer');
    const [inner, service] = await Promise.all([
      job(server, 'lock inner', outer.variables),
      job(server, 'elect wiki', outer.variables),
    ]);
    await expect(t, 0, 'kv put key x', inner.variables);
    await outer.end();
    await expect(t, 4, 'kv put key x', inner.variables);
    await expect(t, 0, 'kv put key x', service.variables);
    await expect(t, 0, 'kv put key x --lock other', {
      ...inner.variables,
      BRAMBLE_LOCK: '',
      BRAMBLE_TOKEN: '',
    });
    const [again, once] = await Promise.all([
      job(server, 'lock outer', inner.variables),
      server.run(['once', 'nested', '--every', '1d', '--', 'true'], { environment: inner.variables }),
    ]);
    await expect(t, 0, 'kv put key x', again.variables);
    t.is(once.code, 4);
    t.regex(once.stderr, /^BRAMBLE_TOKEN .* Unset/m);
  },
);

test.serial(
  'service register needs a current token, and the check and probe of elect get none',
  async (t) => {
    const server = await startServer(t);
    const outer = await job(server, 'lock outer');
    const options = { environment: outer.variables };
    const register = ['service', 'register', 'api', '127.0.0.1:8080', '--', 'printenv', 'BRAMBLE_LOCK'];
    const current = await server.run(register, options);
    t.is(current.code, 0, current.stderr);
    t.regex(current.stdout.toString(), /^outer$/m);
    await outer.end();
    const former = await server.run(register, options);
    t.deepEqual([former.code, former.stdout.toString()], [4, '']);

    const file = join(temporaryFolder(t), 'seen');
    const hook = (kind: string) => [
      `--${kind}`,
      `echo "${kind} [$BRAMBLE_LOCK$BRAMBLE_TOKEN$BRAMBLE_TOKEN_CLUSTERS] $BRAMBLE_SERVERS" >>"${file}"`,
    ];
    const command = ['sh', '-c', 'until grep -q ^probe "$0"; do sleep 0.05; done', file];
    await server.run(['elect', 'wiki', ...hook('check'), ...hook('probe'), '--', ...command], options);
    t.deepEqual(
      new Set(readFileSync(file, 'utf8').trim().split('\n')),
      new Set([`check [] ${server.address}`, `probe [] ${server.address}`]),
    );
  },
);

test.serial('a token is checked in its cluster under any address, and in no other cluster', async (t) => {
  const [server, other] = await Promise.all([startServer(t), startServer(t)]);
  const outer = await job(server, 'lock outer');
  const elsewhere = { ...outer.variables, BRAMBLE_SERVERS: other.address };
  const nested = await job(other, 'lock inner', elsewhere);
  const alias = server.address.replace('127.0.0.1', 'localhost');
  for (const isStale of [false, true]) {
    if (isStale) await outer.end();
    for (const line of [
      'kv put key x',
      'kv put key x --lock other',
      'kv put key x --lock outer',
      'kv import',
    ])
      await expect(t, 0, line, elsewhere);
    await expect(t, 0, 'kv put key x', nested.variables);
    await expect(t, isStale ? 4 : 0, `kv put key x --lock other --servers ${alias}`, outer.variables);
    await expect(t, isStale ? 4 : 0, `kv put key x --servers ${server.address}`, nested.variables);
  }
  // A token that a script has exported has no recorded cluster, so other addresses do not show that it is foreign.
  await expect(t, 4, `kv put key x --servers ${alias}`, { ...outer.variables, BRAMBLE_TOKEN_CLUSTERS: '' });
  // After a restore, a cluster with another id has the same addresses.
  const restored = outer.variables.BRAMBLE_TOKEN_CLUSTERS?.replace(/@\w+@/, '@1234@') as string;
  await expect(t, 4, 'kv put key x --lock other', { ...outer.variables, BRAMBLE_TOKEN_CLUSTERS: restored });
});

test.serial('locks of one name in two clusters each fence the writes to their own cluster', async (t) => {
  const [server, other] = await Promise.all([startServer(t), startServer(t)]);
  const outer = await job(server, 'lock deploy');
  const inner = await job(other, 'lock deploy', { ...outer.variables, BRAMBLE_SERVERS: other.address });
  t.is(inner.variables.BRAMBLE_TOKEN, outer.variables.BRAMBLE_TOKEN);
  for (const isStale of [false, true]) {
    if (isStale) await outer.end();
    for (const line of ['kv put key x', 'kv put key x --lock deploy', 'kv put key x --lock other']) {
      await expect(t, 0, line, inner.variables);
      await expect(t, isStale ? 4 : 0, `${line} --servers ${server.address}`, inner.variables);
    }
  }
});
