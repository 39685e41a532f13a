// Servers with stable host names and changing addresses, as in containers.

import { execFile } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { ENTRY, freePort, temporaryFolder } from '../support/processes.ts';

test('server: servers that know each other by name find each other after all addresses change, and after one does', async (t) => {
  const script = fileURLToPath(new URL('./servers-by-name.sh', import.meta.url));
  const port = String(await freePort());
  const args = ['-m', script, process.execPath, ENTRY, temporaryFolder(t), port];
  const { stdout } = await promisify(execFile)('unshare', args);
  t.deepEqual(stdout.trim().split('\n'), [
    '127.0.0.11 127.0.0.12 127.0.0.13',
    'value',
    '127.0.0.21 127.0.0.22 127.0.0.23',
    '127.0.0.21 127.0.0.32 127.0.0.23',
  ]);
});
