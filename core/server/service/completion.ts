/** What the leader adds to a client's operation before it proposes it, so that all replicas decide the same. */

import { hex, Writer } from '../../base/bytes.ts';
import { COURSEWORK_TTL_MS, DIGEST_BYTES, TTL_MIN_MS } from '../../base/limits.ts';
import type { Operation, WriteOperation } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import { encodeOperation } from '../../wire/operation-codec.ts';
import type { Crypto } from '../../wire/seal.ts';

type Once = Extract<Operation, { type: 'once' }>;

export interface Proposer {
  readonly machine: () => Machine;
  readonly version: () => number;
  readonly crypto: Pick<Crypto, 'digest'>;
}

/** Raises a short TTL to one that survives a failover, and computes the digest that goes with an idempotency key. */
export function completed(operation: Operation, session: number, leader: Proposer): Operation {
  switch (operation.type) {
    case 'once':
      return {
        ...operation,
        digest: digestOf(operation, leader),
        operation: completedWrite(operation.operation, leader),
      };
    case 'keep-log':
      return completedWrite(operation, leader);
    case 'acquire': {
      const floor = leader.machine().profileOf(session) === 'coursework' ? COURSEWORK_TTL_MS : TTL_MIN_MS;
      return operation.ttlMs >= floor ? operation : { ...operation, ttlMs: floor };
    }
    default:
      return operation;
  }
}

function completedWrite(write: WriteOperation, leader: Proposer): WriteOperation {
  return write.type === 'keep-log' && leader.version() >= 5 ? { ...write, keepsAges: true } : write;
}

/**
 * Two requests are the same if their digests are. The digest leaves out the fencing token, so that the next holder of a
 * lock can retry the write of the last one. A write that binds keys is the exception: its keys end with its grant, so
 * the first response would report keys that are gone.
 */
function digestOf({ key, operation }: Once, { crypto, machine }: Proposer): string {
  const digest = (write: WriteOperation): string => {
    const writer = new Writer();
    encodeOperation(writer, write);
    return hex(crypto.digest(writer.finish()).subarray(0, DIGEST_BYTES));
  };
  if (operation.type === 'fenced') return digest(operation.operation);
  const unfenced = digest('fence' in operation ? { ...operation, fence: null } : operation);
  if (operation.type !== 'batch' || !operation.writes.some(({ type }) => type === 'kv-bind')) return unfenced;
  // During an upgrade, a leader of an earlier release may have executed this very write under the digest without token.
  const isRetry = typeof key === 'string' && machine().firstAnswers.digestOf(key) === unfenced;
  return isRetry && machine().kv.hasBound(operation.fence?.token ?? 0) ? unfenced : digest(operation);
}

/** Whether the effect of an operation depends on the cluster's time. */
export function needsTime(operation: Operation, machine: Machine): boolean {
  const isAged = (log: string): boolean => machine.keeps.get(log).ageMs !== undefined;
  switch (operation.type) {
    case 'once':
    case 'new-client-id':
      return true;
    case 'create-log':
    case 'keep-log':
      return operation.keep?.ageMs !== undefined;
    case 'append':
      return isAged(operation.log);
    case 'batch':
      return operation.writes.some(
        (write) => write.type === 'kv-expire' || (write.type === 'append' && isAged(write.log)),
      );
    default:
      return false;
  }
}
