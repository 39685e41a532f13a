// `bramble move` with real candidates. sim/services has it beside faults.

import { existsSync, renameSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { STAGING } from '#service-manager/folder/staging.ts';
import { eventually, sharedServer, temporaryFolder } from '../../support/processes.ts';
import { elect, firstFolder, queued, shows } from '../folder/commands.ts';
import { readFiles, writeFiles } from '../folder/support.ts';

const shared = sharedServer(test);

test.serial('a service moves with its files to the named node, past another standby', async (t) => {
  const server = shared();
  const start = (node: string, folder = temporaryFolder(t)) =>
    elect(server, 'a', folder, ['--client-name', node]);
  const first = start('pi1', await firstFolder(t, server, 'a'));
  await first.line(/^has first$/);
  const second = start('pi2');
  await queued(server, 'a');
  t.regex((await server.run(['move', 'a', 'pi3'])).stderr, /^Cannot move a: pi3 is not standing by/);
  const third = start('pi3');
  await eventually(async () => (await server.run(['move', 'a', 'Pi3.local'])).code === 0, 'it moves');
  await third.line(/^has first -stopped$/);
  t.like(await server.run(['move', 'a', 'pi3']), { code: 0 });
  t.deepEqual([second.stdout, second.stderr, first.hasEnded], ['', '', false]);
});

test.serial('a move is refused with its reason', async (t) => {
  const server = shared();
  const lead = ['--value', 'v', '--ttl', '30s', '--client-name', 'pi1'];
  await server.start(['elect', 'preferred', ...lead, '--prefer', 'pi1']).line(/\d/);
  await server.start(['elect', 'alone', ...lead]).line(/\d/);
  await server.hold('plain', '--ttl', '30s');
  const reasons = {
    plain: /neither bramble elect nor bramble vip/,
    preferred: /--prefer would/,
    alone: /no node is standing by/,
    typo: /no node holds it/,
  };
  for (const [name, reason] of Object.entries(reasons)) {
    const { code, stderr } = await server.run(['move', name]);
    t.regex(stderr, reason);
    t.is(code, 1);
  }
});

test.serial('a move is refused while the holder’s folder is gone, and works once it is back', async (t) => {
  const server = shared();
  const [one, away] = [await firstFolder(t, server, 'gone'), join(temporaryFolder(t), 'away')];
  await elect(server, 'gone', one, ['--client-name', 'pi1']).line(/^has first$/);
  const second = elect(server, 'gone', temporaryFolder(t), ['--client-name', 'pi2']);
  await queued(server, 'gone');
  renameSync(one, away);
  await shows(server, 'gone', /"state":"not saved".*move the folder back/);
  const { code, stderr } = await server.run(['move', 'gone']);
  t.regex(
    stderr,
    /are not saved, and would be lost: .*[^.]\. Correct that first; bramble status may say how/,
  );
  t.is(code, 1);
  renameSync(away, one);
  await eventually(async () => (await server.run(['move', 'gone'])).code === 0, 'it moves');
  await second.line(/^has first -stopped$/);
});

test.serial('a standby downloads a large folder before a restart or a move', async (t) => {
  const server = shared();
  const [one, two] = [await firstFolder(t, server, 'large'), temporaryFolder(t)];
  writeFiles(one, { data: Buffer.alloc(2e6, 'data') });
  writeFiles(two, { note: 'own' });
  const first = elect(server, 'large', one, ['--client-name', 'pi1']);
  await first.line(/^has first$/);
  const second = elect(server, 'large', two, ['--client-name', 'pi2']);
  await queued(server, 'large');
  t.like(await server.run(['prepare-move', 'large']), { code: 0, stderr: '' });
  await shows(server, 'large', /"state":"ok".*preparing a move to pi2/);
  t.deepEqual([readFiles(two), readFiles(one).note], [{ note: 'own' }, 'first\n']);
  const large = await open(join(two, STAGING, '0'));
  t.teardown(() => large.close());
  first.kill('SIGTERM');
  await second.line(/^has first -stopped$/);
  t.is(statSync(join(two, 'data')).ino, (await large.stat()).ino);

  const third = elect(server, 'large', one, ['--client-name', 'pi1']);
  await queued(server, 'large');
  t.like(await server.run(['move', 'large']), { code: 0 });
  await third.line(/^has first -stopped -stopped$/);
  t.regex(third.stderr, /for a planned move\.\nRestored/);
  t.false([one, two].some((folder) => existsSync(join(folder, STAGING))));
});
