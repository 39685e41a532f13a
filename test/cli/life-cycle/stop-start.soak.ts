// `failover stop` and `failover start` with real candidates and folders. sim/services has them beside faults.

import { rmSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { sharedServer, temporaryFolder } from '../../support/processes.ts';
import { elect, firstFolder, queued, shows } from '../folder/commands.ts';

const shared = sharedServer(test);

test('a stopped service resumes with its edits, or elsewhere from its save', async (t) => {
  const server = shared();
  const folder = await firstFolder(t, server, 'a');
  const first = elect(server, 'a', folder, ['--client-name', 'pi1']);
  await first.line(/^has first$/);
  const second = elect(server, 'a', temporaryFolder(t), ['--client-name', 'pi2']);
  await queued(server, 'a');
  const stopAndEdit = async (note: string): Promise<void> => {
    const { stdout } = await server.run(['failover', 'stop', 'a', '--json']);
    t.deepEqual(JSON.parse(`${stdout}`), { name: 'a', node: 'pi1', folder });
    rmSync(`${folder}/.bramble`, { recursive: true });
    writeFileSync(`${folder}/note`, note);
  };
  await stopAndEdit('edited\n');
  await shows(server, 'a', /"state":"stopped"/);
  t.regex((await server.run(['move', 'a'])).stderr, /it is stopped on pi1/);
  t.like(await server.run(['failover', 'start', 'a']), { code: 0 });
  await first.line(/^has edited$/);

  await stopAndEdit('abandoned\n');
  first.kill('SIGTERM');
  t.like(await first.ended, { code: 143 });
  t.is(second.stdout, '');
  t.like(await server.run(['failover', 'start', 'a', 'pi2']), { code: 0 });
  await second.line(/^has edited -stopped$/);
  elect(server, 'a', folder, ['--client-name', 'pi1']);
  await shows(server, 'a', /"state":"newer files"/);
});

test('a name that nobody holds can be neither stopped nor started', async (t) => {
  for (const verb of ['stop', 'start']) {
    const { code, stderr } = await shared().run(['failover', verb, 'typo']);
    t.regex(stderr, /no node holds it, or no service has that name/);
    t.is(code, 1);
  }
});
