/** Routes for single keys. The value is the body, and the revision is the entity tag. */

import { CODES, type PutOptions, RefusedError, type WriteOptions } from 'bramble';
import { checkRight } from '../access/access.ts';
import { conditionFailed, conditionsOf, etagOf, failedCondition, onlyRevision } from '../http/conditions.ts';
import type { Reply } from '../http/messages.ts';
import { badRequest, problem, refused } from '../http/problem.ts';
import {
  Bytes,
  decimal,
  EntityTags,
  Entry,
  Key,
  KeyRevision,
  KeyTtl,
  KeyTtlMs,
  longDuration,
  Signed,
  Sum,
  Switch,
  Text,
  Value,
} from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { checkCharset } from '../routing/headers.ts';
import { contentTypeOf } from '../routing/negotiation.ts';
import { json, type Route } from '../routing/route.ts';
import type { Form } from '../routing/route-spec.ts';
import { inHeader, inPath, inQuery, STALE, WRITE_PARAMETERS, writeOptionsOf } from './parameters.ts';

/** Larger than any value, so that the servers' own limit decides. */
const VALUE_BODY_BYTES_MAX = 262_144;
/** How often a write that depends on a read is retried while other clients change the key. */
const ATTEMPTS_MAX = 100;
/**
 * Limits the increments of a write-only token. Larger ones would reveal the value bit by bit through overflow errors.
 */
const WRITE_ONLY_INCREMENT_MAX = 2 ** 32;

const KEY = inPath('key', Key, 'The key. It may contain slashes.', { scopeKind: 'key' });
const IF_MATCH = inHeader(
  'If-Match',
  Text,
  'Entity tags, or `*` for any: 412 unless the key has one of them.',
);
const IF_CHANGED = inHeader(
  'If-None-Match',
  Text,
  'Entity tags, or `*` for any: 304 if the key has one of them.',
);
/** Validated strictly: a malformed header would match nothing, and so allow the write. */
const IF_NONE_MATCH = inHeader(
  'If-None-Match',
  EntityTags,
  'Entity tags, or `*` for any: 412 if the key has one of them.',
);
const BOUND = inQuery(
  'bound',
  Switch,
  'An ephemeral key: it is deleted when the grant in `Bramble-Token` ends.',
);
const TTL = inQuery(
  'ttl',
  longDuration(KeyTtlMs),
  'The key is deleted after this time, unless a later PUT removes the TTL.',
);
const KEEP_LIFETIME = inQuery(
  'keep-lifetime',
  Switch,
  'The key keeps its TTL and its owner, unless `ttl` or `bound` replaces one.',
);
const ADD = inQuery('add', decimal(Signed), 'How much to add, 1 by default. It may be negative.');
const IGNORE_BODY = inQuery(
  'ignore-body',
  Switch,
  'Accept any body of up to 256 KiB, such as a webhook’s payload, and ignore it. Without this, a body is refused.',
);

const TEXT: Form = { name: 'text', type: 'text/plain', help: 'the value alone' };
/** Libraries such as axios accept JSON and text alike, and their programs expect the value. */
const JSON_FORM: Form = {
  name: 'json',
  type: 'application/json',
  help: 'the key, its value and its revision',
  schema: Entry,
  losesTies: true,
};

async function get(call: Call): Promise<Reply> {
  const key = call.required(KEY);
  const form = call.form();
  const entry = await call.client.kv.get(key, { stale: call.get(STALE) });
  if (entry === null) throw refused(CODES.notFound, 'no-such-key', `There is no key "${key}"`);
  const { value, revision } = entry;
  const etag = etagOf(revision);
  if (form === JSON_FORM) return json(Entry, { key, value, revision }, { headers: { etag } });
  return { status: 200, headers: { 'content-type': contentTypeOf(TEXT), etag }, body: value };
}

async function getTtl(call: Call): Promise<Reply> {
  const key = call.required(KEY);
  return json(KeyTtl, { key, ttlMs: await call.client.kv.ttl(key) });
}

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function decodeValue({ request, body }: Call): string {
  checkCharset(request.headers, body);
  try {
    return UTF8.decode(body);
  } catch {
    throw refused(CODES.badRequest, 'bad-value', 'A value is text in UTF-8, and the body is not');
  }
}

/**
 * Runs a write under the request's conditions. The servers can compare against only one revision. For other conditions,
 * the gateway reads the key and writes with compare-and-swap on that revision.
 */
async function writeConditionally<T>(
  call: Call,
  write: (options: WriteOptions & PutOptions) => Promise<T>,
): Promise<T> {
  const options = writeOptionsOf(call);
  if (call.get(BOUND) && options.token === undefined)
    throw badRequest('bound needs the lock in the header Bramble-Token');
  const conditions = conditionsOf(call.request);
  const { ifMatch, ifNoneMatch } = conditions;
  if (ifMatch === null && ifNoneMatch === null) return write(options);
  if (ifMatch?.length === 0) throw conditionFailed(IF_MATCH.name);
  const requiredRevision = onlyRevision(conditions);
  if (requiredRevision !== null) return write({ ...options, ifRevision: requiredRevision });
  // A retry could read a different revision, and the servers would treat it as a different request.
  if (options.sender !== undefined) {
    throw badRequest(
      'With Idempotency-Key or a client id, give one entity tag in If-Match, or If-None-Match: *',
    );
  }
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const ifRevision = (await call.client.kv.get(call.required(KEY)))?.revision ?? 0;
    const failedHeader = failedCondition(conditions, ifRevision);
    if (failedHeader !== null) throw conditionFailed(failedHeader);
    try {
      return await write({ ...options, ifRevision });
    } catch (error) {
      if (!(error instanceof RefusedError && /^(revision-differs|key-exists)$/.test(error.reason)))
        throw error;
    }
  }
  throw problem('too-busy', 'The key changes too often to evaluate the condition');
}

const lifetimeOf = (call: Call): PutOptions => ({ bound: call.get(BOUND), ttlMs: call.get(TTL) });

async function put(call: Call): Promise<Reply> {
  const key = call.required(KEY);
  const value = decodeValue(call);
  const { revision } = await writeConditionally(call, (options) =>
    call.client.kv.put(key, value, {
      ...options,
      ...lifetimeOf(call),
      keepLifetime: call.get(KEEP_LIFETIME),
    }),
  );
  return json(KeyRevision, { key, revision }, { headers: { etag: etagOf(revision) } });
}

/** Throws if this increment could reveal the value to an API token without the read right. */
export function checkIncrement(call: Call, increment: number): void {
  if (Math.abs(increment) > WRITE_ONLY_INCREMENT_MAX)
    checkRight(call.principal, 'read', `, so it adds at most ±${WRITE_ONLY_INCREMENT_MAX}`);
}

async function add(call: Call): Promise<Reply> {
  const key = call.required(KEY);
  const increment = call.get(ADD) ?? 1;
  checkIncrement(call, increment);
  const { value, revision } = await writeConditionally(call, (options) =>
    call.client.kv.add(key, increment, { ...options, ...lifetimeOf(call) }),
  );
  const sum = { key, value: call.may('read') ? value : null, revision };
  return json(Sum, sum, { headers: { etag: etagOf(revision) } });
}

async function remove(call: Call): Promise<Reply> {
  const key = call.required(KEY);
  const { revision } = await writeConditionally(call, (options) => call.client.kv.delete(key, options));
  return json(KeyRevision, { key, revision });
}

const ETAG = { ETag: 'The revision of the key, in double quotes.' };
const path = '/v1/kv/{key+}';
const KEY_AND_CONDITIONS = [KEY, IF_MATCH, IF_NONE_MATCH];

export const KEY_ROUTES: readonly Route[] = [
  {
    id: 'getKey',
    method: 'GET',
    path,
    summary: 'Read a key',
    details: 'The body is the value, and the ETag its revision.',
    right: 'read',
    parameters: [KEY, IF_MATCH, IF_CHANGED, STALE],
    forms: [TEXT, JSON_FORM],
    hasFallbackForm: true,
    responses: {
      200: { help: 'The value', headers: ETAG },
      304: { help: 'The key has a revision in `If-None-Match`', headers: ETAG },
    },
    run: get,
  },
  {
    id: 'putKey',
    method: 'PUT',
    path,
    summary: 'Set a key',
    details: 'The body becomes the value: text in UTF-8. The status is 200 even if the key is new.',
    right: 'write',
    parameters: [...KEY_AND_CONDITIONS, BOUND, TTL, KEEP_LIFETIME, ...WRITE_PARAMETERS],
    body: {
      help: 'The value',
      bytesMax: VALUE_BODY_BYTES_MAX,
      // Some code generators do not support plain-text bodies.
      content: { 'text/plain': Value, 'application/octet-stream': Bytes },
    },
    responses: { 200: { help: 'The key and its new revision', schema: KeyRevision, headers: ETAG } },
    run: (call) => call.withinLimit('keys', [call.required(KEY)], () => put(call)),
  },
  {
    id: 'addToKey',
    method: 'POST',
    path,
    summary: 'Add to a number',
    details:
      'An absent key counts as 0. The key keeps its TTL and its owner, unless `ttl` or `bound` replaces one. 412 if the value is not an integer. To store a value, use PUT.',
    right: 'write',
    parameters: [...KEY_AND_CONDITIONS, ADD, BOUND, TTL, IGNORE_BODY, ...WRITE_PARAMETERS],
    bodyHint:
      'use PUT to store a value, ?add=N to add to a number, Bramble-Token or If-Match for a condition, or ?ignore-body for a webhook',
    bodyIgnoredWith: IGNORE_BODY,
    responses: { 200: { help: 'The new value', schema: Sum, headers: ETAG } },
    run: (call) => call.withinLimit('keys', [call.required(KEY)], () => add(call)),
  },
  {
    id: 'deleteKey',
    method: 'DELETE',
    path,
    summary: 'Delete a key',
    details: '404 if the key does not exist.',
    right: 'write',
    parameters: [...KEY_AND_CONDITIONS, ...WRITE_PARAMETERS],
    responses: { 200: { help: 'The key and the revision of its deletion', schema: KeyRevision } },
    run: remove,
  },
  {
    id: 'getKeyTtl',
    method: 'GET',
    path: '/v1/ttl/{key+}',
    summary: 'Read the remaining TTL of a key',
    details: '404 if the key does not exist.',
    right: 'read',
    parameters: [KEY],
    responses: { 200: { help: 'The key and its remaining TTL', schema: KeyTtl } },
    run: getTtl,
  },
];
