import test from 'ava';
import { stripExecutable } from '../../deploy/build/elf.ts';

interface Section {
  readonly type: number;
  readonly loaded: boolean;
  readonly bytes: string;
}

const NAMES = '\0.names\0';

/** An ELF file with the given sections in order, followed by the section name table. */
function elf(sections: readonly Section[]): Buffer {
  const all = [{ type: 0, loaded: false, bytes: '' }, ...sections, { type: 3, loaded: false, bytes: NAMES }];
  const header = Buffer.alloc(64);
  header.write('\x7fELF\x02\x01', 'latin1');
  let offset = header.length;
  const table = all.map((section) => {
    const entry = Buffer.alloc(64);
    entry.writeUInt32LE(section.type, 4);
    entry.writeBigUInt64LE(section.loaded ? 2n : 0n, 8);
    entry.writeBigUInt64LE(BigInt(offset), 24);
    entry.writeBigUInt64LE(BigInt(section.bytes.length), 32);
    offset += section.bytes.length;
    return entry;
  });
  header.writeBigUInt64LE(BigInt(offset), 40);
  header.writeUInt16LE(all.length, 60);
  header.writeUInt16LE(all.length - 1, 62);
  return Buffer.concat([header, Buffer.from(all.map((section) => section.bytes).join('')), ...table]);
}

const CODE = { type: 1, loaded: true, bytes: 'code' };
const DATA = { type: 1, loaded: true, bytes: 'data' };
const SYMBOLS = { type: 2, loaded: false, bytes: 'symbols of the program' };

test('stripExecutable: keeps the loaded sections and the name table, and drops the rest', (t) => {
  const stripped = stripExecutable(elf([CODE, DATA, SYMBOLS]));
  t.is(stripped.subarray(64, 72 + NAMES.length).toString(), `codedata${NAMES}`);
  t.false(stripped.includes('symbols'));
  const tableOffset = Number(stripped.readBigUInt64LE(40));
  t.is(stripped.readUInt16LE(60), 4);
  t.is(stripped.readUInt16LE(62), 3);
  t.is(stripped.length, tableOffset + 4 * 64);
  t.is(
    stripped.readBigUInt64LE(tableOffset + 3 * 64 + 24),
    72n,
    'the name table follows the last loaded section',
  );
  t.deepEqual(stripExecutable(stripped), stripped, 'stripping is idempotent');
});

test('stripExecutable: refuses other formats and unexpected section orders', (t) => {
  t.throws(() => stripExecutable(Buffer.from('#!/bin/sh\n')), { message: /not a 64-bit/ });
  t.throws(() => stripExecutable(elf([CODE, SYMBOLS, DATA])), { message: /do not come before/ });
});
