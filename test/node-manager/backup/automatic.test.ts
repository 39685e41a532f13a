// The settings and results of a node's backup timer, as `auto-backup`, `status` and `doctor` see them.

import { mkdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { AUTO_BACKUP_ENABLE } from '#cli/commands/auto-backup.ts';
import { backupOfNode, describeBackup } from '#host/installation/backups.ts';
import { NodeConfig } from '#host/installation/node-config.ts';
import { BACKUP_DEFAULTS } from '#host/installation/schema.ts';
import { assessBackups, type BackupState } from '#node-manager/doctor/backups.ts';
import { runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

const HOUR_MS = 3_600_000;

test('backupOfNode: gives the age of the newest backup of this node, and only for its own cluster', (t) => {
  const root = temporaryFolder(t);
  const folder = join(root, 'backups');
  const put = (path: string, content: object | string, ageHours = 0): void => {
    writeFileSync(join(root, path), typeof content === 'string' ? content : JSON.stringify(content));
    const time = new Date(Date.now() - ageHours * HOUR_MS);
    utimesSync(join(root, path), time, time);
  };
  const read = (address = '10.0.0.1:7700') =>
    backupOfNode({ cluster: 'c', members: [{ id: 'n1', address }] }, new NodeConfig(root));
  t.is(read(), null);
  put('server.json', { node: 'n1', listen: '10.0.0.1:7700' });
  put('backup.json', { folder, state: root, copy_to: 'me@nas:b' });
  t.is(describeBackup(read()!), `this node has no backup in ${folder}`);
  mkdirSync(folder);
  put('backups/c-n1-20260101T000000Z.backup', '', 50);
  put('backups/c-n1-20260102T000000Z.backup', '', 26);
  put('backups/c-n1-b-20260103T000000Z.backup', '');
  t.regex(describeBackup(read()!), /newest backup is 1d2h old, in .*; never copied to me@nas:b$/);
  put('remote', '', 50);
  t.regex(describeBackup(read()!), /last copied to me@nas:b 2d2h ago$/);
  t.is(read('10.9.9.9:7700'), null);
  put('backup.json', '{');
  t.is(read(), null);
});

test('doctor: warns of backups that are disabled, have failed, are gone or are overdue', (t) => {
  const fine: BackupState = {
    ...{ isEnabled: true, hasFailed: false, hasStored: true, ageMsMax: 36 * HOUR_MS },
    ...{ folder: '/b', ageMs: HOUR_MS, copyTo: null, copyAgeMs: null },
  };
  t.is(assessBackups(fine).state, 'ok');
  t.is(assessBackups({ ...fine, ageMs: null, hasStored: false }).state, 'ok');
  for (const [change, remedy] of [
    [{ isEnabled: false }, /^sudo bramble auto-backup enable/],
    [{ ageMs: null }, /disk is mounted/],
    [{ hasFailed: true }, /^journalctl/],
    [{ ageMs: 37 * HOUR_MS }, /^journalctl/],
    [{ copyTo: 'me@nas:b', copyAgeMs: 37 * HOUR_MS }, /^journalctl/],
  ] as const)
    t.regex(assessBackups({ ...fine, ...change }).remedy ?? '', remedy);
});

test('auto-backup enable: refuses an invalid setting before it changes anything', async (t) => {
  for (const [args, problem] of [
    [['--copy-to', 'nas:bramble'], /must be USER@HOST:FOLDER/],
    [['--copy-to', 'me@nas:2222/bramble'], /--copy-port/],
    [['--copy-to', 'me@nas:b', '--no-copy'], /mutually exclusive/],
    [['--copy-port', '70000'], /1 to 65535/],
    [['--keep', '0'], /at least 1/],
    [['--max-age', '36'], /with its unit/],
    [['--folder', '/var/lib/bramble/backups'], /must be outside/],
    [['--folder', '/var/tmp/'], /temporary folder/],
    [['--folder', '/mnt/100%'], /without/],
  ] as const) {
    const { exit, stderr } = await runCli(['auto-backup', 'enable', ...args], {
      commands: [AUTO_BACKUP_ENABLE],
    });
    t.is(exit, 2);
    t.regex(stderr, problem);
  }
});

test('the commands, the timer and the role have the same defaults', (t) => {
  const read = (path: string): string =>
    readFileSync(new URL(`../../../ansible/roles/bramble/${path}`, import.meta.url), 'utf8');
  const role = parse(read('defaults/main.yml'));
  for (const name of ['folder', 'keep', 'copy_to', 'copy_port'] as const)
    t.is(role[`bramble_backup_${name}`], BACKUP_DEFAULTS[name]);
  t.is(role.bramble_backup_max_age_hours * 3_600, BACKUP_DEFAULTS.max_age_seconds);
  t.deepEqual(
    read('../../../deploy/systemd/bramble-backup.timer').match(/(?<=^(OnCalendar|RandomizedDelaySec)=).*/gm),
    [role.bramble_backup_schedule, role.bramble_backup_jitter],
  );
});
