// A mutation edits the source by its text, so it must follow each change of that text.

import { readFile } from 'node:fs/promises';
import test from 'ava';
import { MUTATIONS } from '../../sim/mutations/index.ts';
import { mutationEdits } from '../../sim/mutations/mutation.ts';

test('mutation: each pattern occurs exactly once in its file', async (t) => {
  for (const { title, file, from } of MUTATIONS.flatMap((candidate) =>
    mutationEdits(candidate).map((edit) => ({ ...candidate, ...edit })),
  )) {
    const source = await readFile(new URL(`../../${file}`, import.meta.url), 'utf8');
    t.is(source.split(from).length - 1, 1, `${title}: ${from}`);
  }
});
