import test from 'ava';
import { CLIENT_NAME_CHARACTERS_MAX, isClientName, toClientName } from '#core/base/client-name.ts';

test('toClientName: converts any string to a valid name, or to null if no valid character remains', (t) => {
  const right = '\u202e';
  const cases: [string, string | null][] = [
    ['backup.sh', 'backup.sh'],
    ['  Zoë’s\tlaptop\r\n', 'Zoë’s laptop'],
    ['\x1b[31mred\x07', '[31mred'],
    [`a${right}b`, 'a b'],
    ['half \ud83d', 'half'],
    ['👩‍💻 <b>', '👩‍💻 <b>'],
    ['', null],
    [' \n\x00 ', null],
  ];
  for (const [text, name] of cases) {
    t.is(toClientName(text), name, JSON.stringify(text));
    if (name !== null) t.true(isClientName(name), name);
  }
  t.is([...(toClientName('🐢'.repeat(1_000_000)) ?? '')].length, CLIENT_NAME_CHARACTERS_MAX);
});

test('isClientName: refuses control characters, the empty name and names that are too long', (t) => {
  const longest = 'x'.repeat(CLIENT_NAME_CHARACTERS_MAX);
  t.true(isClientName(longest));
  for (const text of ['', `${longest}x`, 'a\nb', 'a\x1b[2Jb', 'a\u2028b', 'a\u202eb'])
    t.false(isClientName(text));
});
