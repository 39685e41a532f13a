import { execFileSync } from 'node:child_process';
import test from 'ava';
import { shellWord } from '#core/cli/parsing/paths.ts';

test('shellWord: a shell reads the path that was meant, and a plain one stays as it is', (t) => {
  t.is(shellWord('/var/lib/bramble-1.0'), '/var/lib/bramble-1.0');
  for (const path of ["my lab/it's $HOME", '', 'a\nb']) {
    t.is(execFileSync('sh', ['-c', `printf %s ${shellWord(path)}`], { encoding: 'utf8' }), path);
  }
});
