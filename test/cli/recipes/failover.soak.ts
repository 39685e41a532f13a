// The recipe commands on a real cluster, while the active process and the Raft leader are killed and paused.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { Cluster } from '../../support/cluster.ts';
import { childrenOf } from '../../support/process-table.ts';
import { eventually, isAlive, type Running, startBramble, temporaryFolder } from '../../support/processes.ts';

/** Long enough to survive a failover on a busy machine. */
const TTL = ['--ttl', '6s'];

interface Scene {
  readonly cluster: Cluster;
  readonly client: Client;
  /** The working directory of all commands. */
  readonly folder: string;
  start(...args: string[]): Running;
  lines(file: string): string[];
}

async function setUp(t: ExecutionContext): Promise<Scene> {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  await cluster.leader(client);
  const folder = temporaryFolder(t);
  const environment = { ...cluster.environment, BRAMBLE_TIMEOUT: '30s' };
  return {
    cluster,
    client,
    folder,
    start: (...args) => startBramble(t, args, { environment, folder }),
    lines: (file) =>
      existsSync(join(folder, file)) ? readFileSync(join(folder, file), 'utf8').split('\n').slice(0, -1) : [],
  };
}

/** A CMD that creates the file `overlap` if another one is running. */
const exclusive = (script: string): string[] => [
  '--',
  'sh',
  '-c',
  `exec 9>mutex; flock -n 9 || touch overlap; ${script}`,
];

const processTree = (pid: number): number[] => [
  pid,
  ...childrenOf(pid).flatMap((child) => processTree(child.pid)),
];

function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) if (isAlive(pid)) process.kill(pid, signal);
}

/** Kills the wrapper, the watcher and CMD together, as a power cut does, so that nothing releases the lock. */
function killNode({ pid }: Running): void {
  const pids = processTree(pid);
  signalAll(pids, 'SIGSTOP');
  signalAll(pids, 'SIGKILL');
}

/** Pauses the process that renews the lease, while CMD keeps running. Returns a function that resumes it. */
function pauseWatcher(t: ExecutionContext, { pid }: Running): () => void {
  const watchers = childrenOf(pid).filter(({ command }) => command.includes('__watch'));
  t.is(watchers.length, 1);
  const pids = watchers.map((watcher) => watcher.pid);
  signalAll(pids, 'SIGSTOP');
  t.teardown(() => signalAll(pids, 'SIGCONT'));
  return () => signalAll(pids, 'SIGCONT');
}

/** Kills the Raft leader, and then pauses the next one, each until the cluster accepts writes again. */
async function disruptLeaders({ cluster, client }: Scene): Promise<void> {
  const killed = await cluster.leader(client);
  await cluster.kill(killed);
  await client.kv.put('probe', 'killed');
  await cluster.launch(killed);
  const paused = await cluster.leader(client);
  paused.running?.kill('SIGSTOP');
  await client.kv.put('probe', 'paused');
  paused.running?.kill('SIGCONT');
}

/** Waits until CMD prints on a node, and removes that node from `nodes`. */
async function nextActive(nodes: Running[]): Promise<Running> {
  await eventually(() => nodes.some(({ stdout }) => stdout !== ''), 'another node runs CMD');
  return nodes.splice(
    nodes.findIndex(({ stdout }) => stdout !== ''),
    1,
  )[0] as Running;
}

const lastLine = ({ stdout }: Running): string => stdout.split('\n').at(-2) ?? '';

test.serial('once: runs never overlap, and exactly one succeeds', async (t) => {
  const scene = await setUp(t);
  const job = exclusive('echo $BRAMBLE_ATTEMPT; until [ -e finish ]; do sleep 0.2; done; echo ok >>results');
  const once = () => scene.start('once', 'job', '--every', '366d', '--attempts', '4', ...TTL, ...job);
  const nodes = [once(), once(), once(), once()];
  killNode(await nextActive(nodes));
  const paused = await nextActive(nodes);
  pauseWatcher(t, paused);
  t.is((await paused.ended).code, 75);
  const last = await nextActive(nodes);
  await disruptLeaders(scene);
  writeFileSync(join(scene.folder, 'finish'), '');
  t.like(await last.ended, { code: 0, stdout: Buffer.from('3\n') });
  for (const node of [...nodes, once()])
    t.like(await node.ended, { code: 0, stdout: Buffer.alloc(0), stderr: '' });
  t.deepEqual(scene.lines('results'), ['ok']);
  t.false(existsSync(join(scene.folder, 'overlap')));
  t.like(await scene.client.jobs.list(), [{ lastRun: { attempt: 3, status: 'succeeded' } }]);
});

test.serial('elect: leaders never overlap, and an observer follows them in token order', async (t) => {
  const scene = await setUp(t);
  const observer = scene.start('elect', 'e', '--observe');
  const nodes = ['a', 'b', 'c'].map((value) =>
    scene.start(
      'elect',
      'e',
      '--value',
      value,
      ...TTL,
      ...exclusive(`printf 'leader\t%s\t${value}\n' $BRAMBLE_TOKEN; exec sleep 600`),
    ),
  );
  const observed = async (leader: Running): Promise<Running> => {
    await eventually(() => lastLine(observer) === lastLine(leader), 'the observer reports the leader');
    return leader;
  };
  killNode(await observed(await nextActive(nodes)));
  const paused = await observed(await nextActive(nodes));
  pauseWatcher(t, paused);
  t.is((await paused.ended).code, 75);
  const last = await observed(await nextActive(nodes));
  await disruptLeaders(scene);
  await observed(last);
  t.false(last.hasEnded);
  killNode(last);
  await eventually(() => lastLine(observer) === 'none', 'the dead leader is no longer reported');
  const tokens = [...observer.stdout.matchAll(/^leader\t(\d+)/gm)].map((match) => Number(match[1]));
  t.deepEqual(
    tokens,
    tokens.toSorted((a, b) => a - b),
  );
  t.is(new Set(tokens).size, 3);
  t.false(existsSync(join(scene.folder, 'overlap')));
});

test.serial('consume: no record is skipped, and only an interrupted one is repeated', async (t) => {
  const scene = await setUp(t);
  const { client } = scene;
  await client.logs.create('orders');
  // CMD blocks at the first delivery of a record named "block".
  const script =
    'data=$(cat); echo $BRAMBLE_OFFSET $data >>seen; echo; if [ $data = block ] && mkdir $BRAMBLE_OFFSET; then exec sleep 600; fi; sleep 0.1';
  const nodes = [1, 2, 3].map(() =>
    scene.start('consume', 'orders', '--name', 'c', ...TTL, ...exclusive(script)),
  );
  const records = Array.from({ length: 40 }, (_, offset) =>
    offset === 2 || offset === 5 ? 'block' : `r${offset}`,
  );
  for (const record of records) await client.append('orders', record);
  const blockedAt = (offset: number) =>
    eventually(() => existsSync(join(scene.folder, String(offset))), `CMD blocks at ${offset}`);
  await blockedAt(2);
  killNode(await nextActive(nodes));
  await blockedAt(5);
  const paused = await nextActive(nodes);
  pauseWatcher(t, paused);
  t.is((await paused.ended).code, 75);
  await nextActive(nodes);
  await disruptLeaders(scene);
  await eventually(async () => (await client.consumers.list())[0]?.lag === 0, 'the consumer catches up');
  const expected = records.flatMap((record, offset) =>
    Array(record === 'block' ? 2 : 1).fill(`${offset} ${record}`),
  );
  t.deepEqual(scene.lines('seen'), expected);
  t.false(existsSync(join(scene.folder, 'overlap')));
});

test.serial('service: a watch drops dead and paused instances, and lists a resumed one again', async (t) => {
  const scene = await setUp(t);
  const watch = scene.start('service', 'watch', 'api');
  const listed = (addresses: string) =>
    eventually(
      () => lastLine(watch).split('\t').slice(1).sort().join() === addresses,
      `the watch lists ${addresses}`,
    );
  const [a, b] = ['a', 'b', 'c'].map((address) =>
    scene.start('service', 'register', 'api', address, ...TTL, '--', 'sleep', '600'),
  ) as [Running, Running, Running];
  await listed('a,b,c');
  killNode(a);
  await disruptLeaders(scene);
  await listed('b,c');
  const resume = pauseWatcher(t, b);
  await listed('c');
  resume();
  await listed('b,c');
  t.false(b.hasEnded);
  b.kill('SIGKILL');
  await b.ended;
  await listed('c');
});
