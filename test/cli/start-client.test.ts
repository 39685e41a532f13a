import test from 'ava';
import { loadCommands, MODULES_BY_FIRST_WORD } from '#cli/start-client.ts';
import { ALL_COMMANDS } from '../../bin/commands.ts';

const namesOf = (commands: typeof ALL_COMMANDS): string[] =>
  commands.map(({ words }) => words.join(' ')).sort();

test('a first word loads exactly the commands that the whole table has for it', async (t) => {
  for (const word of MODULES_BY_FIRST_WORD.keys()) {
    const expected = ALL_COMMANDS.filter(({ words }) => words[0] === word);
    t.not(expected.length, 0, word);
    t.deepEqual(namesOf(await loadCommands(word)), namesOf(expected), word);
  }
});
