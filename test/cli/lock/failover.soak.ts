// A service under `bramble elect` on several nodes, while its wrapper, its watcher and the leader are killed and paused.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { Cluster } from '../../support/cluster.ts';
import { childrenOf } from '../../support/process-table.ts';
import { eventually, type Running, startBramble, temporaryFolder } from '../../support/processes.ts';

/** Appends its token to the file $0 ten times a second, and keeps doing so after TERM, until it is killed. */
const SERVICE = 'trap "" TERM; while :; do echo "$BRAMBLE_TOKEN $PPID" >>"$0"; sleep 0.1; done';

async function startService(t: ExecutionContext, times: readonly string[]) {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  await cluster.leader(client);
  const file = join(temporaryFolder(t), 'beats');
  writeFileSync(file, '');
  const { environment } = cluster;
  const wrappers: Running[] = [];
  const beats = (): number[][] =>
    readFileSync(file, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => line.split(' ').map(Number));
  return {
    cluster,
    client,
    tokens: () => beats().map(([token]) => token!),
    addCandidate() {
      const args = ['elect', 'web', ...times, '--', 'sh', '-c', SERVICE, file];
      wrappers.push(startBramble(t, args, { environment }));
    },
    /** Waits until a wrapper other than `former` runs the service. */
    async active(former?: Running): Promise<Running> {
      const latest = (): Running | undefined => wrappers.find(({ pid }) => pid === beats().at(-1)?.[1]);
      await eventually(() => latest() !== undefined && latest() !== former, 'another candidate is active');
      return latest()!;
    },
  };
}

test('a service keeps running while the leader is paused and killed', async (t) => {
  const { cluster, client, tokens, addCandidate, active } = await startService(t, ['--ttl', '10s']);
  addCandidate();
  addCandidate();
  await active();
  const paused = await cluster.leader(client);
  paused.running!.kill('SIGSTOP');
  await cluster.until(client, 'a new leader', ({ leader }) => leader !== null && leader !== paused.id);
  paused.running!.kill('SIGCONT');
  await cluster.kill(await cluster.leader(client));
  const count = tokens().length;
  await eventually(() => tokens().length > count + 100, 'the service outlives a whole lease');
  t.is(new Set(tokens()).size, 1);
});

test('a service never runs twice while its wrapper, its watcher and the leader are killed and paused', async (t) => {
  const times = ['--ttl', '5s', '--grace', '500ms'];
  const { cluster, client, tokens, addCandidate, active } = await startService(t, times);
  const watcherOf = ({ pid }: Running) => childrenOf(pid).find(({ command }) => command.includes('__watch'))!;
  const faults: ((wrapper: Running) => Promise<void> | void)[] = [
    (wrapper) => wrapper.kill('SIGKILL'),
    (wrapper) => wrapper.kill('SIGSTOP'),
    async (wrapper) => {
      process.kill(watcherOf(wrapper).pid, 'SIGSTOP');
      await cluster.kill(await cluster.leader(client));
    },
  ];
  addCandidate();
  let wrapper = await active();
  for (const fault of faults) {
    addCandidate();
    await fault(wrapper);
    const former = wrapper;
    wrapper = await active(former);
    former.kill('SIGCONT');
    const { code, signal } = await former.ended;
    t.true(code === 75 || signal === 'SIGKILL', former.stderr);
  }
  const seen = tokens();
  t.is(new Set(seen).size, faults.length + 1);
  t.deepEqual(
    seen,
    seen.toSorted((left, right) => left - right),
  );
});
