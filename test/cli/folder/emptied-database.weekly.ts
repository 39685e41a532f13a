// The way back from two large mistakes in a row, with the default budget and data that cannot be compressed.

import * as fs from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { readHead } from '#service-manager/folder/replay.ts';
import { connectTo, eventually, startServer, temporaryFolder } from '../../support/processes.ts';
import { elect, firstFolder, listVersions } from './commands.ts';

const ROWS = 12_500;
const WAIT_MS = 300_000;

const fill = (rows: number): string => `create table t(x);
  with recursive c(i) as (select 1 union all select i + 1 from c where i < ${rows})
  insert into t select randomblob(4000) from c`;

/** Returns the number of rows after the statements. */
function execute(folder: string, statements = ''): unknown {
  const db = new DatabaseSync(join(folder, 'db'));
  db.exec(statements);
  const rows = db.prepare('select count(*) as n from t').get()?.n;
  db.close();
  return rows;
}

test('after a database of 50 MB was emptied and a wrong version restored, the last good one comes back', async (t) => {
  t.timeout(4 * WAIT_MS);
  const server = await startServer(t);
  const client = await connectTo(t, server);
  const [home, scratch, wrong] = [await firstFolder(t, server, 'db'), temporaryFolder(t), temporaryFolder(t)];
  execute(home, fill(ROWS));
  const holder = elect(server, 'db', home, [], 'echo started; exec sleep 1200');
  const starts = (count: number) =>
    eventually(() => `${holder.stdout}`.split('started').length > count, 'the service starts', WAIT_MS);
  const head = async () => (await readHead(client, 'db')).head!;
  const newChainIn = (side: number) =>
    eventually(async () => (await head()).side === side, 'a new chain', WAIT_MS);
  // No save pauses this process, so it replaces the database in one step.
  const change = async (statements: string): Promise<void> => {
    const { digest } = await head();
    fs.copyFileSync(join(home, 'db'), join(scratch, 'db'));
    execute(scratch, statements);
    fs.renameSync(join(scratch, 'db'), join(home, 'db'));
    await eventually(async () => (await head()).digest !== digest, 'a save', WAIT_MS);
  };
  const restore = async (version: string) =>
    t.like(await server.run(['folder', 'restore', 'db', version, '--folder', home]), { code: 0 });

  await starts(1);
  for (let row = 0; row < 3; row++) await change('insert into t values (1)');
  await change('pragma secure_delete = on; delete from t');
  await newChainIn(1);
  execute(wrong, fill(ROWS + 500));
  await restore(wrong);
  await newChainIn(0);

  // As the manual says: find the large change in the short list, and take the save below it.
  const saves = await listVersions(server, 'db', []);
  const mistake = saves.findIndex(({ changedBytes, isRestore }) => changedBytes > 40e6 && !isRestore);
  await restore(saves[mistake + 1]!.version);
  await starts(3);
  t.is(execute(home), ROWS + 3);
});
