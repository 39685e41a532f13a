import test from 'ava';
import type { FileSystem } from '#core/storage/fs/file-system.ts';
import { HandleCache } from '#core/storage/fs/handle-cache.ts';

test('HandleCache: keeps a file open while it is in use, and closes another one to make room', async (t) => {
  const closed: string[] = [];
  const open = async (path: string) => ({ close: async () => void closed.push(path) });
  const onError = (error: unknown) => t.fail(String(error));
  const handles = new HandleCache({ open } as unknown as FileSystem, { onError, countMax: 1 });
  await handles.use('a', async () => {
    await handles.use('b', async () => {});
    await new Promise((resolve) => setImmediate(resolve));
    t.deepEqual(closed, ['b']);
  });
  await handles.close();
  t.deepEqual(closed, ['b', 'a']);
});
