// A holder whose ext4 file system has failed. sim/services covers the combinations.

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Card } from '../../support/card.ts';
import { sharedServer, type Teardown, temporaryFolder } from '../../support/processes.ts';
import { elect, firstFolder, shows } from '../folder/commands.ts';

const shared = sharedServer(test);
const as = (node: string): string[] => ['--client-name', node, '--ttl', '30s'];

/** pi1 runs the service alone, and has a change that no save has. */
async function holdOnCard(t: Teardown, name: string) {
  const [server, card] = [shared(), new Card(t)];
  const folder = join(card.path, name);
  mkdirSync(folder);
  await firstFolder(t, server, name, folder);
  const args = ['elect', name, ...as('pi1'), '--folder', folder, '--save-interval', '1h'];
  const start = () =>
    server.start([...args, '--', 'sh', '-c', 'echo started; exec sleep 600'], {
      environment: card.environment,
    });
  const holder = start();
  await holder.line(/^started$/);
  writeFileSync(join(folder, 'note'), 'second\n');
  card.sync();
  return { server, card, holder, start };
}

test('a holder on a read-only disk runs until a standby is ready, saves, and is then not ready', async (t) => {
  const { server, card, holder } = await holdOnCard(t, 'a');
  card.turnReadOnly();
  await shows(server, 'a', /"failure","state":"disk failing".*on pi1, the folder’s disk is read-only/);
  await elect(server, 'a', temporaryFolder(t), as('pi2')).line(/^has second$/);
  await shows(server, 'a', /"warning","state":"disk failing".*"standbys":\[\].*pi1 is not ready/);
  t.false(holder.hasEnded);
  t.notRegex(holder.stderr, /internal error/);
});

test('after I/O errors, the service continues from its last save, and the unsaved files are reported and kept', async (t) => {
  const { server, card, holder, start } = await holdOnCard(t, 'b');
  const other = temporaryFolder(t);
  card.fail();
  await elect(server, 'b', other, as('pi2')).line(/^has first$/);
  await shows(server, 'b', /"newer files".*on pi1, which could not make its final save.*I\/O errors/);
  t.notRegex(holder.stderr, /internal error/);
  await Card.cutPower(card);
  writeFileSync(join(other, 'note'), 'third\n');
  start();
  await shows(server, 'b', /"newer files".*\.bramble\/newer-1 on pi1/);
});

test('a standby that has never held the service is not ready on a failed disk, and has written nothing', async (t) => {
  const [server, card] = [shared(), new Card(t)];
  await elect(server, 'c', await firstFolder(t, server, 'c'), as('pi1')).line(/^has first$/);
  const folder = join(card.path, 'c');
  mkdirSync(folder);
  elect(server, 'c', folder, as('pi2'));
  await shows(server, 'c', /"state":"ok".*"standbys":\["/);
  t.deepEqual(readdirSync(folder), []);
  card.turnReadOnly();
  await shows(server, 'c', /"warning","state":"disk failing".*"standbys":\[\].*pi2 is not ready/);
});
