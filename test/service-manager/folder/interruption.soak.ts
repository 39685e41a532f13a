// A restore that ends at each of its calls to the file system in turn.

import test from 'ava';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readCopies, readFiles, Service } from '../../cli/folder/support.ts';
import { connectTo, startServer } from '../../support/processes.ts';

test('a restore that is interrupted at any call loses no file, and the next one finishes it', async (t) => {
  const service = new Service(t, await connectTo(t, await startServer(t)));
  const saved = { a: 'saved', 'sub/b': 'saved' };
  const mine = { a: 'mine', 'sub/c': 'mine' };
  await (await service.first(saved)).stop();
  for (let allowed = 0, isDone = false; !isDone; allowed++) {
    const path = service.node({ ...mine, 'sub/x.log': 'stays' });
    const folder = new LocalFolder(path, ['*.log']);
    const at = folder.at.bind(folder);
    let calls = 0;
    // Every call to the file system needs a path, so from here on all fail, including the clean-up.
    folder.at = (each) => {
      if (++calls > allowed) throw new Error('power cut');
      return at(each);
    };
    const holder = await service.hold(path, { folder }).catch(() => null);
    await holder?.crash();
    isDone = calls <= allowed;
    await (await service.hold(path, { patterns: ['*.log'] })).crash();
    t.deepEqual(readFiles(path), { ...saved, 'sub/x.log': 'stays' }, `after ${allowed} calls`);
    t.deepEqual(readCopies(path)['original-1'], mine, `after ${allowed} calls`);
  }
});
