/**
 * The schemas of the gateway's requests and responses. Validation, the handlers' types and the OpenAPI description all
 * derive from them. A schema with an `id` becomes a named type in generated clients.
 *
 * The message of a check is either a key of RULES in validation.ts, which is then the problem's reason, or says what
 * the input must be.
 */

import * as z from 'zod';
import {
  BATCH_RECORDS_MAX,
  KEY_CHARACTERS_MAX,
  KEY_PATTERN,
  KEY_TTL_MAX_MS,
  LOCK_NAME_PATTERN,
  NAME_PATTERN,
  SLOTS_MAX,
  TTL_MAX_MS,
  VALUE_BYTES_MAX,
} from '../../core/base/limits.ts';
import {
  byVerb,
  type Field,
  VERB_NAMES,
  VERBS,
  type Verb,
  type VerbRow,
} from '../../core/client/options/verbs.ts';
import { DURATION_FORM, parseDuration, parseLongDuration } from '../../host/parsing/durations.ts';

// --- values ----------------------------------------------------------------------------------------------------------

const stringMatching = (pattern: RegExp, message: string) => z.string(message).regex(pattern, message);

/** KEY_PATTERN without Unicode classes and escapes, which the regular expressions of Python or Go lack. */
const KEY_CHARACTERS = '^[^\\x00-\\x1f\\x7f-\\x9f\u2028\u2029\\[\\]]*$';

const keySchema = (minLength: number) =>
  z
    .string('bad-key')
    .refine((text) => KEY_PATTERN.test(text) || (text === '' && minLength === 0), 'bad-key')
    .meta({ pattern: KEY_CHARACTERS, minLength, maxLength: KEY_CHARACTERS_MAX });

export const Key = keySchema(1);
export const Prefix = keySchema(0);
export const Name = stringMatching(NAME_PATTERN, 'bad-name');
export const LockName = stringMatching(LOCK_NAME_PATTERN, 'bad-name of a lock');
export const LeaseName = stringMatching(/^[0-9a-f]{32}$/, 'malformed');
export const IdempotencyKey = stringMatching(/^[\x20-\x7e]{1,255}$/, 'bad-idempotency-key');
export const ClientId = stringMatching(/^[1-9][0-9]{0,21}$/, 'the digits that POST /v1/clients returned');
/** The name of the lock ends at the last colon. The client library checks that name, and has the clearer message. */
export const Fence = stringMatching(
  /^[A-Za-z0-9._:/-]{1,64}:[0-9]{1,16}$/,
  'LOCK:TOKEN, such as files:17',
).meta({
  pattern: LOCK_NAME_PATTERN.source.replace(/\$$/, ':[0-9]{1,16}$'),
  examples: ['files:17'],
});
export const EntityTags = stringMatching(
  /^(\*|[ \t,]*((W\/)?"[!#-~\x80-\xff]*"[ \t,]*)+)$/,
  '* or entity tags in double quotes',
);
/** Values of `Last-Event-ID`. An empty value counts as absent. */
/** A revision is below 9 × 10¹⁵, and so a safe integer. */
const KEY_CURSOR = '[0-8]?[0-9]{1,15}(@[0-9a-z]{1,64})?';
export const KeyCursor = stringMatching(new RegExp(`^${KEY_CURSOR}$`), 'a cursor or a revision');
export const KeyEventId = stringMatching(new RegExp(`^(${KEY_CURSOR})?$`), 'a cursor or a revision');
export const RecordEventId = stringMatching(/^((-1|[0-9]{1,15})(@[A-Za-z0-9_.]*)?)?$/, 'the id of a record');
export const Text = z.string('a string');
export const Bytes = Text.meta({ format: 'binary' });
/** `maxLength` is only documentation: the client library checks the size in bytes. */
export const Value = Text.meta({ maxLength: VALUE_BYTES_MAX });

/**
 * Declares the format int64. Without it, generated Go clients would use 32-bit integers on a 32-bit Raspberry Pi OS.
 */
const integer = (message: string) => z.int(message).meta({ format: 'int64' });

export const Signed = integer('a whole number');
export const NonNegativeInteger = integer('a whole number from 0').min(0, 'a whole number from 0');
export const PositiveInteger = integer('a whole number from 1').min(1, 'a whole number from 1');
export const Slots = integer('a whole number').min(1, 'bad-slots').max(SLOTS_MAX, 'bad-slots');
export const RetentionLimit = integer('bad-keep').min(1, 'bad-keep');
export const LockTtlMs = integer('bad-ttl').min(1, 'bad-ttl').max(TTL_MAX_MS, 'bad-ttl');
export const KeyTtlMs = integer('bad-ttl').min(1, 'bad-ttl').max(KEY_TTL_MAX_MS, 'bad-ttl');
const Flag = z.boolean('true or false');

/** A numeric parameter: decimal digits only, without the other forms that `Number` accepts. */
export const decimal = (schema: z.ZodType<number>) =>
  z.preprocess((text) => (/^-?\d+$/.test(String(text)) ? Number(text) : text), schema);

/** A boolean query parameter. Given without a value, it is true. */
export const Switch = z.preprocess((text) => {
  if (/^(|1|true|yes)$/i.test(String(text))) return true;
  return /^(0|false|no)$/i.test(String(text)) ? false : text;
}, Flag);

const INSTANT_FORM = 'a time with its zone, such as 2027-01-31T14:05:00Z; in a URL, write + as %2B';
const InstantText = z.iso
  .datetime({ offset: true, error: INSTANT_FORM })
  .meta({ examples: ['2027-01-31T14:05:00Z'] });
/** A time in RFC 3339, as a Date. Records have whole milliseconds, so rounding up changes no result. */
export const Instant = InstantText.transform(
  (text) => new Date(Date.parse(text) + (/\.\d{3}\d*[1-9]/.test(text) ? 1 : 0)),
);
/** The time that a writer gives its record. */
export const RecordTime = InstantText.transform((text) => new Date(text));
export const RECORD_TIME_HELP =
  'The record’s time, instead of the leader’s clock. It must not be before 1970, or more than an hour ahead of that clock. Needs cluster version 7.';

const timeSpan = (units: string, form: string, parse: (text: string) => number | null) =>
  stringMatching(new RegExp(`^[0-9]{1,16}(\\.[0-9]{1,6})?(${units})$`), form)
    .meta({ examples: ['10s'] })
    .refine((text) => parse(text) !== null, form)
    .transform((text) => parse(text) as number);

/** A duration such as `10s`, in milliseconds. */
export const duration = (milliseconds: z.ZodType<number, number> = z.number(), parse = parseDuration) =>
  timeSpan('ms|s|m|h', DURATION_FORM, parse).pipe(milliseconds);

/** Like `duration`, but also accepts days. Not for timeouts: a timer cannot wait that long. */
export const longDuration = (milliseconds: z.ZodType<number, number>) =>
  timeSpan('ms|s|m|h|d', 'a number with its unit, such as 30s, 24h or 30d', parseLongDuration).pipe(
    milliseconds,
  );

// --- transactions ----------------------------------------------------------------------------------------------------

const FIELDS: Readonly<Record<Field, z.ZodType>> = {
  value: Value,
  expect: z
    .string('a string or null')
    .meta({ maxLength: VALUE_BYTES_MAX })
    .nullable()
    .describe('The current value; null: the key must be absent.'),
  by: Signed,
  data: Text.meta({ minLength: 1 }),
  ifRevision: NonNegativeInteger.describe('Only if the key has this revision; 0: only if it is absent.'),
  bound: Flag.describe('The key is deleted when the grant in `Bramble-Token` ends.'),
  ttlMs: KeyTtlMs.describe('The key is deleted after this many milliseconds.'),
  keepLifetime: Flag.describe('The key keeps its TTL and its owner.'),
  time: RecordTime.describe(RECORD_TIME_HELP),
};

function writeSchema(verb: Verb) {
  const { summary, target, required, optional }: VerbRow = VERBS[verb];
  const shape: Record<string, z.ZodType> = { [verb]: target === 'key' ? Key : Name };
  for (const field of required) shape[field] = FIELDS[field];
  // JSON has no bytes. The order matters, because a generated client may take the fields by position.
  if ('data' in shape) shape.encoding = z.enum(['base64'], '"base64"').optional();
  for (const field of optional) shape[field] = FIELDS[field].optional();
  const id = `${verb.charAt(0).toUpperCase()}${verb.slice(1)}Write`;
  return z.strictObject(shape).meta({ id, description: `${summary}.` });
}

/** The operations of a transaction. Each is keyed by the field that identifies it and names its key or log. */
export const WRITES = byVerb(VERB_NAMES, writeSchema);

export const Write = z.union(Object.values(WRITES)).meta({ id: 'Write' });
export const Writes = z.array(Write).min(1).max(BATCH_RECORDS_MAX);

// --- responses -------------------------------------------------------------------------------------------------------

const int64 = Signed;
const text = z.string();
const mode = z.enum(['exclusive', 'shared']).meta({ id: 'LockMode' });
const namedObject = <Shape extends z.ZodRawShape>(id: string, shape: Shape) => z.object(shape).meta({ id });
const listOf = <Item extends z.ZodType>(item: Item) => z.array(item).readonly();

export const ProblemDetails = namedObject('Problem', {
  type: text,
  title: text,
  status: z.int().min(400).max(599),
  detail: text.describe('What was attempted, and what prevented it.'),
  code: z.int().min(0).max(255).nullable().describe('The code of the servers; null: the gateway’s own.'),
  reason: text.describe('One word for programs. `GET /v1/problems` lists them.'),
  mayHaveHappened: z.boolean().describe('False: the request certainly had no effect.'),
  lost: z
    .object({ from: int64, to: int64 })
    .optional()
    .describe(
      'With the reason `records-lost`: the first lost offset, and the one at which the log continues.',
    ),
});

export const Entry = namedObject('Entry', { key: text, value: text, revision: int64 });
export const KeyPage = namedObject('KeyPage', {
  revision: int64.describe('The revision at which the page begins.'),
  cursor: text.describe('The position at which the page begins. Events `since` it miss no change.'),
  keys: listOf(
    namedObject('KeySummary', {
      key: text,
      revision: int64,
      bytes: int64.describe('The size of the value.'),
      preview: text.describe('The beginning of the value.'),
      owner: namedObject('KeyOwner', { lock: text, token: int64 })
        .optional()
        .describe('The grant that owns an ephemeral key.'),
      ttlMs: int64.optional().describe('The milliseconds until the key expires, if it has a TTL.'),
    }),
  ),
  folders: listOf(text),
  next: text.nullable().describe('Pass it as `after` for the next page. Null on the last page.'),
});
export const KeyRevision = namedObject('KeyRevision', { key: text, revision: int64 });
export const KeyTtl = namedObject('KeyTtl', {
  key: text,
  ttlMs: int64.nullable().describe('The milliseconds until the key expires. Null if it has no TTL.'),
});
export const Sum = namedObject('Sum', {
  key: text,
  value: int64.nullable().describe('Null if the API token may not read.'),
  revision: int64,
});
export const Results = namedObject('Results', {
  results: listOf(int64.nullable()).describe(
    'For each operation its revision, its offset or its sum. A sum is null if the API token may not read.',
  ),
});

const guard = text.nullable();
export const CreatedLog = namedObject('CreatedLog', { log: text, guard });
export const DeletedLog = namedObject('DeletedLog', { log: text, before: int64.optional() });
export const Appended = namedObject('Appended', { log: text, offset: int64 });
const time = text.meta({ format: 'date-time' }).optional();
export const Log = namedObject('Log', {
  log: text,
  guard,
  start: int64.describe('The oldest retained offset.'),
  count: int64.describe('The offset of the next record.'),
  bytes: int64,
  keep: namedObject('Retention', { bytes: int64.optional(), ageMs: int64.optional() }).optional(),
  firstTime: time.describe('The time of the oldest retained record, if it has one.'),
  lastTime: time.describe('The time of the last record, if it has one.'),
});
export const LogEntry = namedObject('LogRecord', {
  log: text,
  offset: int64,
  time: time.describe(
    'The time that its writer gave it, or else that of its append. Absent if that was before cluster version 6.',
  ),
  data: text,
  encoding: text.optional().describe('`base64` if the record is not UTF-8.'),
});

const client = text.optional().describe('The name of the client, if the leader knows it.');
export const Lock = namedObject('Lock', {
  lock: text,
  holders: listOf(
    namedObject('LockHolder', {
      token: int64,
      mode,
      slots: int64.optional(),
      ttlMs: int64,
      remainingMs: z.number(),
      client,
    }),
  ),
  waiters: int64,
  queue: listOf(namedObject('LockWaiter', { mode, client })),
});
export const ReleasedLock = namedObject('ReleasedLock', { lock: text });
export const LockLine = namedObject('LockLine', {
  lock: text,
  state: z.enum(['waiting', 'held', 'leased', 'lost', 'refused']),
  token: int64.optional(),
  mode: mode.optional(),
  ttlMs: int64.optional(),
  problem: ProblemDetails.optional(),
});
export const Lease = namedObject('Lease', {
  lease: text,
  lock: text,
  token: int64.nullable().describe('The fencing token; null while the lease waits.'),
  ttlMs: int64,
  remainingMs: z.number(),
});
export const ReleasedLease = namedObject('ReleasedLease', { lease: text });
export const IssuedClientId = namedObject('IssuedClientId', { clientId: text });

export const TokenScope = namedObject('TokenScope', {
  name: text,
  may: listOf(text),
  prefixes: listOf(text).nullable().describe('Null if the token reaches all names.'),
});

export const Status = namedObject('Status', { version: text, numbers: z.record(text, z.number()) });
export const Readiness = namedObject('Readiness', { ready: z.boolean() });
export const Index = namedObject('Index', { name: text, version: text, links: z.record(text, text) });
export const Description = z.record(text, z.unknown());
export const ProblemTable = namedObject('ProblemTable', {
  ofTheGateway: listOf(namedObject('GatewayReason', { reason: text, status: int64, title: text })),
  codesOfTheServers: listOf(
    namedObject('ServerCode', {
      code: int64,
      name: text,
      definite: z.boolean(),
      meaning: text,
      status: int64,
    }),
  ),
  reasonsOfTheServers: listOf(text),
});
