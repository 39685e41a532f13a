/**
 * The members of the cluster: the replicated configuration. It has its own type of log entry and is part of every
 * snapshot.
 *
 * A voter is identified by its node and its storage id. A server whose disk was wiped comes back under its old node
 * name, but not as the same voter, because it has forgotten its votes and acknowledgements.
 *
 * Each change concerns one server (dissertation §4.1). So any majority of one configuration and any majority of the
 * next have a server in common.
 */

import { type Decoded, decode, type Reader, Writer } from '../base/bytes.ts';
import { ADDRESS_BYTES_MAX } from '../base/limits.ts';
import type { ServerId } from './types.ts';

export interface Member extends ServerId {
  readonly address: string;
  /** False: a learner. It gets the log, but its vote and its acknowledgements do not count. */
  readonly voter: boolean;
}

export interface Configuration {
  /** 32 random hexadecimal digits, chosen when the cluster is formed and again after a restore. */
  readonly clusterId: string;
  /** The cluster's display name. */
  readonly clusterName: string;
  /** The cluster version: which formats the log may hold (base/cluster-version.ts). */
  readonly version: number;
  /** Each node appears once. */
  readonly members: readonly Member[];
}

const FORMAT = 1;
const MEMBERS_MAX = 64;

export function encodeConfiguration(configuration: Configuration): Uint8Array {
  const writer = new Writer();
  writer.u8(FORMAT).text(configuration.clusterId).text(configuration.clusterName);
  writer.varint(configuration.version);
  writer.list(configuration.members, (member) => {
    writer.text(member.node).text(member.storageId).text(member.address).bool(member.voter);
  });
  return writer.finish();
}

export function decodeConfiguration(bytes: Uint8Array): Decoded<Configuration> {
  const decoded = decodeAs(bytes, (reader) => reader.varint());
  if (decoded.ok) return decoded;
  // A configuration stored before 0.1.0 has no version. It cannot be mistaken for the current encoding, whose decoder
  // would read the first letter of a node name as a length, and no name is that long.
  const unversioned = decodeAs(bytes, () => 1);
  return unversioned.ok ? unversioned : decoded;
}

function decodeAs(bytes: Uint8Array, version: (reader: Reader) => number): Decoded<Configuration> {
  return decode(bytes, (reader) => {
    const format = reader.u8();
    if (format !== FORMAT) reader.fail(`configuration format ${format}, expected ${FORMAT}`);
    return {
      clusterId: reader.text(32),
      clusterName: reader.text(64),
      version: version(reader),
      members: reader.list(MEMBERS_MAX, () => ({
        node: reader.text(32),
        storageId: reader.text(32),
        address: reader.text(ADDRESS_BYTES_MAX),
        voter: reader.bool(),
      })),
    };
  });
}

export function findMember(configuration: Configuration, node: string): Member | null {
  return configuration.members.find((member) => member.node === node) ?? null;
}

/** Whether the configuration has a voter with this server's node name and storage id. */
export function isVoter(configuration: Configuration, server: ServerId): boolean {
  const member = findMember(configuration, server.node);
  return member?.voter === true && member.storageId === server.storageId;
}

/** Returns the configuration with `member` added. It replaces a member of the same name. */
export function withMember(configuration: Configuration, member: Member): Configuration {
  const members = configuration.members.map((other) => (other.node === member.node ? member : other));
  return { ...configuration, members: members.includes(member) ? members : [...members, member] };
}

export function votersOf(configuration: Configuration): readonly Member[] {
  return configuration.members.filter((member) => member.voter);
}

/**
 * Counts the changes between two configurations. A proposal may have only one.
 * - A learner with a new storage id counts as one, since learners do not vote.
 * - A voter with a new storage id counts as two: the old voter leaves, and a new one joins.
 * - A new cluster version counts as one, so that it has an entry of its own.
 */
export function changedMembers(before: Configuration, after: Configuration): number {
  const nodes = new Set([...before.members, ...after.members].map((member) => member.node));
  let changeCount = before.version === after.version ? 0 : 1;
  for (const node of nodes) {
    const old = findMember(before, node);
    const next = findMember(after, node);
    if (old === null || next === null) changeCount += 1;
    else if (old.storageId !== next.storageId) changeCount += old.voter || next.voter ? 2 : 1;
    else if (old.voter !== next.voter || old.address !== next.address) changeCount += 1;
  }
  return changeCount;
}
