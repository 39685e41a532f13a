/**
 * An invitation is `bramble-invitation-1.DATA.`, where DATA is JSON in zlib format and base64url. The final dot reveals
 * truncation, and zlib's checksum reveals other damage. Error messages never quote an invitation.
 *
 * The API tokens' limits follow in DATA as a second zlib stream.
 */

import { deflateSync, inflateSync } from 'node:zlib';
import { parseKeyFile } from '../../core/wire/keys.ts';
import type { NodeSecrets } from '../../host/installation/schema.ts';
import { parseServerAddress } from '../../host/parsing/addresses.ts';
import { wrongUsage } from '../../host/process/exit.ts';

export const INVITATION_PREFIX = 'bramble-invitation-';
export const INVITATION_BYTES_MAX = 1_048_576;

export type Invitation = { readonly servers: readonly string[] } & (
  | { readonly type: 'client'; readonly key: string }
  | ({ readonly type: 'node' } & NodeSecrets)
);

export function encodeInvitation(invitation: Invitation): string {
  const { tokenLimits, ...fields }: Invitation & Partial<NodeSecrets> = invitation;
  const texts = [JSON.stringify(fields), ...(tokenLimits === undefined ? [] : [tokenLimits])];
  return `${INVITATION_PREFIX}1.${Buffer.concat(texts.map((text) => deflateSync(text))).toString('base64url')}.`;
}

function inflateFirst(bytes: Buffer): { text: string; rest: Buffer } {
  const result: unknown = inflateSync(bytes, { maxOutputLength: INVITATION_BYTES_MAX, info: true });
  const { buffer, engine } = result as { buffer: Buffer; engine: { bytesWritten: number } };
  return { text: buffer.toString(), rest: bytes.subarray(engine.bytesWritten) };
}

/** Ignores white space and surrounding text, such as a login banner. */
function findInvitation(text: string): readonly (string | undefined)[] {
  return /bramble-invitation-(\d*)\.?([\w-]*)(\.)?/.exec(text.replace(/\s/g, ''))?.slice(1) ?? [];
}

export function hasWholeInvitation(text: string): boolean {
  return findInvitation(text)[2] !== undefined;
}

export function decodeInvitation(text: string): Invitation {
  const [format, data = '', end] = findInvitation(text);
  if (format === undefined) {
    const problem = text.trim() === '' ? 'is empty' : 'is not an invitation';
    throw wrongUsage(`Cannot join: the input ${problem}. Run sudo bramble invite on a node of the cluster`);
  }
  if (Number(format) > 1)
    throw wrongUsage(
      'Cannot join: the invitation is from a later version of bramble. Install that version here',
    );
  try {
    const { text: json, rest } = inflateFirst(Buffer.from(data, 'base64url'));
    const invitation = JSON.parse(json) as Invitation;
    if (end !== undefined && isValid(invitation))
      return { ...invitation, ...(rest.length > 0 && { tokenLimits: inflateFirst(rest).text }) };
  } catch {
    // The remedy is the same for all kinds of damage.
  }
  throw wrongUsage(
    'Cannot join: the invitation is truncated or damaged. Copy all of it, including the final dot',
  );
}

function isValid({ type, servers, key, ...others }: Invitation): boolean {
  const parsedKey = parseKeyFile(key);
  const [role, fields] = { node: ['cluster', 'agentToken,apiTokens'], client: ['client', ''] }[type];
  return (
    typeof parsedKey !== 'string' &&
    parsedKey.role === role &&
    Object.keys(others).sort().join() === fields &&
    Object.values(others).every((value) => typeof value === 'string') &&
    servers.length > 0 &&
    servers.every((server) => parseServerAddress(server) !== null)
  );
}
