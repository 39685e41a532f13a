// `bramble lab`: what it starts, what it says, and that nothing outlives it.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connect } from '#core/index.ts';
import type { LabDescription } from '../../lab/local/cluster.ts';
import { childrenOf } from '../support/process-table.ts';
import {
  bramble,
  ENTRY,
  eventually,
  freePort,
  isAlive,
  type Running,
  startBramble,
  startProgram,
  temporaryFolder,
} from '../support/processes.ts';

const pids = ({ servers, agents, gateway }: LabDescription): number[] =>
  [...servers, ...agents, gateway].map(({ pid }) => pid);

async function labJson(lab: Running): Promise<LabDescription> {
  return JSON.parse(await lab.line(/^\{"servers"/)) as LabDescription;
}

/** Other tests start labs on the default ports, and would take them from a lab that is restarting. */
const ownPorts = async (): Promise<string[]> => ['--port', String(await freePort())];

function furthestRead(historyFile: string): number {
  const reads = readFileSync(historyFile, 'utf8').matchAll(/"op":"read".*"offset":(\d+)/g);
  return Math.max(0, ...[...reads].map(([, offset]) => Number(offset)));
}

test.serial(
  'lab: writes lab.json, records its workload in the history, and stops everything on Ctrl-C',
  async (t) => {
    const folder = temporaryFolder(t);
    const lab = startBramble(t, ['lab', '--dir', 'lab', '--json'], { folder });
    const description = await labJson(lab);
    t.deepEqual(JSON.parse(readFileSync(join(folder, 'lab', 'lab.json'), 'utf8')), description as never);
    t.deepEqual(
      description.servers.map((server) => server.id),
      ['n1', 'n2', 'n3'],
    );
    const page = await fetch(description.console);
    t.regex(page.headers.get('content-type') ?? '', /^text\/html/);
    t.true(description.console.endsWith(`/#token=${readFileSync(description.tokenFile, 'utf8').trim()}`));
    t.true((await fetch(`${description.gateway.url}/v1/logs`)).ok, 'the lab’s gateway needs no token');
    const metrics = async () => (await fetch(`${description.agents[0]?.url}/metrics`)).text();
    await eventually(async () => /^bramble_gateway_up\{.*\} 1$/m.test(await metrics()), 'the gateway is up');
    const environment = {
      BRAMBLE_SERVERS: description.servers.map((server) => server.address).join(','),
      BRAMBLE_KEY_FILE: description.keyFile,
    };
    await eventually(async () => (await bramble(t, ['status'], { environment })).code === 0, 'it is healthy');
    t.regex((await bramble(t, ['status'])).stderr, /A lab is running.*\n +export BRAMBLE_SERVERS=/);
    await eventually(
      () =>
        existsSync(description.historyFile) &&
        /"op":"append".*"code":0/.test(readFileSync(description.historyFile, 'utf8')),
      'the workload appends',
    );
    // The clients pause between operations, so a log grows by only a few records per second.
    for (const offset of [5, 10, 15, 20])
      await eventually(
        () => furthestRead(description.historyFile) >= offset,
        'what was written later is read too, and not only each log’s beginning',
      );
    const keys = readFileSync(description.historyFile, 'utf8').match(/"key":"[^"]*"/g) ?? [];
    t.deepEqual(
      keys.filter((key) => !key.startsWith('"key":"lab-')),
      [],
      'a user’s writes under other names cannot look like a violation',
    );
    // One agent's address is enough for the faults of all nodes.
    const agents = {
      BRAMBLE_AGENTS: new URL(description.console).host,
      BRAMBLE_AGENT_TOKEN_FILE: description.tokenFile,
    };
    const fault = (...args: string[]) => bramble(t, ['fault', ...args], { environment: agents });
    const add = ['add', 'delay', '--delay', '1ms', '--node', 'n2'];
    await eventually(async () => (await fault(...add)).code === 0, 'the agents know each other');
    t.regex((await fault('list')).stdout.toString(), /^n2-/m);
    t.is((await fault('clear', '--json')).stdout.toString(), '{"id":null,"cleared":true}\n');
    t.is((await fault('list')).stdout.toString(), '');
    lab.kill('SIGINT');
    const ended = await lab.ended;
    t.is(ended.code, 0, ended.stderr);
    t.false(pids(description).some(isAlive));
    t.false(existsSync(join(folder, 'lab', 'lab.json')));
    const said = ended.stdout.toString().trim().split('\n').slice(1);
    const events = said.map((line) => JSON.parse(line) as { event: unknown; text: string });
    for (const { event } of events) t.is(typeof event, 'string');
    const leaders = events.flatMap(({ event, text }) => (event === 'leader' ? [text] : []));
    t.deepEqual([...new Set(leaders)], leaders, 'each leader is printed once');
  },
);

test.serial('lab: ends cleanly when a terminal sends Ctrl-C to its whole process group', async (t) => {
  const args = ['-w', process.execPath, ENTRY, 'lab', '--nodes', '1', '--dir', 'lab', '--json'];
  const lab = startProgram(t, 'setsid', args, { folder: temporaryFolder(t) });
  const description = await labJson(lab);
  await lab.line(/"event":"workload"/);
  process.kill(-lab.pid, 'SIGINT');
  const ended = await lab.ended;
  t.is(ended.code, 0, ended.stdout.toString() + ended.stderr);
  t.false(pids(description).some(isAlive));
});

test.serial(
  'lab: after a restart in the same folder, the cluster keeps its data and a new history begins',
  async (t) => {
    const folder = temporaryFolder(t);
    const args = ['lab', '--nodes', '1', '--dir', 'lab', '--json', ...(await ownPorts())];
    let address = '';
    for (const signal of ['SIGKILL', 'SIGINT'] as const) {
      const lab = startBramble(t, args, { folder });
      const description = await labJson(lab);
      const { servers, keyFile, historyFile } = description;
      const client = await connect({ servers: servers.map((server) => server.address), keyFile });
      if (address === '') await client.kv.put('mine', 'kept');
      else t.is(servers[0]?.address, address);
      address = servers[0]?.address as string;
      t.is((await client.kv.get('mine'))?.value, 'kept');
      await eventually(() => /"op":"read"/.test(readFileSync(historyFile, 'utf8')), 'the clients work');
      await client.close();
      lab.kill(signal);
      await lab.ended;
    }
    for (const file of ['history.jsonl', 'history-before.jsonl']) {
      t.is((await bramble(t, ['check', join(folder, 'lab', file)])).code, 0);
    }
    const more = await bramble(t, ['lab', '--nodes', '2', '--dir', 'lab'], { folder });
    t.is(more.code, 78);
    t.regex(more.stderr, /its cluster has 1 server/);
  },
);

test.serial(
  'lab: a folder with another program’s server or keys is refused, and left as it is',
  async (t) => {
    for (const found of ['n1', 'cluster.key']) {
      const folder = temporaryFolder(t);
      mkdirSync(join(folder, 'lab', found), { recursive: true });
      const ended = await bramble(t, ['lab', '--dir', 'lab'], { folder });
      t.is(ended.code, 78);
      t.regex(
        ended.stderr,
        new RegExp(`there is ${found}, which does not belong to a lab; choose another --dir`),
      );
      t.deepEqual(readdirSync(join(folder, 'lab')), [found]);
    }
  },
);

test.serial('lab: kill -9 leaves no file and no process, not even a paused server', async (t) => {
  const args = ['lab', '--nodes', '1', '--no-workload', '--json'];
  const folder = temporaryFolder(t);
  const lab = startBramble(t, args, { environment: { TMPDIR: folder } });
  const description = await labJson(lab);
  const agents = {
    BRAMBLE_AGENTS: new URL(description.console).host,
    BRAMBLE_AGENT_TOKEN_FILE: description.tokenFile,
  };
  const paused = await bramble(t, ['fault', 'add', 'pause', '--ttl', '60s'], { environment: agents });
  t.is(paused.code, 0, paused.stderr);
  lab.kill('SIGKILL');
  await lab.ended;
  // The limit is shorter than the fault's own time.
  await eventually(() => !pids(description).some(isAlive), 'all processes have ended', 40_000);
  await eventually(() => readdirSync(folder).length === 0, 'the temporary folder is gone');
  t.pass();
});

test.serial('lab: a server that is killed while it starts is started again', async (t) => {
  const args = ['lab', '--nodes', '1', '--no-workload', '--dir', 'lab', '--json', ...(await ownPorts())];
  const lab = startBramble(t, args, { folder: temporaryFolder(t) });
  let killed = (await labJson(lab)).servers[0]?.pid as number;
  process.kill(killed, 'SIGKILL');
  await eventually(() => {
    const next = childrenOf(lab.pid).find(({ pid, command }) => pid !== killed && / server /.test(command));
    if (next === undefined) return false;
    killed = next.pid;
    return process.kill(next.pid, 'SIGKILL');
  }, 'the server starts again');
  await lab.line(/server n1 is up again/);
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});

test.serial('lab: it ends when its output is closed, and leaves no sign of a running lab', async (t) => {
  const folder = temporaryFolder(t);
  const lab = startBramble(t, ['lab', '--nodes', '1', '--dir', 'lab'], { folder });
  await lab.line(/Console/);
  lab.child.stdout?.destroy();
  await lab.ended;
  t.false(existsSync(join(folder, 'lab', 'lab.json')));
});

test.serial('lab: refuses a requested port that is in use, and names it', async (t) => {
  const socket = createSocket('udp4');
  socket.bind(0, '127.0.0.1');
  await once(socket, 'listening');
  t.teardown(() => void socket.close());
  const { port } = socket.address();
  const folder = temporaryFolder(t);
  const ended = await bramble(t, ['lab', '--port', String(port)], { environment: { TMPDIR: folder } });
  t.is(ended.code, 78);
  t.deepEqual(readdirSync(folder), []);
  t.true(ended.stderr.includes(`port ${port} is in use`), ended.stderr);
});

test.serial('lab: more than nine servers is wrong usage', async (t) => {
  const ended = await bramble(t, ['lab', '--nodes', '10']);
  t.is(ended.code, 2);
  t.regex(ended.stderr, /--nodes must be 1 to 9/);
});

test.serial('lab: a port that is taken during the start leaves no half-formed cluster', async (t) => {
  const folder = temporaryFolder(t);
  const preload = join(folder, 'preload.mjs');
  // The first agent finds its port taken when the servers have formed a cluster already.
  writeFileSync(
    preload,
    `import { existsSync, readFileSync, writeFileSync } from 'node:fs';
    if (process.argv[2] === 'agent' && process.argv.includes('n1') && !existsSync(${JSON.stringify(`${preload}.done`)})) {
      writeFileSync(${JSON.stringify(`${preload}.done`)}, '');
      const log = ${JSON.stringify(join(folder, 'lab', 'n1.log'))};
      while (!existsSync(log) || !readFileSync(log, 'utf8').includes('founded a cluster'))
        await new Promise((resolve) => setTimeout(resolve, 20));
      console.error('listen EADDRINUSE');
      process.exit(1);
    }`,
  );
  const environment = { NODE_OPTIONS: `--import "${preload}"` };
  const args = ['lab', '--dir', 'lab', '--no-workload', '--json', ...(await ownPorts())];
  const lab = startBramble(t, args, { folder, environment });
  const { servers, keyFile } = await labJson(lab);
  const client = await connect({ servers: servers.map(({ address }) => address), keyFile });
  t.teardown(() => client.close());
  const { members } = await client.status({ everyMember: true });
  t.deepEqual(
    members.map(({ address }) => address),
    servers.map(({ address }) => address),
    'the cluster looks for its servers where they are',
  );
  t.true(existsSync(`${preload}.done`));
  lab.kill('SIGTERM');
  t.is((await lab.ended).code, 0);
});

test.serial('lab: after a restart, a gateway port that is taken during the start is replaced', async (t) => {
  const folder = temporaryFolder(t);
  const args = ['lab', '--nodes', '1', '--dir', 'lab', '--no-workload', '--json', ...(await ownPorts())];
  const first = startBramble(t, args, { folder });
  const { servers, gateway } = await labJson(first);
  t.true(Number(new URL(gateway.url).port) >= Number(args.at(-1)) + 70, '--port moves the gateway too');
  first.kill('SIGTERM');
  await first.ended;
  const preload = join(folder, 'preload.mjs');
  const tries = join(folder, 'tries');
  writeFileSync(
    preload,
    `import { appendFileSync, statSync } from 'node:fs';
    if (process.argv[2] === 'gateway') {
      appendFileSync(${JSON.stringify(tries)}, '.');
      if (statSync(${JSON.stringify(tries)}).size <= 2) {
        console.error('listen EADDRINUSE');
        process.exit(1);
      }
    }`,
  );
  const environment = { NODE_OPTIONS: `--import "${preload}"` };
  const second = await labJson(startBramble(t, args, { folder, environment }));
  t.is(second.servers[0]?.address, servers[0]?.address);
  t.true((await fetch(`${second.gateway.url}/v1/logs`)).ok);
});
