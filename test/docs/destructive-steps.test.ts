// A page or a playbook that names a command which erases a node must say what is lost, and how to keep it.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { CLONE_ADVICE, ERASE_ADVICE } from '#host/installation/advice.ts';
import { ROOT } from '../../deploy/build/places.ts';

const ERASES = /(?:run|with|sudo) `?(?:sudo )?(?:apt purge|reset\.yml)|volume rm|delete pvc/i;
const isExplained = (text: string): boolean => /delet|erase/i.test(text) && /keep|back ?up/i.test(text);

/** A table row, a task or check of a playbook, or a paragraph with the code block that follows it. */
const passagesOf = (text: string): string[] => text.split(/\n\n(?!```)|\n(?=\|)|\n(?= *- (?:ok|name):)/);

test('every passage that recommends erasing a node says what is lost and how to keep it', (t) => {
  const paths = globSync(
    [
      'README.md',
      'docs/**/*.md',
      'ansible/roles/*/tasks/*.yml',
      '{host,service-manager,node-manager,cli}/**/*.ts',
    ],
    {
      cwd: ROOT,
    },
  );
  const passages = paths
    .filter((path) => path !== join('host', 'installation', 'advice.ts'))
    .flatMap((path) => passagesOf(readFileSync(join(ROOT, path), 'utf8')));
  const advice = [...passages, ERASE_ADVICE, CLONE_ADVICE].filter((text) => ERASES.test(text));
  t.true(advice.length > 5);
  t.deepEqual(
    advice.filter((text) => !isExplained(text)),
    [],
  );
});
