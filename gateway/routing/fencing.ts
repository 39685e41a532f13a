/**
 * Fencing tokens that a route does not declare: in a body that it otherwise ignores, or in the `Bramble-Token` header of
 * a route that writes no data. Released programs send them, so they are checked instead of refused.
 */

import { type Client, CODES } from 'bramble';
import { LOCK_NAME_PATTERN } from '../../core/base/limits.ts';
import { refused } from '../http/problem.ts';

export interface Fence {
  /** Null if the client sent only the number. */
  readonly lock: string | null;
  readonly token: number;
}

/** Other names, such as `csrf_token`, are not fencing tokens. */
const TOKEN_FIELD = /^((fenc(e|ing)|lock|lease|bramble)[-_]?)?token$|^fence$/i;
/** A field of a form, of a multipart form, or of JSON that does not parse. */
const TEXT_FIELD = /(?:^|[\s&{,;'"])([\w-]{5,13})['"]?\s*(?:[=:]|\r\n\r\n)\s*['"]?([\w.:/%-]{1,220})/g;
const MULTIPART_NAME = /; *name="?([^";\r\n]*)/gi;
const WORD_WITH_VALUE = /([\w-]+)(?:['"]?\s*[=:]\s*['"]?[\w.:/%-]*)?/g;
const LOCK_FIELD = /^((lock|lease)([-_]?name)?|fence)$/i;
/** The other fields of the responses that carry a fencing token. A program may send such a response back. */
const GRANT_FIELD = /^(state|mode|ttlMs|remainingMs)$/;

/** Parses `17` or `LOCK:17`. Returns nothing for other text, or for 0, which serializers write for an unset number. */
export function parseFence(value: unknown): Fence[] {
  if (typeof value !== 'string' && typeof value !== 'number') return [];
  const [, lock = null, digits] = /^(?:(.+):)?(\d{1,16})$/.exec(String(value)) ?? [];
  const token = Number(digits);
  return token > 0 && Number.isSafeInteger(token) && (lock === null || LOCK_NAME_PATTERN.test(lock))
    ? [{ lock, token }]
    : [];
}

type Field = readonly [name: string, value: unknown];

function fieldsInJson(json: unknown, depth = 0): Field[] {
  if (typeof json !== 'object' || json === null || depth > 1) return [];
  return Object.entries(json).flatMap(([name, value]): Field[] => [
    [name, value],
    ...(/^(lease|lock|fence|token|0)$/i.test(name) ? fieldsInJson(value, depth + 1) : []),
  ]);
}

/** Has the values only of fields that may be fencing tokens. Any other word counts as the name of a field. */
function fieldsInText(text: string): Field[] {
  const tokens = [...text.matchAll(TEXT_FIELD)]
    .filter(([, name = '']) => TOKEN_FIELD.test(name))
    .map(([, name = '', value = '']): Field => [name, value.replace(/%3a/gi, ':').replace(/%2f/gi, '/')]);
  if (tokens.length === 0) return [];
  const names = text.matchAll(text.startsWith('--') ? MULTIPART_NAME : WORD_WITH_VALUE);
  return [...tokens, ...[...names].map(([, name = '']): Field => [name, null])];
}

function fieldsInBody(body: Buffer): Field[] {
  const text = body.toString().trim();
  if (text === '') return [];
  try {
    return fieldsInJson(JSON.parse(text));
  } catch {
    return fieldsInText(text);
  }
}

const fencesIn = ([name, value]: Field): Fence[] => (TOKEN_FIELD.test(name) ? parseFence(value) : []);

export const fencesInBody = (body: Buffer): Fence[] => fieldsInBody(body).flatMap(fencesIn);

/**
 * The fencing tokens in a body that may be a webhook's payload, whose own `token` can be a number too. A plain `token`
 * therefore counts only if it stands alone, or with the name of a lock or lease. With `isLegacy`, a body with such a
 * name must also have no field that a grant lacks.
 */
export function fencesInPayload(body: Buffer, isLegacy: boolean): Fence[] {
  const fields = fieldsInBody(body);
  const others = fields.map(([name]) => name).filter((name) => !/^(token|0)$/i.test(name));
  const isGrant =
    others.some((name) => LOCK_FIELD.test(name)) &&
    (!isLegacy || others.every((name) => LOCK_FIELD.test(name) || GRANT_FIELD.test(name)));
  return fields.flatMap((field) =>
    fencesIn(field).filter(
      ({ lock }) => lock !== null || field[0].toLowerCase() !== 'token' || others.length === 0 || isGrant,
    ),
  );
}

/** Throws 409 unless a client holds a lock with this fencing token. */
export async function checkFence(client: Client, { lock, token }: Fence): Promise<void> {
  const locks = lock === null ? await client.locks.list() : [await client.locks.find(lock)];
  if (locks.some((info) => info?.grants.some((grant) => grant.token === token))) return;
  const subject = lock === null ? `${token}` : `${token} of lock "${lock}"`;
  throw refused(CODES.notHolder, 'lease-ended', `The fencing token ${subject} is not current`);
}
