import { execFileSync } from 'node:child_process';
import test from 'ava';
import { shellWord } from '#host/parsing/paths.ts';

test('shellWord: quotes special characters for a shell, and leaves a plain path unchanged', (t) => {
  t.is(shellWord('/var/lib/bramble-1.0'), '/var/lib/bramble-1.0');
  for (const path of ["my lab/it's $HOME", '', 'a\nb']) {
    t.is(execFileSync('sh', ['-c', `printf %s ${shellWord(path)}`], { encoding: 'utf8' }), path);
  }
});
