import test from 'ava';
import { rawArgumentBytes } from '#host/parsing/raw-arguments.ts';

const commandLine = (): Uint8Array => Buffer.from('node\0append\0log\0a\xffb\0', 'latin1');
const bytes = (text: string): number[] => [...rawArgumentBytes(text, commandLine)];

test("rawArgumentBytes: returns the original bytes of an argument that is not UTF-8, not Node's decoding of them", (t) => {
  t.deepEqual(bytes('a\uFFFDb'), [0x61, 0xff, 0x62]);
});

test('rawArgumentBytes: leaves valid text unchanged, even a U+FFFD that the user really gave', (t) => {
  t.deepEqual(bytes('ä'), [0xc3, 0xa4]);
  t.deepEqual(bytes('\uFFFD'), [0xef, 0xbf, 0xbd]);
});
