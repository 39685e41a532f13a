/** Writes that any client may retry: under an idempotency key, or under a client id and a sequence number. */

import { CODES } from '../../base/codes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { UsageError } from '../../base/errors.ts';
import { CLIENT_ID_SALT_DIGITS } from '../../base/limits.ts';
import type { Entropy } from '../../base/ports.ts';
import type { Operation, WriteOperation } from '../../state-machine/commands.ts';
import { checkIdempotencyKey, formatValue } from '../options/arguments.ts';
import { CHECK_OPTIONS } from '../options/schemas.ts';
import type { OnceOptions, SenderOptions } from '../options/types.ts';
import { refusal } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';

const SALT_RANGE = 10 ** CLIENT_ID_SALT_DIGITS;

/**
 * Wraps the operation with the caller's idempotency key or sequence number, if there is one.
 *
 * @throws UsageError if these options are malformed
 */
export function makeIdempotent(operation: WriteOperation, options: OnceOptions, action: string): Operation {
  const { idempotencyKey: key, clientId, sequence } = options;
  if (key === undefined && clientId === undefined && sequence === undefined) return operation;
  const sender = hashSender(options, action);
  if (clientId === undefined && sequence === undefined && key !== undefined) {
    checkIdempotencyKey(key, action);
    return { type: 'once', key, digest: sender === 0 ? '' : sender.toString(16).padStart(8, '0'), operation };
  }
  if (key !== undefined)
    throw new UsageError(`${action}: pass an idempotencyKey or a clientId with a sequence, not both`);
  if (typeof clientId !== 'string' || !/^[1-9]\d{0,21}$/.test(clientId))
    throw new UsageError(`${action}: clientId is ${formatValue(clientId)}, not an id from newClientId`);
  if (sequence === undefined || !Number.isSafeInteger(sequence) || sequence < 1)
    throw new UsageError(`${action}: sequence is ${formatValue(sequence)}, not a positive integer`);
  const idNumber = Number(clientId.slice(0, -CLIENT_ID_SALT_DIGITS));
  const saltedSender = sender * SALT_RANGE + Number(clientId.slice(-CLIENT_ID_SALT_DIGITS));
  // An id that is too large becomes 0, which the cluster never issues, so the servers refuse it as unknown.
  const writeId = { clientId: Number.isSafeInteger(idNumber) ? idNumber : 0, sequence, sender: saltedSender };
  return { type: 'once', key: writeId, digest: '', operation };
}

export async function newClientId(
  sessions: Sessions,
  entropy: Entropy,
  options: SenderOptions,
): Promise<string> {
  const errorContext = { action: 'Cannot get a client id' };
  CHECK_OPTIONS.sender(options, errorContext.action);
  const salt = Math.floor(entropy.fraction() * SALT_RANGE);
  const operation = {
    type: 'new-client-id',
    sender: hashSender(options, errorContext.action) * SALT_RANGE + salt,
  } as const;
  const { code, reason, value } = await sessions.perform(errorContext, operation);
  if (code !== CODES.done) throw refusal(errorContext, code, reason);
  return value + String(salt).padStart(CLIENT_ID_SALT_DIGITS, '0');
}

/** The wire encoding of a sender; 0 for this client itself. */
function hashSender({ sender }: SenderOptions, action: string): number {
  if (sender === undefined) return 0;
  if (typeof sender !== 'string')
    throw new UsageError(`${action}: sender is ${formatValue(sender)}, not a string`);
  return crc32c(new TextEncoder().encode(sender)) || 1;
}
