/** The `Bramble-Token` header on a route that writes no data, so that the servers cannot check it as part of a write. */

import { type Client, CODES } from 'bramble';
import { refused } from '../http/problem.ts';

export interface LockToken {
  readonly lock: string;
  readonly token: number;
}

/** Splits a valid `LOCK:TOKEN`. The name of a lock may contain colons. */
export function parseFence(header: string): LockToken {
  const colon = header.lastIndexOf(':');
  return { lock: header.slice(0, colon), token: Number(header.slice(colon + 1)) };
}

/** Throws 409 unless a client holds the lock with this fencing token. */
export async function checkFence(client: Client, { lock, token }: LockToken): Promise<void> {
  if ((await client.locks.find(lock))?.grants.some((grant) => grant.token === token)) return;
  throw refused(
    CODES.notHolder,
    'lease-ended',
    `The fencing token ${token} of lock "${lock}" is not current`,
  );
}
