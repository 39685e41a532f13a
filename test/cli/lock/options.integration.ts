// --grace, `elect --wait`, `lock list NAME`, and lock names that resemble a subcommand.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { sharedServer, startServer, temporaryFolder } from '../../support/processes.ts';

const server = sharedServer(test);

/** Needs longer to shut down than the default grace period, which is at most 1 s. */
const SLOW_SHUTDOWN = 'trap "sleep 1.5; echo saved; exit" TERM; echo ready; sleep 600 & wait';

for (const command of ['lock', 'elect']) {
  test(`${command} --grace: CMD finishes its shutdown after the wrapper is killed`, async (t) => {
    const times = ['--ttl', '1m', '--grace', '30s'];
    const wrapper = server().start([command, `slow-${command}`, ...times, '--', 'sh', '-c', SLOW_SHUTDOWN]);
    await wrapper.line(/^ready$/);
    wrapper.kill('SIGKILL');
    t.is((await wrapper.ended).stdout.toString(), 'ready\nsaved\n');
  });
}

test('--grace: in an outage CMD finishes its shutdown, and what ignores TERM is killed', async (t) => {
  const own = await startServer(t);
  const script = `(trap "" TERM; exec sleep 600) & ${SLOW_SHUTDOWN}`;
  const wrapper = own.start(['lock', 'a', '--ttl', '9s', '--grace', '4s', '--', 'sh', '-c', script]);
  await wrapper.line(/^ready$/);
  await own.kill();
  const { code, stdout } = await wrapper.ended;
  t.is(stdout.toString(), 'ready\nsaved\n');
  t.is(code, 75);
});

test('--grace: is refused if it does not fit in the lease, or without CMD', async (t) => {
  const tooLong = await server().run(['elect', 'a', '--grace', '5s', '--', 'true']);
  t.is(tooLong.code, 2);
  t.regex(tooLong.stderr, /does not fit in a lease of 2s; use --grace 450ms or less, or --ttl 9s or more/);
  const alone = await server().run(['lock', 'a', '--grace', '100ms']);
  t.is(alone.code, 2);
  t.regex(alone.stderr, /--grace requires -- CMD/);
});

test('elect --wait: gives up with exit code 1 while another candidate leads', async (t) => {
  await server().start(['lock', 'taken', '--ttl', '1m']).line(/^\d+$/);
  const { code, stdout } = await server().run(['elect', 'taken', '--wait', '1s', '--', 'echo', 'ran']);
  t.is(code, 1);
  t.is(stdout.toString(), '');
});

test('the watcher accepts the configuration keys of other commands', async (t) => {
  const config = join(temporaryFolder(t), 'client.json');
  writeFileSync(config, '{"ttl":"1m","grace":"5s","force":false,"tokenFile":"agent.token"}');
  const { code, stderr } = await server().run(['lock', 'configured', '--config', config, '--', 'true']);
  t.is(code, 0, stderr);
});

test('lock list NAME: shows only that lock, or says that it is free', async (t) => {
  const holders = ['jobs', 'jobs/backup'].map((name) => server().start(['lock', name, '--ttl', '1m']));
  for (const holder of holders) await holder.line(/^\d+$/);
  const json = await server().run(['lock', 'list', 'jobs', '--json']);
  t.like(JSON.parse(json.stdout.toString()), { lock: 'jobs', waiters: [] });
  const table = await server().run(['lock', 'list', 'jobs/backup']);
  t.deepEqual(table.stdout.toString().match(/^jobs\S*/gm), ['jobs/backup']);
  const free = await server().run(['lock', 'list', 'job']);
  t.deepEqual(
    [free.code, free.stdout.toString(), free.stderr],
    [0, '', 'Lock "job" has no holders or waiters.\n'],
  );
});

test('lock lsit: warns that the name resembles a subcommand, and acquires the lock', async (t) => {
  for (const [name, meant] of [
    ['lsit', 'list'],
    ['ls', 'list'],
    ['relase', 'release'],
    ['files'],
    ['test'],
  ]) {
    const holder = await server().hold(name!);
    holder.kill('SIGINT');
    const warning = `Warning: "${name}" is used as a lock name. Did you mean bramble lock ${meant}?\n`;
    t.is((await holder.ended).stderr, meant === undefined ? '' : warning);
  }
  t.is((await server().run(['lock', 'lsit', '--', 'true'])).stderr, '');
});
