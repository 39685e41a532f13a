// A holder's card loses its power just after the service has recreated a file without fsync.

import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { writeFirstMark } from '#service-manager/folder/markers.ts';
import { elect, shows } from '../../cli/folder/commands.ts';
import { readCopies, readFiles, Service, writeFiles } from '../../cli/folder/support.ts';
import { Card } from '../../support/card.ts';
import { connectTo, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);

async function afterCut(t: ExecutionContext, { isAhead = false, isFull = false } = {}) {
  const card = new Card(t, { sizeMiB: 32, commitSeconds: 600 });
  const service = new Service(t, await connectTo(t, server()));
  const [{ name }, path] = [service, join(card.path, 'files')];
  writeFiles(path, { note: 'good' });
  await writeFirstMark(new LocalFolder(path, []), { name, mayBeEmpty: false });
  const { saver, crash } = await service.hold(path);
  if (isAhead) await saver.markAhead();
  rmSync(join(path, 'note'));
  writeFiles(path, { note: 'better' });
  card.commitJournal();
  await Card.cutPower(card);
  await crash();
  t.deepEqual(readFiles(path), { note: '' });
  // A sync frees the blocks that ext4 has only reserved.
  for (const filler of isFull ? ['a', 'b'] : []) {
    spawnSync('dd', ['if=/dev/zero', `of=${card.path}/${filler}`, 'bs=4k']);
    card.sync();
  }
  return { name, path, found: await elect(server(), name, path).line(/^has/) };
}

test.serial(
  'the service finds the saved file, and status reports the copy until it is deleted',
  async (t) => {
    const { name, path, found } = await afterCut(t);
    t.is(found, 'has good');
    await shows(server(), name, /continued from the last save; the local files are in [^ ]*damaged-1/);
    rmSync(join(path, '.bramble/damaged-1'), { recursive: true });
    await shows(server(), name, /"state":"ok"/);
  },
);

test.serial('newer files stay, and status names the empty one', async (t) => {
  const { name, path, found } = await afterCut(t, { isAhead: true });
  t.is(found, 'has');
  await shows(server(), name, /note\\" was empty after a power cut.*salvaged-1\/note/);
  t.deepEqual(readCopies(path), { 'salvaged-1': { note: 'good' } });
});

test.serial('on a full card, the service starts, and status names the empty file', async (t) => {
  const { name, found } = await afterCut(t, { isFull: true });
  t.is(found, 'has');
  await shows(server(), name, /unclean shutdown has left \\"note/);
});
