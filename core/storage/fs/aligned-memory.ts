/** Buffers for direct I/O (O_DIRECT, open(2)), which must be aligned to a sector. */

/** The size of a buffer: one page of WebAssembly memory. */
export const ALIGNED_BYTES = 65_536;

/** Node's types do not declare WebAssembly. */
interface WebAssemblyApi {
  readonly Memory: new (pages: {
    readonly initial: number;
    readonly maximum: number;
  }) => { readonly buffer: ArrayBuffer };
}

/**
 * Returned buffers, for reuse. Each reserves 10 GB of address space until it is garbage collected, and a process on a
 * Raspberry Pi may have only 512 GB.
 */
const freeBuffers: Uint8Array[] = [];

/**
 * In Node only WebAssembly memory is always aligned. Returns null if the platform has no direct I/O, WebAssembly is
 * unavailable, or the address space is exhausted.
 */
export function takeAlignedMemory(): Uint8Array | null {
  const reused = freeBuffers.pop();
  if (reused !== undefined) return reused;
  const { WebAssembly } = globalThis as unknown as { WebAssembly?: WebAssemblyApi };
  if (process.platform !== 'linux' || WebAssembly === undefined) return null;
  try {
    return new Uint8Array(new WebAssembly.Memory({ initial: 1, maximum: 1 }).buffer);
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

export function returnAlignedMemory(memory: Uint8Array): void {
  freeBuffers.push(memory);
}
