import { chmodSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { tokenWarning } from '../../agent/token.ts';
import { bramble, temporaryFolder } from '../support/processes.ts';

test('tokenWarning: warns about a token file that other users can read, and says how to fix it', (t) => {
  const path = join(temporaryFolder(t), 'agent.token');
  writeFileSync(path, 'a-token-for-tests-only\n');
  chmodSync(path, 0o644);
  t.regex(tokenWarning(path) ?? '', /has mode 0644, so others can read it: run chmod 600/);
  chmodSync(path, 0o600);
  t.is(tokenWarning(path), null);
});

test('bramble agent: a token file that cannot be read is bad configuration', async (t) => {
  const path = join(temporaryFolder(t), 'agent.token');
  symlinkSync(path, path);
  const said = await bramble(t, [
    'agent',
    '--node',
    'n1',
    '--server',
    '127.0.0.1:1',
    '--insecure',
    '--token-file',
    path,
  ]);
  t.is(said.code, 78);
  t.regex(said.stderr, /^Cannot read the token file /);
});
