/** Writes that any client may retry: under an idempotency key, or under a client id and a sequence number. */

import { CODES } from '../../base/codes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { RefusedError, UsageError } from '../../base/errors.ts';
import { CLIENT_ID_SALT_DIGITS } from '../../base/limits.ts';
import type { Entropy } from '../../base/ports.ts';
import type { BatchWrite, Operation, WriteOperation } from '../../state-machine/commands.ts';
import { checkIdempotencyKey, shown } from '../arguments.ts';
import { CHECK_OPTIONS } from '../option-names.ts';
import { refusal } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';

const SALTS = 10 ** CLIENT_ID_SALT_DIGITS;

export interface SenderOptions {
  /**
   * For a program that writes for others, such as a gateway: whose write this is. When the tables of idempotency keys
   * and client ids are nearly full, each sender gets its share, and a client id works only for the sender that got it.
   * By default the sender is this client.
   */
  readonly sender?: string | undefined;
}

export interface OnceOptions extends SenderOptions {
  /**
   * 1 to 255 printable ASCII characters, new for each request. If the cluster has answered a request with this key and
   * the same content, within ten minutes and to whatever client, the call gets that answer and nothing happens again.
   *
   * So after an UnknownOutcomeError, repeat the call with the same key. After a definite refusal take a new key: the
   * refusal would be repeated.
   */
  readonly idempotencyKey?: string | undefined;
  /** An id from `newClientId`. With `sequence` it replaces `idempotencyKey`, and any number of writes cost no more state. */
  readonly clientId?: string | undefined;
  /**
   * The number of this write under `clientId`, from 1. A retry gets the first response while its number is among the 8
   * up to the highest one used. An older number fails with `sequence-too-old`, and an expired id with
   * `client-id-unknown`. Neither is executed, and neither says whether an earlier call was.
   */
  readonly sequence?: number | undefined;
}

/**
 * The operation under the caller's idempotency key or sequence number, if there is one.
 *
 * @throws UsageError if these options are malformed
 */
export function once(operation: WriteOperation, options: OnceOptions, action: string): Operation {
  const { idempotencyKey: key, clientId, sequence } = options;
  if (key === undefined && clientId === undefined && sequence === undefined) return operation;
  const sender = senderOf(options, action);
  if (clientId === undefined && sequence === undefined && key !== undefined) {
    checkIdempotencyKey(key, action);
    return { type: 'once', key, digest: sender === 0 ? '' : sender.toString(16).padStart(8, '0'), operation };
  }
  if (key !== undefined)
    throw new UsageError(`${action}: give an idempotencyKey or a clientId with a sequence, not both`);
  if (typeof clientId !== 'string' || !/^[1-9]\d{0,21}$/.test(clientId))
    throw new UsageError(`${action}: clientId is ${shown(clientId)}, not an id from newClientId`);
  if (sequence === undefined || !Number.isSafeInteger(sequence) || sequence < 1)
    throw new UsageError(`${action}: sequence is ${shown(sequence)}, not an integer from 1`);
  const number = Number(clientId.slice(0, -CLIENT_ID_SALT_DIGITS));
  const salted = sender * SALTS + Number(clientId.slice(-CLIENT_ID_SALT_DIGITS));
  // The cluster issues no id 0.
  const named = { clientId: Number.isSafeInteger(number) ? number : 0, sequence, sender: salted };
  return { type: 'once', key: named, digest: '', operation };
}

export async function newClientId(
  sessions: Sessions,
  entropy: Entropy,
  options: SenderOptions,
): Promise<string> {
  const about = { action: 'Cannot get a client id' };
  CHECK_OPTIONS.sender(options, about.action);
  const salt = Math.floor(entropy.fraction() * SALTS);
  const operation = {
    type: 'new-client-id',
    sender: senderOf(options, about.action) * SALTS + salt,
  } as const;
  const { code, reason, value } = await sessions.perform(about, operation).catch((error: unknown) => {
    const isOlderLeader = error instanceof RefusedError && error.reason === 'malformed';
    throw isOlderLeader ? refusal(about, CODES.badRequest, 'version-too-low') : error;
  });
  if (code !== CODES.done) throw refusal(about, code, reason);
  return value + String(salt).padStart(CLIENT_ID_SALT_DIGITS, '0');
}

/** The number that stands for a sender on the wire; 0 for this client itself. */
function senderOf({ sender }: SenderOptions, action: string): number {
  if (sender === undefined) return 0;
  if (typeof sender !== 'string') throw new UsageError(`${action}: sender is ${shown(sender)}, not a string`);
  return crc32c(new TextEncoder().encode(sender)) || 1;
}

/** How many bytes of records and values an operation carries. */
export function contentBytes(operation: Operation): number {
  switch (operation.type) {
    case 'once':
    case 'fenced':
      return contentBytes(operation.operation);
    case 'batch':
      return operation.writes.reduce((bytes, write) => bytes + bytesOf(write), 0);
    default:
      return bytesOf(operation);
  }
}

function bytesOf(write: Operation | BatchWrite): number {
  if (write.type === 'append') return write.data.length;
  const value = 'value' in write ? write.value.length : 0;
  return write.type === 'kv-cas' ? value + (write.expect ?? '').length : value;
}
