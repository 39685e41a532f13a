// n2 is restored while n1 and n3 are off. They then return with their old data, and a client still lists all three.

import { join } from 'node:path';
import test from 'ava';
import { Cluster, type Member } from '../../support/cluster.ts';
import { bramble, eventually, temporaryFolder } from '../../support/processes.ts';

test('commands work, and name the old cluster, while members that have missed a restore run', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const [n1, n2, n3] = cluster.members as [Member, Member, Member];
  const run = async (...args: string[]) => {
    const ended = await bramble(t, args, { environment: cluster.environment });
    return { ...ended, stdout: String(ended.stdout) };
  };
  const file = join(temporaryFolder(t), 'last.backup');
  await run('kv', 'put', 'greeting', 'hello', '--timeout', '30s');
  await run('backup', file);
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  cluster.wipe(n2);
  const restored = await run('restore', file, '--data', n2.dataDir, '--node', 'n2', '--listen', n2.listen);
  t.regex(restored.stdout, /The old cluster had the servers n[13] \(.*\), n[13] \(/);
  await cluster.launch(n2, []);

  await cluster.launch(n1);
  const status = JSON.parse((await run('status', '--json')).stdout);
  t.like(status, { leader: 'n2', otherServers: [{ node: 'n1', relation: 'outdated' }] });
  for (const line of [
    'kv put greeting later',
    'kv get greeting',
    'lock a -- sleep 1',
    'once nightly --every 1d -- true',
    'members list',
    'cluster-version',
    `backup ${file}`,
  ]) {
    await eventually(async () => {
      const { code, stderr } = await run(...line.split(' '));
      // If n2 stalls, the client probes n1. It must then end its session, whose id may be another client's there.
      if (code !== 0 && /session ended|different cluster responded/.test(stderr)) return false;
      return t.is(code, 0, `${line}: ${stderr}`);
    }, `${line} keeps its session`);
  }

  await cluster.launch(n3);
  const old = ['--servers', `${n1.address},${n3.address}`];
  await eventually(
    async () => (await run('kv', 'put', 'a', 'b', ...old)).code === 0,
    'the old cluster has a leader',
  );
  for (const command of ['status', 'doctor']) {
    const { stdout } = await run(command);
    t.log(stdout);
    t.regex(stdout, /leader:? n2/);
    t.regex(stdout, /two clusters: the old one.* on n1 \(.*\n.*→ .*bramble\.old.*\n +sudo systemctl stop/);
    t.regex(stdout, /two clusters: the old one.* on n3 \(/);
    t.regex(stdout, /may have newer writes\. If the restore was a trial/);
    t.notRegex(stdout, /UDP port/);
  }
});
