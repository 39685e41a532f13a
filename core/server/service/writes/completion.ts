/** Fills in the fields that the leader decides before it proposes an operation, so that all replicas apply it alike. */

import { hex, Writer } from '../../../base/bytes.ts';
import { COURSEWORK_TTL_MS, DIGEST_BYTES, TTL_MIN_MS } from '../../../base/limits.ts';
import type { Operation, TransactionWrite, WriteOperation } from '../../../state-machine/commands.ts';
import { OPERATION } from '../../../wire/operation-codec.ts';
import type { Crypto } from '../../../wire/seal.ts';
import { isPlainWrite } from '../../../wire/traits.ts';
import type { ReplicatedState } from '../../replica/interface.ts';

type Once = Extract<Operation, { type: 'once' }>;

export interface CompletionContext {
  readonly replica: Pick<ReplicatedState, 'machine'>;
  readonly crypto: Pick<Crypto, 'digest'>;
}

/**
 * Raises a short TTL to one that survives a failover, computes the digest that goes with an idempotency key, and marks
 * the writes whose meaning differs from that of older stored entries. The digest is that of the client's request.
 */
export function completeOperation(
  operation: Operation,
  session: number,
  context: CompletionContext,
): Operation {
  if (operation.type === 'once')
    return {
      ...operation,
      digest: digestOf(operation, context),
      operation: completeWrite(operation.operation),
    };
  if (operation.type === 'if-held' || isPlainWrite(operation)) return completeWrite(operation);
  if (operation.type !== 'acquire') return operation;
  const ttlMsMin =
    context.replica.machine.profileOf(session) === 'coursework' ? COURSEWORK_TTL_MS : TTL_MIN_MS;
  return operation.ttlMs >= ttlMsMin ? operation : { ...operation, ttlMs: ttlMsMin };
}

function completeWrite<Write extends WriteOperation>(write: Write): Write {
  if (write.type === 'fenced' || write.type === 'if-held')
    return { ...write, operation: completeWrite(write.operation) };
  if (write.type === 'batch') return { ...write, writes: write.writes.map(completeStep) };
  return write.type === 'keep-log' ? { ...write, keepsAges: true } : write;
}

function completeStep(step: TransactionWrite): TransactionWrite {
  return step.type === 'kv-add' ? { ...step, keepsLifetime: true } : step;
}

/**
 * Two requests are equal if their digests are. The digest excludes the fencing tokens, so that the next holder of a lock
 * can retry its predecessor's write. A write of ephemeral keys is the exception: they are deleted with the grant, so
 * the cached result would report keys that no longer exist.
 */
function digestOf(once: Once, { crypto }: CompletionContext): string {
  const operation = once.operation.type === 'if-held' ? once.operation.operation : once.operation;
  const digest = (write: WriteOperation): string => {
    const writer = new Writer();
    OPERATION.write(writer, write);
    return hex(crypto.digest(writer.finish()).subarray(0, DIGEST_BYTES));
  };
  if (operation.type === 'fenced') return digest(operation.operation);
  const hasEphemeralKeys =
    operation.type === 'batch' && operation.writes.some(({ type }) => type === 'kv-bind');
  return digest('fence' in operation && !hasEphemeralKeys ? { ...operation, fence: null } : operation);
}
