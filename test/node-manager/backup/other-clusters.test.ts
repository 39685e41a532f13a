// What `bramble backup` and `bramble doctor` do with the backups of other clusters.

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { BACKUP_DEFAULTS } from '#host/installation/schema.ts';
import { writeBackup } from '#node-manager/backup/backup-file.ts';
import { readOrigin } from '#node-manager/backup/backup-origin.ts';
import { listOtherBackups } from '#node-manager/doctor/other-backups.ts';
import { writeBackupOf } from '../../support/backup-files.ts';
import { temporaryFolder } from '../../support/processes.ts';

const [A, B] = ['a'.repeat(32), 'b'.repeat(32)];

test('a backup replaces one of its own cluster, and moves one of another cluster aside', async (t) => {
  const folder = temporaryFolder(t);
  const path = join(folder, 'copy');
  writeFileSync(path, '');
  t.is(await writeBackupOf(path, 'a', 1), null);
  t.is(await writeBackupOf(path, 'a', 2 ** 40), null);
  await t.throwsAsync(writeBackup(path, () => Promise.reject(new Error('no leader'))));
  t.deepEqual(readdirSync(folder), ['copy']);
  t.is(await writeBackupOf(path, 'b', 1), `${path}.${A}`);
  t.is(await writeBackupOf(path, 'b', 2), null);
  t.deepEqual(await readOrigin(`${path}.${A}`), { clusterId: A, index: 2 ** 40, term: 200 });
  t.deepEqual(await readOrigin(path), { clusterId: B, index: 2, term: 200 });
});

test('the backup of a server that is behind does not replace a later one of its cluster', async (t) => {
  const path = join(temporaryFolder(t), 'copy');
  await writeBackupOf(path, 'a', 9, 2);
  t.is(await writeBackupOf(path, 'a', 9, 2), null);
  t.is(await writeBackupOf(path, 'a', 8, 2), `${path}.${A}`);
  t.is(await writeBackupOf(path, 'a', 12, 1), `${path}.${A}.1`);
  t.is(await writeBackupOf(path, 'a', 13, 3), null);
  t.like(await readOrigin(`${path}.${A}`), { index: 9, term: 2 });
});

test('a backup that was moved aside is replaced only by a later one of its cluster', async (t) => {
  const folder = temporaryFolder(t);
  const path = join(folder, 'copy');
  for (const index of [5, 7, 6]) {
    await writeBackupOf(path, 'a', index);
    await writeBackupOf(path, 'b', index);
  }
  t.deepEqual(readdirSync(folder).sort(), ['copy', `copy.${A}`, `copy.${A}.1`, `copy.${B}`]);
  t.is((await readOrigin(`${path}.${A}`))?.index, 7);
  t.is((await readOrigin(`${path}.${A}.1`))?.index, 6);
});

test('doctor lists the backups of other clusters with their sizes, and none of this cluster', async (t) => {
  const folder = temporaryFolder(t);
  const settings = { ...BACKUP_DEFAULTS, prefix: 'c-n1', folder, state: folder, copy_to: 'me@nas:b' };
  const list = async (clusterId: string | null, changes = {}) =>
    (await listOtherBackups({ ...settings, ...changes }, clusterId)).map(({ text }) => text);
  await writeBackupOf(join(folder, 'c-n1-20270101T030000Z.backup'), 'a');
  t.deepEqual([await list(A), await list(null), await list(B, { folder: '/nonexistent' })], [[], [], []]);
  const files = [{ name: 'c-n1-20260101T030000Z.backup', bytes: 3 * 2 ** 20, clusterId: null }];
  writeFileSync(join(folder, 'other-copies.json'), JSON.stringify({ copyTo: 'me@nas:b', files }));
  const [local, remote] = await list(B);
  t.regex(local!, /^2\.3 kB .*: c-n1-20270101T030000Z\.backup \(2\.3 kB, cluster aaaaaaaa\);/);
  t.regex(remote!, /at me@nas:b, .*: c-n1-20260101T030000Z\.backup \(3\.1 MB, unknown origin\);/);
  t.deepEqual(await list(A, { copy_to: '' }), []);
});
