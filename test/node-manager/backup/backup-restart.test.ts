// Windows refuses to truncate a file that is open for appending (fs__open in libuv). Wine allows it, so this imitates it.

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import test from 'ava';
import { BackupReader, writeBackup } from '#node-manager/backup/backup-file.ts';
import { temporaryFolder } from '../../support/processes.ts';

test.serial(
  'writeBackup: restarts where a file that is open for appending cannot be truncated',
  async (t) => {
    const { open } = fs.promises;
    const replaceOpen = (replacement: typeof open): void => {
      fs.promises.open = replacement;
      syncBuiltinESMExports();
    };
    t.teardown(() => replaceOpen(open));
    replaceOpen(async (path, flags, mode) => {
      const file = await open(path, flags, mode);
      if (String(flags).includes('a')) file.truncate = () => Promise.reject(new Error('EPERM'));
      return file;
    });
    const path = join(temporaryFolder(t), 'backup');
    await writeBackup(path, async (block, restart) => {
      await block(new Uint8Array(2_000_000));
      await restart();
      await block(Uint8Array.of(7));
    });
    const reader = await BackupReader.open(path);
    t.teardown(() => reader.close());
    t.deepEqual([await reader.block(), await reader.block()], [Uint8Array.of(7), new Uint8Array()]);
  },
);
