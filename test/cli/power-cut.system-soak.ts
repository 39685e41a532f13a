// What a command has confirmed survives a power cut. deploy/power-cut.system-soak.ts has the commands that need systemd.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Card } from '../support/card.ts';
import { describeTree } from '../support/file-tree.ts';
import { connectTo, startServer } from '../support/processes.ts';
import { Service, writeFiles } from './folder/support.ts';

test.serial('a card loses what was not synced, and can turn read-only or fail', async (t) => {
  const card = new Card(t, { commitSeconds: 600 });
  writeFiles(card.path, { emptied: 'text' });
  card.commitJournal();
  writeFiles(card.path, { lost: 'text' });
  const predicted = card.afterPowerCut(describeTree);
  await Card.cutPower(card);
  t.is(readFileSync(join(card.path, 'emptied'), 'utf8'), '');
  t.false(existsSync(join(card.path, 'lost')));
  t.deepEqual(describeTree(card.path), predicted);
  const write = () => writeFileSync(join(card.path, 'new'), 'text');
  card.turnReadOnly();
  t.throws(write, { code: 'EROFS' });
  await Card.cutPower(card);
  card.fail();
  t.throws(write, { code: 'EIO' });
});

test.serial('a power cut just after a command changes none of its files', async (t) => {
  const card = new Card(t, { commitSeconds: 600 });
  const server = await startServer(t);
  const service = new Service(t, await connectTo(t, server), 'shop');
  await (await service.first({ 'lists/today': 'milk' })).stop();
  writeFiles(card.path, { 'first/note': 'text', 'shop/lists/today': 'tea', 'archive/lists/today': 'bread' });
  await (await service.hold(join(card.path, 'shop'))).stop();
  card.sync();
  for (const command of [
    'key new cluster.key',
    'key derive cluster.key client.key --role client',
    'gateway token kept --tokens tokens.json',
    'gateway token leaked --tokens tokens.json',
    'gateway limit kept --keys 10 --tokens tokens.json',
    'gateway token revoke leaked --tokens tokens.json',
    'backup nightly.backup',
    'restore nightly.backup --data restored/data',
    'folder init notes first',
    'folder export shop exports/shop',
    'folder restore shop ./archive --folder shop',
  ]) {
    const before = describeTree(card.path);
    const { code, stderr } = await server.run(command.split(' '), { folder: card.path });
    t.is(code, 0, stderr);
    const confirmed = describeTree(card.path);
    t.notDeepEqual(confirmed, before, command);
    await Card.cutPower(card);
    t.deepEqual(describeTree(card.path), confirmed, command);
  }
});
