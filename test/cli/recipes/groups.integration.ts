// `elect --with` with real processes and sockets. sim/services has the faults, and test/deploy/groups.system-soak.ts the units.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { LockFacts, RecipeFacts } from '#service-manager/status/facts.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { jsonOf, startGateway } from '../../support/gateways.ts';
import { eventually, startProgram, startServer, temporaryFolder } from '../../support/processes.ts';

// Only Linux has the abstract sockets through which the members find each other.
const linuxTest = process.platform === 'linux' ? test : test.skip;

linuxTest('a dependent starts after its primary’s probe, stops before it, and follows it', async (t) => {
  const server = await startServer(t, { secure: true });
  const journal = join(temporaryFolder(t), 'journal');
  writeFileSync(journal, '');
  const read = (): string[] => readFileSync(journal, 'utf8').split('\n').filter(Boolean);
  const start = (name: string, node: string, ...flags: string[]) => {
    // The dependent takes longer to stop, so only a primary that waits for it comes second.
    const script = `trap 'sleep ${name === 'web' ? 0.5 : 0}; echo ${name} stops >>${journal}; exit' TERM; echo ${name} on ${node} >>${journal}; sleep 600 & wait`;
    const times = ['--ttl', '30s', '--grace', '10s'];
    return server.start(['elect', name, '--client-name', node, ...times, ...flags, '--', 'sh', '-c', script]);
  };
  const expect = (...lines: string[]) =>
    eventually(() => read().join() === lines.join(), `the journal has ${lines.join(', ')}`).then(() =>
      writeFileSync(journal, ''),
    );

  const webs = ['a', 'b'].map((node) => start('web', node, '--with', 'db'));
  await eventually(
    () => webs.every(({ stderr }) => stderr.includes('it waits for db')),
    'both dependents wait',
  );
  const probe = [
    '--probe',
    `grep -q 'db on' ${journal} && echo passes >>${journal}`,
    '--probe-interval',
    '1h',
  ];
  const first = start('db', 'a', ...probe);
  await expect('db on a', 'passes', 'web on a');
  const second = start('db', 'b', ...probe);
  await eventually(async () => {
    const { services = [] } = JSON.parse(String((await server.run(['status', '--json'])).stdout));
    return (
      services.length === 2 && services.every(({ standbys }: { standbys: string[] }) => standbys.length === 1)
    );
  }, 'both services have a standby');

  // The console and the alerts have only what the gateway passes on.
  const gateway = await startGateway(t, [server.address], {
    flags: ['--open'],
    environment: server.environment,
  });
  const { locks, ...recipes } = await jsonOf<RecipeFacts & { locks: LockFacts[] }>(gateway.ask('/services'));
  t.like(serviceRows({ nodes: [], locks, recipes, formatSpan: String }), [
    { name: 'db' },
    { with: 'db', standbys: ['b'] },
  ]);

  first.kill('SIGTERM');
  await expect('web stops', 'db stops', 'db on b', 'passes', 'web on b');
  second.kill('SIGKILL');
  await eventually(() => read().includes('web stops'), 'the dependent stops when its primary dies');
});

linuxTest('a move of a dependent to its primary’s node succeeds only if it runs there', async (t) => {
  const server = await startServer(t);
  const start = (name: string, node: string, ...flags: string[]) =>
    server.start(['elect', name, '--client-name', node, ...flags, '--', 'sh', '-c', 'echo runs; sleep 600']);
  const elsewhere = start('web', 'b', '--with', 'db');
  await eventually(() => elsewhere.stderr.includes('it waits for db'), 'the dependent waits');
  await start('db', 'a').line(/runs/);
  await eventually(async () => {
    const { code, stderr } = await server.run(['move', 'web', 'a']);
    t.is(code, 1);
    return String(stderr).includes('its dependent web is not ready there');
  }, 'the primary has joined the group');

  await start('web', 'a', '--with', 'db').line(/runs/);
  await eventually(async () => (await server.run(['move', 'web', 'a'])).code === 0, 'the move succeeds');
});

linuxTest('the stop command of the failover unit ends a plain command after its dependents', async (t) => {
  const server = await startServer(t);
  const folder = temporaryFolder(t);
  const journal = join(folder, 'journal');
  const script = (name: string, delay: number): string =>
    `trap 'trap "" TERM; sleep ${delay}; echo ${name} >>${journal}; exit' TERM; echo runs; sleep 600 & wait`;
  const environment = { BRAMBLE_UNIT: 'bramble-failover@db.service', RUNTIME_DIRECTORY: folder };
  const times = ['--ttl', '30s', '--grace', '10s'];
  // `setsid` stands for any command that leaves its process group, which systemd's own signal would still reach.
  const db = server.start(['elect', 'db', ...times, '--', 'setsid', 'sh', '-c', script('db', 0)], {
    environment,
  });
  const template = readFileSync(
    new URL('../../../deploy/systemd/bramble-failover@.service', import.meta.url),
    'utf8',
  );
  const stopCommand = String(/^ExecStop=-\/bin\/sh -c '(.*)'$/m.exec(template)?.[1]).replaceAll('$$', '$');
  const runStopCommand = () =>
    startProgram(t, 'sh', ['-c', stopCommand], { environment: { ...environment, MAINPID: String(db.pid) } })
      .ended;

  await db.line(/runs/);
  t.like(await runStopCommand(), { code: 0, stderr: '' });
  t.false(db.hasEnded, 'without a dependent, systemd sends the signal');
  await server
    .start(['elect', 'web', ...times, '--with', 'db', '--', 'sh', '-c', script('web', 0.5)])
    .line(/runs/);
  t.like(await runStopCommand(), { code: 0, stderr: '' });
  t.is(readFileSync(journal, 'utf8'), 'web\ndb\n');
});

linuxTest(
  '--with refuses the service itself, a list and --prefer, and --wait names the primary',
  async (t) => {
    const server = await startServer(t);
    const cases = [
      [['--with', 'web'], 2, /must name another service/],
      [['--with', 'db,cache'], 2, /must name one service/],
      [['--with', 'db', '--prefer', 'a'], 2, /Give --prefer to db instead/],
      [
        ['--with', ' db ', '--wait', '1s'],
        1,
        /Cannot acquire lock "web": it waits for db to run on this node/,
      ],
    ] as const;
    for (const [flags, code, message] of cases) {
      const result = await server.run(['elect', 'web', ...flags, '--', 'true']);
      t.regex(String(result.stderr), message);
      t.is(result.code, code);
    }
  },
);
