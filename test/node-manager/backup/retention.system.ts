// Which backups the nightly script deletes, locally and over SFTP, when a new cluster takes the place of another.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { writeBackupOf } from '../../support/backup-files.ts';
import { temporaryFolder } from '../../support/processes.ts';

const SCRIPT = join(import.meta.dirname, '../../../ansible/roles/bramble/files/backup.py');
/** Runs the script on a day of January 2027. */
const ON_DAY = `import os, runpy, sys, time
day = int(sys.argv.pop())
time.gmtime = lambda: (2027, 1, day, 3, 0, 0, 0, 1, 0)
os.sync = lambda: None
runpy.run_path(sys.argv.pop(1), run_name="__main__")`;

const nameOf = (day: number): string => `c-n1-202701${String(day).padStart(2, '0')}T030000Z.backup`;

/** A node that keeps two backups. Its sftp is the real client, connected directly to a server process. */
function newNode(t: ExecutionContext) {
  const root = temporaryFolder(t);
  const at = (...names: string[]): string => join(root, ...names);
  for (const name of ['bin', 'local', 'state', 'nas']) mkdirSync(at(name));
  const program = (name: string, line: string): void =>
    writeFileSync(at('bin', name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  program('bramble', `[ $1 != backup ] || mv ${at('next')} "$2"`);
  program('sftp', `cd ${at('nas')} && exec /usr/bin/sftp -b - -D /usr/lib/openssh/sftp-server`);
  const folders = { data: at('state'), folder: at('local'), state: at('state') };
  const config = { prefix: 'c-n1', servers: 's', keep: 2, copy_to: 'me@nas:', ...folders };
  writeFileSync(at('config'), JSON.stringify(config));
  const days = (folder: string): number[] =>
    readdirSync(at(folder)).map((name) => Number(name.slice(11, 13)));
  return {
    at,
    kept: () => ({ local: days('local'), remote: days('nas') }),
    otherCopies: () => JSON.parse(readFileSync(at('state', 'other-copies.json'), 'utf8')).files,
    async nights(cluster: string, nights: readonly number[], index?: number): Promise<void> {
      for (const day of nights) {
        await writeBackupOf(at('next'), cluster, index ?? 100 * day);
        const env = { PATH: `${at('bin')}:${process.env.PATH}` };
        execFileSync('/usr/bin/python3', ['-c', ON_DAY, SCRIPT, at('config'), String(day)], {
          env,
          stdio: 'pipe',
        });
      }
    },
  };
}

test('the newest backup of each other cluster stays, and all others expire', async (t) => {
  const node = newNode(t);
  await node.nights('a', [1, 2, 3]);
  t.deepEqual([node.kept(), node.otherCopies()], [{ local: [2, 3], remote: [2, 3] }, []]);
  await node.nights('b', [4, 5]);
  await node.nights('c', [6, 7, 8]);
  t.deepEqual(node.kept(), { local: [3, 5, 7, 8], remote: [3, 5, 7, 8] });
  const bytes = statSync(node.at('nas', nameOf(3))).size;
  t.deepEqual(node.otherCopies()[1], { name: nameOf(3), bytes, clusterId: 'a'.repeat(32) });
  // The first cluster's disk is mounted again.
  await node.nights('a', [9]);
  t.deepEqual(node.kept(), { local: [5, 8, 9], remote: [5, 8, 9] });
});

test('after the loss of the node’s disk, every copy of unknown origin stays', async (t) => {
  const node = newNode(t);
  await node.nights('a', [1]);
  await node.nights('b', [2]);
  for (const name of ['local', 'state']) {
    rmSync(node.at(name), { recursive: true });
    mkdirSync(node.at(name));
  }
  await node.nights('c', [3, 4, 5]);
  t.deepEqual(node.kept(), { local: [4, 5], remote: [1, 2, 4, 5] });
  t.like(node.otherCopies(), [{ clusterId: null }, { clusterId: null }]);
});

test('copies from before an upgrade, and from before an outage of the destination, still expire', async (t) => {
  const node = newNode(t);
  for (const day of [1, 2]) await writeBackupOf(node.at('local', nameOf(day)), 'a', day);
  cpSync(node.at('local'), node.at('away'), { recursive: true });
  rmSync(node.at('nas'), { recursive: true });
  for (const day of [3, 4]) await t.throwsAsync(node.nights('a', [day]), { message: /Cannot copy/ });
  cpSync(node.at('away'), node.at('nas'), { recursive: true });
  await node.nights('a', [5, 6]);
  t.deepEqual(node.kept(), { local: [5, 6], remote: [5, 6] });
});

test('the last backup of a lost cluster stays although its clock was set back', async (t) => {
  const node = newNode(t);
  await node.nights('a', [9], 1);
  await node.nights('a', [2], 2);
  await node.nights('b', [10, 11]);
  t.deepEqual(node.kept(), { local: [2, 10, 11], remote: [2, 10, 11] });
});
