// The `folder` commands with the name of a service's unit or container. test/deploy has services with real units.

import { join } from 'node:path';
import test from 'ava';
import { connect } from '#core/index.ts';
import { stateKey } from '#service-manager/records/life-cycles.ts';
import { startServer, temporaryFolder } from '../../support/processes.ts';
import { elect, exported, firstFolder, rowOf } from './commands.ts';
import { readFiles } from './support.ts';

test('an alias names a service, unless a save, a backup or a folder has that name', async (t) => {
  t.timeout(5 * 60_000);
  const server = await startServer(t);
  const client = await connect({ servers: [server.address], insecure: true });
  t.teardown(() => client.close());
  const run = (...words: string[]) => server.run(['folder', ...words]);
  const report = (lock: string) =>
    client.kv.put(stateKey(lock, 1), JSON.stringify({ node: 'pi1', state: 'not-ready', alias: 'broker' }));
  const save = async (name: string): Promise<string> => {
    const folder = await firstFolder(t, server, name);
    await elect(server, name, folder, [], `echo ${name} >note`).ended;
    return folder;
  };
  const note = async (name: string) => readFiles(await exported(t, server, name)).note;
  const [mqtt, broker] = [await save('mqtt'), await save('broker')];
  const backup = join(temporaryFolder(t), 'both.backup');
  await server.run(['backup', backup]);
  await report('mqtt');
  t.false('alias' in (await rowOf(server, 'mqtt'))!);

  t.is(await note('broker'), 'broker\n');
  t.regex((await run('delete', 'broker')).stderr, /Deleted the saves of "broker"/);
  t.is(await note('broker'), 'mqtt\n');
  t.regex((await run('restore', 'broker', 'last-save', '--folder', mqtt)).stderr, /starts "mqtt"/);
  t.regex(`${(await run('history', 'broker')).stdout}`, /last-save/);
  t.regex(
    `${(await run('history', 'broker', '--backup', backup)).stdout}`,
    /^VERSION.*\n.*both.backup.* 7 B *\n$/,
  );

  await report('second');
  const ambiguous = await run('delete', 'broker');
  t.is(ambiguous.code, 1);
  t.regex(ambiguous.stderr, /ambiguous, because mqtt and second/);

  t.regex((await run('restore', 'broker', 'this-node', '--folder', broker)).stderr, /starts "broker"/);
  t.is(await note('mqtt'), 'mqtt\n');
});
