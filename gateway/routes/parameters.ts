/** Parameters and response formats shared by several routes, and their conversion to client library options. */

import { createHash } from 'node:crypto';
import { CODES, type FenceOptions, type HolderOptions, type OnceOptions, type WriteOptions } from 'bramble';
import type * as z from 'zod';
import { CLIENT_NAME_CHARACTERS_MAX } from '../../core/base/client-name.ts';
import { decodeText } from '../../core/base/text.ts';
import { parseLongDuration } from '../../host/parsing/durations.ts';
import { badRequest, refused } from '../http/problem.ts';
import {
  ClientId,
  decimal,
  duration,
  Fence,
  IdempotencyKey,
  LockTtlMs,
  PositiveInteger,
  Slots,
  Switch,
  Text,
} from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { parseFence } from '../routing/fencing.ts';
import type { Form, Parameter } from '../routing/route-spec.ts';

const parameterIn =
  (location: Parameter['in']) =>
  <T>(
    name: string,
    schema: z.ZodType<T>,
    help: string,
    options: Pick<Parameter, 'scopeKind' | 'isRequired'> = {},
  ): Parameter<T> => ({ name, in: location, schema, help, ...options });

export const inPath = parameterIn('path');
export const inQuery = parameterIn('query');
export const inHeader = parameterIn('header');

export const STALE = inQuery('stale', Switch, 'Allow a stale read from any server’s local state.');

// --- writes ----------------------------------------------------------------------------------------------------------

const TOKEN = inHeader(
  'Bramble-Token',
  Fence,
  'A lock and its fencing token, as `files:17` or `app:migrate:17`. The write is refused unless that is the lock’s current token.',
);

const IDEMPOTENCY_KEY = inHeader(
  'Idempotency-Key',
  IdempotencyKey,
  'A new string for each write, such as a UUID. A retry with it within ten minutes, through any gateway, gets the first response and has no further effect.',
);

const CLIENT_ID_HELP =
  'An id from `POST /v1/clients`. With a sequence number it takes the place of `Idempotency-Key`.';
const SEQUENCE_HELP =
  'The number of this write, counted from 1 for each client id. A retry has the same number.';
const CLIENT_IDS = [
  inHeader('Bramble-Client-Id', ClientId, CLIENT_ID_HELP),
  inQuery('client-id', ClientId, 'The same as `Bramble-Client-Id`.'),
];
const SEQUENCES = [
  inHeader('Bramble-Sequence', decimal(PositiveInteger), SEQUENCE_HELP),
  inQuery('sequence', decimal(PositiveInteger), 'The same as `Bramble-Sequence`.'),
];

/** The parameters that `idempotencyOptions` reads. */
export const IDEMPOTENCY_PARAMETERS: readonly Parameter[] = [IDEMPOTENCY_KEY, ...CLIENT_IDS, ...SEQUENCES];
/** The parameters that `writeOptionsOf` reads. */
export const WRITE_PARAMETERS: readonly Parameter[] = [TOKEN, ...IDEMPOTENCY_PARAMETERS];

function consistentValue<T>(call: Call, parameters: readonly Parameter<T>[]): T | undefined {
  let found: T | undefined;
  for (const parameter of parameters) {
    const value = call.get(parameter);
    if (value === undefined) continue;
    if (found !== undefined && found !== value)
      throw badRequest(`${parameters.map(({ name }) => name).join(' and ')} differ`);
    found = value;
  }
  return found;
}

/**
 * The owner of a client id: the API token. The client's IP address would not do, because it changes when a retry goes
 * through another proxy.
 */
export const ownerOf = ({ principal }: Call): string =>
  principal.isAuthenticated ? `token ${principal.name}` : 'anybody';

/** Returns the write's idempotency options, which are empty if the request has none. */
export function idempotencyOptions(call: Call): OnceOptions {
  const key = call.get(IDEMPOTENCY_KEY);
  const clientId = consistentValue(call, CLIENT_IDS);
  const sequence = consistentValue(call, SEQUENCES);
  if (clientId === undefined && sequence === undefined) {
    if (key === undefined) return {};
    const sender = call.principal.isAuthenticated ? ownerOf(call) : call.request.peer;
    return { idempotencyKey: storedKey(call, key), sender };
  }
  if (clientId === undefined || sequence === undefined) {
    throw badRequest('Give Bramble-Client-Id and Bramble-Sequence (or client-id and sequence) together');
  }
  if (key !== undefined) throw badRequest('Give Idempotency-Key or Bramble-Client-Id, not both');
  return { clientId, sequence, sender: ownerOf(call) };
}

/** Prefixes the key with the API token's name, because two clients may choose the same key. */
function storedKey({ principal }: Call, header: string): string {
  // The header may be a quoted string, as in structured fields (RFC 9651).
  const key = header.replace(/^"(.*)"$/, '$1');
  if (!principal.isAuthenticated) return key;
  if (key === '') throw badRequest(`${IDEMPOTENCY_KEY.name} is empty`);
  const prefixedKey = `${encodeURIComponent(principal.name)} ${key}`;
  return IdempotencyKey.safeParse(prefixedKey).success
    ? prefixedKey
    : createHash('sha256').update(prefixedKey).digest('hex');
}

function fenceOf(call: Call): FenceOptions {
  const header = call.get(TOKEN);
  if (header === undefined) return {};
  const token = parseFence(header);
  call.checkScope(token.lock);
  return { token };
}

/** Returns a write's fencing and idempotency options. */
export const writeOptionsOf = (call: Call): WriteOptions => ({
  ...fenceOf(call),
  ...idempotencyOptions(call),
});

// --- locks -----------------------------------------------------------------------------------------------------------

export const CLIENT = inHeader(
  'Bramble-Client',
  Text,
  'The name that the list of locks shows for this client, in UTF-8, with the name of its API token. By default it shows the API token alone, or the program in `User-Agent`.',
);

/** Returns the client name shown in lock listings. It always includes the API token's name, which cannot be spoofed. */
export function holderOptions(call: Call): HolderOptions {
  const { name, isAuthenticated } = call.principal;
  const clientName = clientNameOf(call);
  if (!isAuthenticated) return { holder: clientName || programOf(call) || undefined };
  const charactersMax = Math.max(0, CLIENT_NAME_CHARACTERS_MAX - [...` (${name})`].length);
  const truncatedName = [...clientName].slice(0, charactersMax).join('');
  return { holder: truncatedName === '' ? name : `${truncatedName} (${name})` };
}

/** Node presents each byte of a header as one character. */
function clientNameOf(call: Call): string {
  try {
    return decodeText(Buffer.from(call.get(CLIENT) ?? '', 'latin1')).trim();
  } catch {
    throw badRequest('The header Bramble-Client must be text in UTF-8');
  }
}

function programOf({ request }: Call): string {
  const [product = ''] = (request.headers['user-agent'] ?? '').trim().split(/\s+/);
  // All browsers claim to be Mozilla.
  return product.startsWith('Mozilla/') ? 'a browser' : product;
}

const SHARED = inQuery('shared', Switch, 'Several clients may hold the lock shared.');
const SLOTS = inQuery('slots', decimal(Slots), 'A semaphore: at most this many clients hold the lock.');
const LOCK_TTL = inQuery(
  'ttl',
  // A TTL that is too long for a timer must still be refused with the TTL's own limit.
  duration(LockTtlMs, parseLongDuration),
  'How long the lock outlasts its gateway, or the last renewal of its lease: `2s` by default, and `1h` at most. The servers raise a value below 1.6 s.',
);

/** The parameters that `lockOptionsOf` reads. */
export const LOCK_OPTIONS: readonly Parameter[] = [CLIENT, SHARED, SLOTS, LOCK_TTL];

export interface LockOptions extends HolderOptions {
  readonly shared?: true;
  readonly slots: number | undefined;
  readonly ttlMs: number | undefined;
}

export function lockOptionsOf(call: Call): LockOptions {
  const slots = call.get(SLOTS);
  const isShared = call.get(SHARED) === true;
  if (isShared && slots !== undefined) {
    throw refused(CODES.badRequest, 'bad-slots', 'Give shared or slots, not both');
  }
  return { ...(isShared && { shared: true }), slots, ttlMs: call.get(LOCK_TTL), ...holderOptions(call) };
}

/** Runs an acquire unless it exceeds the API token's limits. `lease` is undefined for a lock that a connection holds. */
export async function withinLeaseLimits<T>(
  call: Call,
  lease: string | undefined,
  acquire: () => Promise<T>,
  ttlMs = call.get(LOCK_TTL),
): Promise<T> {
  call.parts.limiter.checkTtl(call.principal, ttlMs);
  return call.withinLimit('leases', lease === undefined ? null : [lease], acquire);
}

// --- reads -----------------------------------------------------------------------------------------------------------

export const lastEventId = (schema: z.ZodType<string>): Parameter<string> =>
  inHeader(
    'Last-Event-ID',
    schema,
    'The id of the last event that the client has. The stream resumes after it. Browsers send it by themselves.',
  );

export const EVENTS: Form = {
  name: 'events',
  type: 'text/event-stream',
  help: 'server-sent events, until the client leaves',
};

export const LINES: Form = { name: 'jsonl', type: 'application/x-ndjson', help: 'one JSON object per line' };
