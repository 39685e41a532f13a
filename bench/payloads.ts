// The records and values that the load generators write. harness/payloads.go produces the same bytes, so that no system
// gets data that it could compress better than another's.

import { createCipheriv } from 'node:crypto';

/** Records repeat only after this many bytes, which is beyond the window of a fast compressor. */
const POOL_BYTES = 8 * 1_048_576;

/** The key stream of AES-128-CTR with a key and counter of zeros. */
const pool = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(
  Buffer.alloc(POOL_BYTES),
);
let records = 0;

/** The next random record. */
export function nextRecord(sizeBytes: number): Uint8Array {
  const offset = (records++ % Math.floor(POOL_BYTES / sizeBytes)) * sizeBytes;
  return pool.subarray(offset, offset + sizeBytes);
}

/** A random string, for values and jobs. */
export function randomText(sizeBytes: number): string {
  return pool.toString('base64url', 0, sizeBytes).slice(0, sizeBytes);
}
