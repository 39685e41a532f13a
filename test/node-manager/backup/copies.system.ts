// The copies of automatic backups, through the real SFTP client, which is connected directly to a server process.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import type { RunKind } from '#node-manager/backup/retention.ts';
import { writeBackupOf } from '../../support/backup-files.ts';
import { backupNode, nameOf } from '../../support/backup-node.ts';

function newNode(t: ExecutionContext, copyTo = 'me@nas:') {
  const node = backupNode(t, copyTo);
  const sftp = async (commands: readonly string[]): Promise<string> =>
    execFileSync('/usr/bin/sftp', ['-b', '-', '-D', '/usr/lib/openssh/sftp-server'], {
      ...{ cwd: node.at('nas'), input: commands.join('\n') },
      ...({ encoding: 'utf8', stdio: 'pipe' } as const),
    });
  return {
    at: node.at,
    kept: () => ({ local: node.days('local'), remote: node.days('nas') }),
    otherCopies: () => JSON.parse(readFileSync(node.at('state', 'other-copies.json'), 'utf8')).files,
    async runs(cluster: string, days: readonly number[], kind: RunKind = 'scheduled'): Promise<void> {
      for (const day of days) await node.run(day, { cluster, kind, sftp });
    },
  };
}

test('the copies expire as the local backups do', async (t) => {
  const node = newNode(t);
  await node.runs('a', [1, 2, 3]);
  await node.runs('a', [4, 5, 6], 'test');
  t.deepEqual([node.kept(), node.otherCopies()], [{ local: [2, 3, 5, 6], remote: [2, 3, 5, 6] }, []]);
  await node.runs('b', [7, 8]);
  await node.runs('c', [9, 10, 11]);
  t.deepEqual(node.kept(), { local: [6, 8, 10, 11], remote: [6, 8, 10, 11] });
  const bytes = statSync(node.at('nas', nameOf(6))).size;
  t.deepEqual(node.otherCopies()[1], { name: nameOf(6), bytes, clusterId: 'a'.repeat(32) });
});

test('after the loss of the node’s disk, every copy of unknown origin stays', async (t) => {
  const node = newNode(t);
  await node.runs('a', [1]);
  await node.runs('b', [2]);
  for (const name of ['local', 'state']) {
    rmSync(node.at(name), { recursive: true });
    mkdirSync(node.at(name));
  }
  await node.runs('c', [3, 4, 5]);
  t.deepEqual(node.kept(), { local: [4, 5], remote: [1, 2, 4, 5] });
  t.like(node.otherCopies(), [{ clusterId: null }, { clusterId: null }]);
});

test('copies that the previous release has recorded, and those from before an outage, still expire', async (t) => {
  const node = newNode(t);
  for (const day of [2, 3]) await writeBackupOf(node.at('local', nameOf(day)), 'a', day);
  cpSync(node.at('local'), node.at('away'), { recursive: true });
  await writeBackupOf(node.at('away', nameOf(1)), 'a', 1);
  writeFileSync(node.at('state', 'origins.json'), JSON.stringify({ [nameOf(1)]: ['a'.repeat(32), 1] }));
  rmSync(node.at('nas'), { recursive: true });
  for (const day of [4, 5]) await t.throwsAsync(node.runs('a', [day]));
  cpSync(node.at('away'), node.at('nas'), { recursive: true });
  await node.runs('a', [6, 7]);
  t.deepEqual(node.kept(), { local: [6, 7], remote: [6, 7] });
});

test('the destination’s folder is created with its parents', async (t) => {
  const node = newNode(t, 'me@nas:~/my backups/pis/');
  await node.runs('a', [1]);
  t.deepEqual(readdirSync(node.at('nas/my backups/pis')), [nameOf(1)]);
});
