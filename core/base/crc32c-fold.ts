/**
 * CRC-32C of long inputs with WebAssembly's vector instructions. This file assembles the program and compiles it.
 *
 * It pays off only for large records. Microseconds of CPU on an AMD EPYC with Node 24.21:
 *
 *                                       tables   this
 *   64 KiB                                  45     12
 *   1 MiB                                  930    220
 *
 * Each server computes the checksum of a record's bytes twice: for its log and for the record's file. The server can do
 * nothing else meanwhile. For a record of 64 KiB this file saves 66 µs, out of 1,120 at the leader and 690 at a
 * follower. At startup, when the server compares up to 256 MiB of records with their checksums, it saves 0.2 s.
 *
 * A checksum is the remainder of a polynomial. So the first 128 bytes can be dropped if their contribution is added
 * (xor) to the next 128. Gopal et al., "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction"
 * (Intel, 2009), compute the contribution by multiplication. WebAssembly has no such multiplication, but it can look up
 * 16 nibbles at once. Plank et al., "Screaming Fast Galois Field Arithmetic Using Intel SIMD Instructions" (FAST '13),
 * multiply that way.
 *
 * A block has four rows of 32 bytes. The four bytes of a column can represent any 32-bit remainder; four bytes that
 * are 16 apart could not. So each nibble of a column moves into the same column of the next block, in the same way for
 * all columns.
 */

/**
 * Entry 8 × row + i holds the four bytes of a column, with the first row in the lowest byte. That column has the same
 * CRC remainder as bit i of `row` in the previous block.
 */
// biome-ignore format: a table
const FOLDED_COLUMNS = [
  0x108825e6, 0xb29011e0, 0x8d7754e4, 0x6dd23146, 0x44cf8d26, 0x89ad7955, 0xf7e63008, 0x0b70a2b2,
  0xdba44d7b, 0x53f45854, 0x38835f02, 0xee6d51ae, 0xabe63bd2, 0xbf9b0080, 0x97617624, 0x5515c140,
  0x06c13a78, 0x92e99b5a, 0x5e3678a5, 0xb08744cc, 0x8959febc, 0xfad6e945, 0x8e489c9b, 0xf4f42d0b,
  0x46beda51, 0x8d4fd7bb, 0xf2fabb4b, 0x9e103887, 0x4b1ce980, 0x058bea35, 0x0b25b773, 0x8912e255,
];

export const BLOCK_BYTES = 128;
export const FOLD_BYTES_MAX = 65_536;
const ROWS = [0, 1, 2, 3];
const ROW_BYTES = 32;
const VECTOR_BYTES = 16;
/** Indexes the two vectors of a row, and also the two nibbles of a byte. */
const HALVES = [0, 1];

/**
 * The memory holds three parts: the tables, the last block and the input. A table says what each of the 16 values of a
 * nibble in `row` adds to the row `to` of the next block.
 */
const tableOffset = (row: number, half: number, to: number): number =>
  VECTOR_BYTES * (8 * row + 4 * half + to);
const RESULT_OFFSET = VECTOR_BYTES * 32;
const INPUT_OFFSET = RESULT_OFFSET + BLOCK_BYTES;
const MEMORY_PAGES = 2;

const leb128 = (value: number): number[] =>
  value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...leb128(value >>> 7)];
const section = (id: number, content: readonly number[]): number[] => [
  id,
  ...leb128(content.length),
  ...content,
];

const localGet = (local: number): number[] => [0x20, local];
const localSet = (local: number): number[] => [0x21, local];
/** Emits i32.const. Its operand is a signed LEB128 number, so the last byte must be below 64. */
const i32Const = (value: number): number[] => [0x41, (value & 0x7f) | 0x80, value >>> 7];
const load = (offset: number): number[] => [0xfd, 0x00, 0, ...leb128(offset)];
const store = (offset: number): number[] => [0xfd, 0x0b, 0, ...leb128(offset)];
const SWIZZLE = [0xfd, 0x80, 0x02]; // i8x16.relaxed_swizzle
const SPLAT = [0xfd, 0x0f]; // i8x16.splat
const SHIFT_RIGHT = [0xfd, 0x6d]; // i8x16.shr_u
const AND = [0xfd, 0x4e];
const XOR = [0xfd, 0x51];

/** The function's local variables. Its parameters are the addresses of the current block and of the last one. */
const CURRENT_BLOCK = 0;
const LAST_BLOCK = 1;
const vector = (row: number, half: number): number => 2 + 2 * row + half;
const nibbles = (row: number, half: number): number => 10 + 2 * row + half;

function foldCode(): number[] {
  const offsetInBlock = (row: number, half: number): number => ROW_BYTES * row + VECTOR_BYTES * half;
  const loadFirst = (row: number, half: number): number[] => [
    ...[...localGet(CURRENT_BLOCK), ...load(offsetInBlock(row, half)), ...localSet(vector(row, half))],
  ];
  const split = (row: number, half: number): number[] => [
    ...[...localGet(vector(row, half)), ...i32Const(15), ...SPLAT, ...AND, ...localSet(nibbles(row, 0))],
    ...[...localGet(vector(row, half)), ...i32Const(4), ...SHIFT_RIGHT, ...localSet(nibbles(row, 1))],
  ];
  const add = (row: number, nibble: number, to: number): number[] => [
    ...[
      ...i32Const(0),
      ...load(tableOffset(row, nibble, to)),
      ...localGet(nibbles(row, nibble)),
      ...SWIZZLE,
      ...XOR,
    ],
  ];
  const move = (to: number, half: number): number[] => [
    ...[...localGet(CURRENT_BLOCK), ...load(offsetInBlock(to, half))],
    ...ROWS.flatMap((row) => HALVES.flatMap((nibble) => add(row, nibble, to))),
    ...localSet(vector(to, half)),
  ];
  const storeLast = (row: number, half: number): number[] => [
    ...[...i32Const(0), ...localGet(vector(row, half)), ...store(RESULT_OFFSET + offsetInBlock(row, half))],
  ];
  const forAll = (code: (row: number, half: number) => number[]): number[] =>
    HALVES.flatMap((half) => ROWS.flatMap((row) => code(row, half)));
  return [
    ...forAll(loadFirst),
    ...[0x03, 0x40], // loop
    ...[...localGet(CURRENT_BLOCK), ...i32Const(BLOCK_BYTES), 0x6a, ...localSet(CURRENT_BLOCK)],
    ...HALVES.flatMap((half) => [split, move].flatMap((code) => ROWS.flatMap((row) => code(row, half)))),
    ...[...localGet(CURRENT_BLOCK), ...localGet(LAST_BLOCK), 0x49, 0x0d, 0], // i32.lt_u, br_if
    0x0b,
    ...forAll(storeLast),
    0x0b,
  ];
}

/**
 * Returns the module's bytes (WebAssembly Core Specification 3.0, chapter 5). It exports the memory as `m` and the
 * function as `f`.
 */
function program(): Uint8Array<ArrayBuffer> {
  const code = [...[1, 16, 0x7b], ...foldCode()];
  return Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    ...section(1, [1, 0x60, 2, 0x7f, 0x7f, 0]),
    ...section(3, [1, 0]),
    ...section(5, [1, 0, MEMORY_PAGES]),
    ...section(7, [2, 1, 0x6d, 2, 0, 1, 0x66, 0, 0]),
    ...section(10, [1, ...leb128(code.length), ...code]),
  ]);
}

/** Node's types do not declare WebAssembly. */
interface WebAssemblyApi {
  readonly Module: new (bytes: Uint8Array<ArrayBuffer>) => object;
  readonly Instance: new (
    module: object,
  ) => {
    readonly exports: { readonly m: { readonly buffer: ArrayBuffer }; f(at: number, last: number): void };
  };
}

/**
 * Folds `bytes` into one block. `bytes` has at least two blocks and at most FOLD_BYTES_MAX bytes.
 *
 * The raw checksum of that block, continued from 0, equals the raw checksum of `bytes`, continued from `crc`. The next
 * call overwrites the result.
 */
export type Fold = (bytes: Uint8Array, crc: number) => Int32Array;

/** Returns null if these instructions are missing: before Node 21, on some processors, or with `--jitless`. */
export function compileFold(): Fold | null {
  const { WebAssembly } = globalThis as { WebAssembly?: WebAssemblyApi };
  if (WebAssembly === undefined) return null;
  let instance: InstanceType<WebAssemblyApi['Instance']>;
  try {
    instance = new WebAssembly.Instance(new WebAssembly.Module(program()));
  } catch {
    return null;
  }
  const { m: memory, f: fold } = instance.exports;
  const input = new Uint8Array(memory.buffer, INPUT_OFFSET);
  const first = new Int32Array(memory.buffer, INPUT_OFFSET, 1);
  const last = new Int32Array(memory.buffer, RESULT_OFFSET, BLOCK_BYTES / 4);
  fillTables(new Uint8Array(memory.buffer, 0, RESULT_OFFSET));
  return (bytes, crc) => {
    input.set(bytes);
    first[0] = (first[0] as number) ^ crc;
    fold(INPUT_OFFSET, INPUT_OFFSET + bytes.length - BLOCK_BYTES);
    return last;
  };
}

function fillTables(tables: Uint8Array): void {
  for (const row of ROWS) {
    for (const half of HALVES) {
      for (let nibble = 0; nibble < 16; nibble++) {
        const bits = [0, 1, 2, 3].filter((bit) => (nibble >>> bit) & 1);
        const column = bits.reduce(
          (sum, bit) => sum ^ (FOLDED_COLUMNS[8 * row + 4 * half + bit] as number),
          0,
        );
        for (const to of ROWS) tables[tableOffset(row, half, to) + nibble] = column >>> (8 * to);
      }
    }
  }
}
