// `bramble folder rename`, with real processes and a server.

import test from 'ava';
import { connect } from '#core/index.ts';
import { renameSaves } from '#service-manager/folder/rename.ts';
import { startServer, temporaryFolder } from '../../support/processes.ts';
import { elect, exported, firstFolder } from './commands.ts';
import { readFiles } from './support.ts';

test('saves and folders follow a new name, unless the old one has a holder or the new one a save', async (t) => {
  t.timeout(5 * 60_000);
  const server = await startServer(t);
  const client = await connect({ servers: [server.address], insecure: true });
  t.teardown(() => client.close());
  const [one, two] = [await firstFolder(t, server, 'old'), temporaryFolder(t)];
  for (const folder of [one, two]) await elect(server, 'old', folder, [], 'echo old >>note').ended;

  t.like(await server.run(['folder', 'rename', 'typo', 'new', '--folder', one]), { code: 1 });

  const holder = await connect({ servers: [server.address], insecure: true });
  await holder.lock('old', { ttlMs: 60_000 });
  await t.throwsAsync(
    renameSaves(client, 'old', 'new', 200).finally(() => holder.close()),
    { message: /"old" has a holder/ },
  );
  const head = JSON.parse((await client.kv.get('_bramble/folders/old'))!.value);
  await client.kv.put('_bramble/folders/taken', JSON.stringify({ ...head, digest: 'another' }));
  await t.throwsAsync(renameSaves(client, 'old', 'taken'), { message: /both have a save/ });

  for (const folder of [one, two]) {
    t.like(await server.run(['folder', 'rename', 'old', 'new', '--folder', folder]), { code: 0 });
    t.regex((await elect(server, 'new', folder, [], 'echo new >>note').ended).stderr, /Restored .*previous-/);
  }
  t.like(readFiles(await exported(t, server, 'new')), { note: 'first\nold\nold\nnew\nnew\n' });
  t.false((await client.logs.list()).some(({ guard }) => guard === 'old'));
});
