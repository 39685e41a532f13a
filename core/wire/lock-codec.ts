/** Encodes lock listing and lease requests, responses to lock holders, and lock incidents. See client-codec.ts. */

import type { Reader, Writer } from '../base/bytes.ts';
import {
  DECODED_NAME_BYTES_MAX,
  NAMES_PER_MESSAGE_MAX,
  PAGE_RECORDS_MAX,
  RENEWAL_TOKENS_MAX,
} from '../base/limits.ts';
import type { SharingMode } from '../state-machine/commands.ts';
import type { LockIncident, RequestBody, ResponseBody } from './client-messages.ts';
import { readFloat, writeFloat } from './float-codec.ts';
import { decodeLockMode, encodeLockMode } from './operation-codec.ts';

export const LOCK_TAGS = {
  'lock-list': 11,
  lease: 28,
  introduce: 29,
  'lock-incidents': 30,
  'renew-group': 31,
} as const;

const LEASE_ACTIONS = ['join', 'join-once', 'end'] as const;

export type LockBody = Extract<RequestBody, { type: keyof typeof LOCK_TAGS }>;

export function encodeLockRequest(writer: Writer, body: LockBody): void {
  switch (body.type) {
    case 'lock-list':
      writer.text(body.after).varint(body.limit);
      // Older servers support fewer of these flags, so write each only if it is set.
      for (const flag of [body.addresses, body.slots, body.names]) if (flag === true) writer.bool(true);
      return;
    case 'lease':
      writer.text(body.lease);
      if (body.action !== undefined) writer.u8(LEASE_ACTIONS.indexOf(body.action));
      return;
    case 'introduce':
      writer.list(body.names, ({ owner, name }) => writer.varint(owner).text(name));
      return;
    case 'lock-incidents':
      writer.varint(body.since);
      return;
    case 'renew-group':
      writeTokens(writer, body.add);
      writeTokens(writer, body.remove);
      return;
  }
}

/** Returns null if the tag is not in LOCK_TAGS. */
export function decodeLockRequest(reader: Reader, tag: number): LockBody | null {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  switch (tag) {
    case LOCK_TAGS['lock-list']:
      return {
        type: 'lock-list',
        after: name(),
        limit: reader.varint(),
        ...(reader.remaining > 0 ? { addresses: reader.bool() } : {}),
        ...(reader.remaining > 0 ? { slots: reader.bool() } : {}),
        ...(reader.remaining > 0 ? { names: reader.bool() } : {}),
      };
    case LOCK_TAGS.lease: {
      const lease = name();
      if (reader.remaining === 0) return { type: 'lease', lease };
      return {
        type: 'lease',
        lease,
        action: LEASE_ACTIONS[reader.u8()] ?? reader.fail('unknown lease action'),
      };
    }
    case LOCK_TAGS.introduce: {
      const names = reader.list(NAMES_PER_MESSAGE_MAX, () => ({ owner: reader.varint(), name: name() }));
      return { type: 'introduce', names };
    }
    case LOCK_TAGS['lock-incidents']:
      return { type: 'lock-incidents', since: reader.varint() };
    case LOCK_TAGS['renew-group']:
      return { type: 'renew-group', add: readTokens(reader), remove: readTokens(reader) };
    default:
      return null;
  }
}

function writeTokens(writer: Writer, tokens: readonly number[]): void {
  writer.list(tokens, (token) => writer.varint(token));
}

function readTokens(reader: Reader): number[] {
  return reader.list(RENEWAL_TOKENS_MAX, () => reader.varint());
}

const INCIDENT_TYPES = ['lease-expired', 'write-refused'] as const satisfies readonly LockIncident['type'][];

/** An unnamed client is encoded as ''. */
export function encodeIncidents(writer: Writer, incidents: readonly LockIncident[]): void {
  writer.list(incidents, ({ number, type, lock, token, client = '', current, msAgo }) => {
    writer.varint(number).u8(INCIDENT_TYPES.indexOf(type)).text(lock).varint(token).text(client);
    writer.optional(current, (holder) => writer.varint(holder.token).text(holder.client ?? ''));
    writeFloat(writer, msAgo);
  });
}

export function decodeIncidents(reader: Reader): LockIncident[] {
  const client = (): { readonly client?: string } => {
    const name = reader.text(DECODED_NAME_BYTES_MAX);
    return name === '' ? {} : { client: name };
  };
  return reader.list(PAGE_RECORDS_MAX, () => ({
    number: reader.varint(),
    type: INCIDENT_TYPES[reader.u8()] ?? reader.fail('unknown incident type'),
    lock: reader.text(DECODED_NAME_BYTES_MAX),
    token: reader.varint(),
    ...client(),
    current: reader.optional(() => ({ token: reader.varint(), ...client() })),
    msAgo: readFloat(reader),
  }));
}

type HolderResponse = Extract<
  ResponseBody,
  { type: 'released-early' | 'renewed' | 'group-renewed' | 'leased' }
>;

export function encodeHolderResponse(writer: Writer, body: HolderResponse): void {
  if (body.type === 'group-renewed') {
    writeTokens(writer.varint(body.term).varint(body.group), body.rejected);
    writer.varint(body.confirmedAttempt);
    return;
  }
  if (body.type === 'leased') writer.varint(body.session).text(body.lock).varint(body.token);
  if (body.type === 'released-early') writer.varint(body.term);
  else writer.varint(body.ttlMs).varint(body.confirmedAttempt);
  if (body.type !== 'leased' || body.sharing === undefined) return;
  const { mode, slots = null } = body.sharing;
  encodeLockMode(writer, mode);
  writer.optional(slots, (count) => writer.varint(count));
}

function decodeSharing(reader: Reader): SharingMode {
  const mode = decodeLockMode(reader);
  const slots = reader.optional(() => reader.varint());
  return slots === null ? { mode } : { mode, slots };
}

export function decodeGroupRenewed(reader: Reader): HolderResponse {
  return {
    type: 'group-renewed',
    term: reader.varint(),
    group: reader.varint(),
    rejected: readTokens(reader),
    confirmedAttempt: reader.varint(),
  };
}

export function decodeLeased(reader: Reader): HolderResponse {
  return {
    type: 'leased',
    session: reader.varint(),
    lock: reader.text(DECODED_NAME_BYTES_MAX),
    token: reader.varint(),
    ttlMs: reader.varint(),
    confirmedAttempt: reader.varint(),
    ...(reader.remaining > 0 ? { sharing: decodeSharing(reader) } : {}),
  };
}
