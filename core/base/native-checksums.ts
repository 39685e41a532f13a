/**
 * Finds the checksums of node:zlib, which are several times faster than tables for long inputs.
 *
 * The module is looked up instead of imported, because browsers run this layer too. They have neither function, and Bun
 * and Deno lack `crc32c`. Both are pure, so a simulation gives the same results with and without them.
 */

type Checksum = (bytes: Uint8Array, seed: number) => number;

interface Zlib {
  readonly crc32?: Checksum;
  readonly crc32c?: Checksum;
}

/** For shorter inputs, the call costs more than it saves. */
export const NATIVE_BYTES_MIN = 256;

let zlib: Zlib | undefined;

/** Loads the module at the first call, so that a program without long inputs starts sooner. */
export function nativeChecksums(): Zlib {
  const runtime = globalThis as { process?: { getBuiltinModule?(name: string): unknown } };
  zlib ??= (runtime.process?.getBuiltinModule?.('node:zlib') as Zlib | undefined) ?? {};
  return zlib;
}
