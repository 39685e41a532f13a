// An automatic backup's files: what it stores, deletes and records. copies.system.ts has the real SFTP client.

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { CommandError, EXIT } from '#host/process/exit.ts';
import { readRunSettings } from '#node-manager/backup/run-command.ts';
import { writeBackupOf } from '../../support/backup-files.ts';
import { backupNode, nameOf } from '../../support/backup-node.ts';
import { temporaryFolder } from '../../support/processes.ts';

const fail = (message: string) => () => Promise.reject(new CommandError(message, EXIT.no));

test('tests leave the existing backups, and a night expires only files with this node’s names', async (t) => {
  const node = backupNode(t);
  const foreign = ['before-upgrade.backup', 'c-n1-b-20200101T000000Z.backup', 'c-n1-mine.backup'];
  for (const name of [nameOf(1), nameOf(2), ...foreign]) await writeBackupOf(node.at('local', name), 'a');
  const expect = (...days: number[]) =>
    t.deepEqual(readdirSync(node.at('local')).sort(), [...days.map(nameOf), ...foreign].sort());
  for (const day of [3, 4, 5]) await node.run(day, { kind: 'test' });
  expect(1, 2, 4, 5);
  await node.run(6);
  expect(2, 4, 5, 6);
});

test('a run that fails expires nothing, stores nothing, and leaves its message', async (t) => {
  const node = backupNode(t);
  for (const day of [1, 2, 3]) await writeBackupOf(node.at('local', nameOf(day)), 'a');
  const read = (name: string): string => readFileSync(node.at('state', name), 'utf8');
  const failures = [
    [{ backUp: fail('no leader') }, 'no leader'],
    [{ restore: fail('damaged') }, 'damaged'],
    [{ backUp: () => Promise.reject(new Error('EIO')) }, 'Cannot back up: EIO'],
  ] as const;
  for (const [tools, message] of failures) {
    await t.throwsAsync(node.run(4, tools), { message });
    t.deepEqual(readdirSync(node.at('local')), [1, 2, 3].map(nameOf));
    t.is(read('local.failed'), `${message}\n`);
    t.regex(read('bramble-backup.prom'), /\{location="local"\} 0$/m);
  }
  await node.run(5);
  t.deepEqual(node.days('local'), [3, 5]);
  t.false(existsSync(node.at('state', 'local.failed')));
  t.regex(read('bramble-backup.prom'), /\{location="local"\} \d{10}$/m);
});

test('a failed copy deletes none, and its retry takes no new backup', async (t) => {
  const node = backupNode(t, 'me@nas:');
  const sent: string[] = [];
  const sftp = async (commands: readonly string[]): Promise<string> => {
    sent.push(...commands);
    return '';
  };
  await t.throwsAsync(node.run(1, { sftp: (commands) => sftp(commands).then(fail('refused')) }), {
    message: 'refused',
  });
  await node.run(2, { sftp, isRetry: true });
  t.deepEqual(node.days('local'), [1]);
  t.deepEqual(
    sent.filter((command) => /^(rename|rm)/.test(command)),
    Array(2).fill(`rename c-n1.part ${nameOf(1)}`),
  );
  t.false(existsSync(node.at('state', 'remote.failed')));
});

test('a test in the same second does not replace a scheduled backup, and damaged records stop no run', async (t) => {
  const node = backupNode(t, 'me@nas:');
  await node.run(1);
  for (const name of ['kinds.json', 'origins.json']) writeFileSync(node.at('state', name), '\0\0');
  await node.run(1, { kind: 'test' });
  t.deepEqual(readdirSync(node.at('local')), [nameOf(1), nameOf(1).replace('00Z', '01Z')]);
});

test('the settings take the name and the servers from the node’s files, and a bad one is named', (t) => {
  const root = temporaryFolder(t);
  writeFileSync(join(root, 'server.json'), JSON.stringify({ cluster: 'c', node: 'n2' }));
  writeFileSync(join(root, 'client.json'), `\ufeff${JSON.stringify({ servers: ['a:1', 'b:2'] })}`);
  const path = join(root, 'backup.json');
  t.like(readRunSettings(path), { prefix: 'c-n2', servers: 'a:1,b:2', keep: 7 });
  for (const [settings, message] of [
    [{ copyTo: 'me@nas:b' }, /unknown key "copyTo"; valid keys are .*copy_to/],
    [{ keep: 0 }, /"keep" must be a positive integer/],
    [{ folder: 7 }, /"folder" must be a string/],
  ] as const) {
    writeFileSync(path, JSON.stringify(settings));
    t.throws(() => readRunSettings(path), { message });
  }
});
