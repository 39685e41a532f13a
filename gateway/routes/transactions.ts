/** Transactions over HTTP, and the client ids that make any write safe to retry. */

import { CODES, UsageError, type Write } from 'bramble';
import { keyDeletion } from '../../core/base/audit.ts';
import { BATCH_RECORDS_MAX, BATCH_WRITES_MAX } from '../../core/base/limits.ts';
import { VERB_NAMES, VERBS, verbsAmong } from '../../core/client/options/verbs.ts';
import { withoutUnsetFields } from '../../host/io/unset-fields.ts';
import { checkRight } from '../access/access.ts';
import type { Reply } from '../http/messages.ts';
import { badRequest, refused } from '../http/problem.ts';
import { IssuedClientId, Results, WRITES, Writes } from '../http/schemas.ts';
import { validate } from '../http/validation.ts';
import type { Call } from '../routing/call.ts';
import { parseJsonBody } from '../routing/json-body.ts';
import { json, type Route } from '../routing/route.ts';
import { checkIncrement } from './keys.ts';
import { ownerOf, WRITE_PARAMETERS, writeOptionsOf } from './parameters.ts';

/** Exceeds the servers' transaction size limit even if JSON escapes every character, which takes six bytes. */
export const WRITES_BYTES_MAX = 7 * 1_048_576;

/** Selects the schema by the operation's kind, so that an error names a field and not every alternative. */
function parseWrite(call: Call, input: unknown, index: number): Write {
  const label = `Write ${index + 1}`;
  const fields = typeof input === 'object' && input !== null ? withoutUnsetFields(input) : {};
  const [kind] = verbsAmong((name) => name in fields);
  if (kind === undefined) throw badRequest(`${label} must be an object with one of ${VERB_NAMES.join(', ')}`);
  const write = validate<object>(WRITES[kind], fields, label) as Write & { readonly encoding?: 'base64' };
  call.checkScope(Reflect.get(write, kind), VERBS[kind].target === 'log' ? 'name' : 'key');
  if ('add' in write) checkIncrement(call, write.by ?? 1);
  if ('cas' in write && write.expect !== null)
    checkRight(call.principal, 'read', ', so it cannot compare values');
  if (!('append' in write)) return write;
  const { data, encoding, ...rest } = write;
  if (data === '') throw sizeRefusal(`${label}: a record has at least 1 byte`);
  return { ...rest, data: encoding === undefined ? data : fromBase64(data as string, label) };
}

/** Counts the writes before it validates them. The library applies the exact limit, which depends on their kinds. */
export function parseWrites(call: Call, input: readonly unknown[], countMin: 0 | 1): Write[] {
  if (input.length < countMin || input.length > BATCH_RECORDS_MAX)
    throw sizeRefusal(
      `A transaction has 1 to ${BATCH_WRITES_MAX} writes, not ${input.length}; with consecutive appends, up to ${BATCH_RECORDS_MAX}`,
    );
  return input.map((item, index) => parseWrite(call, item, index));
}

/** Gives the library's refusal of too many writes the same status as that of `parseWrites`. */
export function rethrowCountRefusal(error: unknown, writes: readonly Write[]): never {
  const isTooLong =
    writes.length > BATCH_WRITES_MAX && error instanceof UsageError && error.reason === 'bad-size';
  throw isTooLong ? sizeRefusal(error.message) : error;
}

/**
 * A `bad-size` refusal with status 400. The default for that reason, 413, applies only to content that is too large.
 */
export const sizeRefusal = (detail: string) => refused(CODES.badRequest, 'bad-size', detail, 400);

/**
 * Accepts both base64 alphabets, with or without padding and line breaks. Node would silently skip invalid characters.
 */
function fromBase64(text: string, label: string): Buffer {
  const bytes = Buffer.from(text, 'base64');
  // The digits are only counted, because replacing millions of characters would take many times the text's size.
  let [count, last] = [0, ''];
  for (let at = 0; at < text.length; at++) {
    const character = text.charAt(at);
    if (character <= ' ' || character === '=') continue;
    count += 1;
    last = character;
  }
  const expected = bytes.toString('base64url');
  // Only an incomplete last group can have stray bits. Its valid digits are the same in both alphabets.
  const isExact = count === expected.length && (count % 4 === 0 || last === expected.at(-1));
  if (bytes.length > 0 && isExact && /^[\w+/\t-\r -]*(=[\t-\r ]*){0,2}$/.test(text)) return bytes;
  throw badRequest(`${label}: data is not valid base64`);
}

/** The keys that these writes may create. */
export function keysWritten(writes: readonly Write[]): string[] {
  return writes.flatMap((write) => ['put', 'cas', 'add'].flatMap((verb) => Reflect.get(write, verb) ?? []));
}

async function runTransaction(call: Call): Promise<Reply> {
  const input = parseJsonBody(call);
  if (!Array.isArray(input)) throw badRequest('The body must be a JSON array of writes');
  const writes = parseWrites(call, input, 1);
  const options = writeOptionsOf(call);
  const { results } = await call.withinLimit('keys', keysWritten(writes), () =>
    call.client.write(writes, options).catch((error: unknown) => rethrowCountRefusal(error, writes)),
  );
  const deleted = writes.flatMap((write) =>
    'delete' in write && write.ifRevision === undefined ? write.delete : [],
  );
  if (deleted.length === writes.length) call.audited = keyDeletion(deleted);
  const isHidden = (index: number): boolean => !call.may('read') && 'add' in (writes[index] as Write);
  return json(Results, { results: results.map((result, index) => (isHidden(index) ? null : result)) });
}

async function newClient(call: Call): Promise<Reply> {
  const clientId = await call.client.newClientId({ sender: ownerOf(call) });
  return json(IssuedClientId, { clientId }, { status: 201 });
}

export const TRANSACTION_ROUTES: readonly Route[] = [
  {
    id: 'write',
    method: 'POST',
    path: '/v1/writes',
    summary: 'Run a transaction: several writes, all or none',
    details:
      'The writes are applied in order and may total at most 1 MiB. If one is refused, none is applied. There may be 128 of them. Consecutive appends to one log count as one, up to 1,024 writes in all, which makes an import faster. More are refused with `bad-size`.',
    right: 'write',
    parameters: WRITE_PARAMETERS,
    body: { help: 'The writes', bytesMax: WRITES_BYTES_MAX, content: { 'application/json': Writes } },
    responses: { 200: { help: 'The result of each write', schema: Results } },
    run: runTransaction,
  },
  {
    id: 'createClientId',
    method: 'POST',
    path: '/v1/clients',
    summary: 'Get a client id for numbered, idempotent writes',
    details:
      'Send the id and a sequence number with each write. The cluster executes each number once, and keeps the responses to the newest ones. An older number is refused with `sequence-too-old`, and an expired id with `client-id-unknown`. Only the API token that got the id can use it.',
    right: 'write',
    parameters: [],
    isIdempotent: true,
    isAcquire: true,
    responses: { 201: { help: 'The id', schema: IssuedClientId } },
    run: newClient,
  },
];
