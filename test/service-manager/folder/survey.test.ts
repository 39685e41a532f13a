// What `enable` says about a folder, and how later commands find that folder again.

import { symlinkSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Context } from '#host/parsing/command.ts';
import { declareFirst } from '#service-manager/folder/open-folder.ts';
import { surveyFolder } from '#service-manager/folder/survey.ts';
import { writeFiles } from '../../cli/folder/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

function folderWith(t: ExecutionContext, names: readonly string[]): string {
  const path = temporaryFolder(t);
  writeFiles(path, Object.fromEntries(names.map((name) => [name, 'x'])));
  return path;
}

test('first files that could never be saved are refused, unless patterns may still exclude some', async (t) => {
  const path = folderWith(t, ['a.db', 'huge']);
  truncateSync(join(path, 'huge'), 200 * 2 ** 20);
  const messages: string[] = [];
  const output = { message: (text: string) => messages.push(text) };
  const context = { settings: { text: () => null }, output } as unknown as Context;
  await t.throwsAsync(declareFirst(context, 'a', { path, patterns: [] }, false, { isDryRun: true }), {
    message: /more than 128 MiB, so it would never be saved/,
  });
  await declareFirst(context, 'a', { path, patterns: ['huge'] }, false);
  t.deepEqual(messages, []);
  await declareFirst(context, 'a', { path, patterns: [] }, false, { knowsPatterns: false });
  t.regex(messages.join(), /cannot be saved without --exclude/);
});

test('it names the size, the effect of each pattern, and the links that lead outside', async (t) => {
  const path = folderWith(t, ['a.db', 'a.db-wal', 'h.db', 'h.db-shm', 'sub/b', '.bramble/previous-1/a']);
  truncateSync(join(path, 'h.db'), 200 * 2 ** 20);
  symlinkSync('../a.db', join(path, 'sub/inside'));
  symlinkSync(join(path, 'a.db'), join(path, 'absolute'));
  symlinkSync('../../certs', join(path, 'sub/out'));
  const { excess, notes, warnings } = await surveyFolder({ path, patterns: ['h.db', '*-wal'] });
  t.is(excess, null);
  t.deepEqual(notes, [
    `${path} has 3 B of the 128 MiB, and 7 of the 20,000 files and folders, that can follow a service.`,
    '--exclude h.db leaves "h.db", "h.db-shm" on this node.',
    `--exclude '*-wal' excludes nothing here yet. It does not apply to "a.db-wal", because SQLite’s journals follow their database.`,
  ]);
  t.regex(warnings.join(), /^a link leads outside the folder: "sub\/out" to "..\/..\/certs"\./);
  t.is((await surveyFolder({ path, patterns: [] })).excess, 'it has more than 128 MiB');
});

test('it says that a folder has no files yet, unless a pattern hides them', async (t) => {
  const noteOn = async (names: string[]) =>
    (await surveyFolder({ path: folderWith(t, names), patterns: ['*.db'] })).notes[0]!;
  t.regex(await noteOn([]), /has no files yet\. .* up to 128 MiB and 20,000 files/);
  t.regex(await noteOn(['a.db']), /has 0 B of/);
});

for (const [kind, names, pattern] of [
  ['LevelDB', ['CURRENT', 'MANIFEST-000002', '000003.log'], '*.log'],
  ['PostgreSQL', ['PG_VERSION', 'base/1/PG_VERSION', 'pg_wal/0001'], 'db/pg_wal/*'],
  ['MariaDB', ['ibdata1', 'ib_logfile0'], '*log*'],
  ['Redis', ['appendonly.aof.manifest', 'appendonly.aof.1.base.rdb'], '*.rdb'],
  ['MongoDB', ['WiredTiger', 'journal/WiredTigerLog.1'], 'journal'],
] as const) {
  test(`it warns only of a pattern that splits a ${kind} database`, async (t) => {
    const path = folderWith(
      t,
      [...names, 'server.log'].map((name) => `db/${name}`),
    );
    const warnings = async (each: string) => (await surveyFolder({ path, patterns: [each] })).warnings.join();
    t.regex(await warnings(pattern), new RegExp(`^--exclude splits a ${kind}`));
    for (const harmless of ['db', 'db/*', 'server.log']) t.is(await warnings(harmless), '');
  });
}

test('it names a large folder of program files', async (t) => {
  const path = folderWith(t, [
    'vendor/a',
    ...Array.from({ length: 1_000 }, (_, n) => `app/node_modules/a/node_modules/${n}`),
  ]);
  const { notes } = await surveyFolder({ path, patterns: [] });
  t.regex(notes.slice(1).join('\n'), /^"app\/node_modules" has 1,002 .* --exclude node_modules\.$/);
  t.regex(notes[1]!, /the service never adds any itself/);
});
