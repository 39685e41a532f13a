/** Encodes administrative requests: membership changes, cluster version changes and backups. See client-codec.ts. */

import type { Reader, Writer } from '../base/bytes.ts';
import { DECODED_NAME_BYTES_MAX } from '../base/limits.ts';
import type { ClusterChange } from '../state-machine/commands.ts';
import type { RequestBody } from './client-messages.ts';

/** An `administer` operation encodes a change the same way: tag u8, then the change's fields. */
export const CHANGE_TAGS = {
  'member-add': 13,
  'member-remove': 14,
  'transfer-leader': 15,
  'raise-version': 16,
} as const satisfies Record<ClusterChange['type'], number>;

export const ADMIN_TAGS = { ...CHANGE_TAGS, backup: 17, 'backup-records': 18 } as const;

export type AdminBody = Extract<RequestBody, { type: keyof typeof ADMIN_TAGS }>;

export function encodeAdmin(writer: Writer, body: AdminBody): void {
  switch (body.type) {
    case 'member-add':
      writer.text(body.node).text(body.address);
      return;
    case 'member-remove':
    case 'transfer-leader':
      writer.text(body.node);
      return;
    case 'raise-version':
      return;
    case 'backup':
      writer.varint(body.index).varint(body.offset);
      return;
    case 'backup-records':
      writer.varint(body.index).varint(body.log).varint(body.from);
      return;
  }
}

/** Returns null if the tag is not a cluster change. */
export function decodeChange(reader: Reader, tag: number): ClusterChange | null {
  const name = () => reader.text(DECODED_NAME_BYTES_MAX);
  switch (tag) {
    case CHANGE_TAGS['member-add']:
      return { type: 'member-add', node: name(), address: name() };
    case CHANGE_TAGS['member-remove']:
      return { type: 'member-remove', node: name() };
    case CHANGE_TAGS['transfer-leader']:
      return { type: 'transfer-leader', node: name() };
    case CHANGE_TAGS['raise-version']:
      return { type: 'raise-version' };
    default:
      return null;
  }
}

/** Returns null if the tag is not an administrative request. */
export function decodeAdmin(reader: Reader, tag: number): AdminBody | null {
  switch (tag) {
    case ADMIN_TAGS.backup:
      return { type: 'backup', index: reader.varint(), offset: reader.varint() };
    case ADMIN_TAGS['backup-records']:
      return { type: 'backup-records', index: reader.varint(), log: reader.varint(), from: reader.varint() };
    default:
      return decodeChange(reader, tag);
  }
}
