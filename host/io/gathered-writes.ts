/** Joins small writes to stdout, because a system call for each record would cost more than reading the record. */

import type { Output } from './output.ts';

const GATHERED_BYTES_MAX = 65_536;

export type Write = (data: Uint8Array) => Promise<void>;

/** What `work` writes leaves as soon as it waits for anything else, and before this call settles. */
export async function withGatheredWrites(
  output: Pick<Output, 'write'>,
  work: (write: Write) => Promise<void>,
): Promise<void> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  let written = Promise.resolve();
  const flush = (): Promise<void> => {
    if (parts.length > 0) written = output.write(Buffer.concat(parts.splice(0)));
    bytes = 0;
    return written;
  };
  try {
    await work((data) => {
      if (parts.push(data) === 1) setImmediate(flush);
      bytes += data.length;
      return bytes >= GATHERED_BYTES_MAX ? flush() : written;
    });
  } finally {
    await flush();
  }
}
