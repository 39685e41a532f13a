/**
 * Encodes the larger parts of responses: lock listings and server status. Fields are in declaration order. Measurements
 * are 64-bit floats and must be finite.
 */

import type { Reader, Writer } from '../base/bytes.ts';
import {
  DECODED_NAME_BYTES_MAX,
  DECODED_VALUE_BYTES_MAX,
  MEMBERS_MAX,
  PAGE_BYTES_MAX,
  PAGE_RECORDS_MAX,
  STATUS_METRICS_MAX,
} from '../base/limits.ts';
import type { LockInfo, MemberStatus, ResponseBody, ServerStatus } from './client-messages.ts';
import { readFloat, writeFloat } from './float-codec.ts';
import { decodeLockMode, encodeLockMode } from './operation-codec.ts';

type Locks = Extract<ResponseBody, { type: 'locks' }>;

export function encodeLocks(writer: Writer, { locks, more, addresses, slots, names }: Locks): void {
  writer.list(locks, (lock) => encodeLockInfo(writer, lock)).bool(more);
  // Only clients that requested the addresses expect them.
  if (addresses !== undefined)
    writer.list(addresses, ({ session, address }) => writer.varint(session).text(address));
  if (slots !== undefined) writer.list(slots, (holder) => writer.varint(holder.token).varint(holder.slots));
  if (names !== undefined)
    writer.list(names, ({ session, owner, name }) => writer.varint(session).varint(owner).text(name));
}

export function decodeLocks(reader: Reader): Locks {
  const locks = reader.list(PAGE_RECORDS_MAX, () => decodeLockInfo(reader));
  const more = reader.bool();
  if (reader.remaining === 0) return { type: 'locks', locks, more };
  const addresses = reader.list(PAGE_BYTES_MAX, () => ({
    session: reader.varint(),
    address: reader.text(DECODED_NAME_BYTES_MAX),
  }));
  if (reader.remaining === 0) return { type: 'locks', locks, more, addresses };
  const slots = reader.list(PAGE_BYTES_MAX, () => ({ token: reader.varint(), slots: reader.varint() }));
  if (reader.remaining === 0) return { type: 'locks', locks, more, addresses, slots };
  const names = reader.list(PAGE_BYTES_MAX, () => ({
    session: reader.varint(),
    owner: reader.varint(),
    name: reader.text(DECODED_NAME_BYTES_MAX),
  }));
  return { type: 'locks', locks, more, addresses, slots, names };
}

function encodeLockInfo(writer: Writer, lock: LockInfo): void {
  writer.text(lock.lock);
  writer.list(lock.grants, (grant) => {
    writer.varint(grant.session).varint(grant.owner).varint(grant.token);
    encodeLockMode(writer, grant.mode);
    writer.varint(grant.depth).varint(grant.ttlMs);
    writeFloat(writer, grant.remainingMs);
  });
  writer.list(lock.waiters, (waiter) => {
    writer.varint(waiter.session).varint(waiter.owner);
    encodeLockMode(writer, waiter.mode);
  });
}

function decodeLockInfo(reader: Reader): LockInfo {
  return {
    lock: reader.text(DECODED_NAME_BYTES_MAX),
    // One lock may have more holders and waiters than a page has items, so only the page's byte size limits them.
    grants: reader.list(PAGE_BYTES_MAX, () => ({
      session: reader.varint(),
      owner: reader.varint(),
      token: reader.varint(),
      mode: decodeLockMode(reader),
      depth: reader.varint(),
      ttlMs: reader.varint(),
      remainingMs: readFloat(reader),
    })),
    waiters: reader.list(PAGE_BYTES_MAX, () => ({
      session: reader.varint(),
      owner: reader.varint(),
      mode: decodeLockMode(reader),
    })),
  };
}

const ROLES = [
  'leader',
  'follower',
  'candidate',
  'learner',
  'unknown',
] as const satisfies readonly MemberStatus['role'][];

export function encodeStatus(writer: Writer, status: ServerStatus): void {
  writer.text(status.node).text(status.version).text(status.cluster).text(status.clusterId);
  writer.optional(status.leader, (leader) => writer.text(leader)).varint(status.term);
  writer.list(status.members, (member) => {
    writer.text(member.id).text(member.address).u8(ROLES.indexOf(member.role)).bool(member.voter);
    writer.varint(member.commitIndex).varint(member.appliedIndex).varint(member.durableIndex);
    writer.bool(member.reachable);
  });
  writer.text(status.health).bool(status.insecure);
  writeFloat(writer, status.uptimeMs);
  writer.list(status.metrics, (metric) => {
    writer.text(metric.name);
    writeFloat(writer, metric.value);
  });
}

export function decodeStatus(reader: Reader): ServerStatus {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  return {
    node: name(),
    version: name(),
    cluster: name(),
    clusterId: name(),
    leader: reader.optional(name),
    term: reader.varint(),
    members: reader.list(MEMBERS_MAX, () => ({
      id: name(),
      address: name(),
      role: readRole(reader),
      voter: reader.bool(),
      commitIndex: reader.varint(),
      appliedIndex: reader.varint(),
      durableIndex: reader.varint(),
      reachable: reader.bool(),
    })),
    health: reader.text(DECODED_VALUE_BYTES_MAX),
    insecure: reader.bool(),
    uptimeMs: readFloat(reader),
    metrics: reader.list(STATUS_METRICS_MAX, () => ({ name: name(), value: readFloat(reader) })),
  };
}

function readRole(reader: Reader): MemberStatus['role'] {
  const index = reader.u8();
  return ROLES[index] ?? reader.fail(`unknown role ${index}`);
}
