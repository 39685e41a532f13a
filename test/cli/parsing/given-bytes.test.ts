import test from 'ava';
import { givenBytes } from '#core/cli/parsing/given-bytes.ts';

const commandLine = (): Uint8Array => Buffer.from('node\0append\0log\0a\xffb\0', 'latin1');
const bytes = (text: string): number[] => [...givenBytes(text, commandLine)];

test('givenBytes: an argument that is not UTF-8 is what was given, not what Node made of it', (t) => {
  t.deepEqual(bytes('a\uFFFDb'), [0x61, 0xff, 0x62]);
});

test('givenBytes: text stays what it is, also a U+FFFD that was given as such', (t) => {
  t.deepEqual(bytes('ä'), [0xc3, 0xa4]);
  t.deepEqual(bytes('\uFFFD'), [0xef, 0xbf, 0xbd]);
});
