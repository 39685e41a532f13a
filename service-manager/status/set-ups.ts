/**
 * The keys in which each node records how it has set up a service, which are a stored format
 * (docs/internals/recipes.md), and the facts that `status` derives from them.
 */

import { utf8 } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, KvEntry } from '../../core/index.ts';
import { PARTS, type SetUpFacts } from './facts.ts';

const SET_UPS_PREFIX = `${INTERNAL_PREFIX}set-ups/`;
const TEXT_CHARACTERS_MAX = 200;

export type Texts = Readonly<Record<string, string>>;

/** What a unit or a container runs with. */
export interface Installation {
  /** Such as `package mosquitto 2.0.21-1`. Empty if the unit belongs to no package. */
  readonly version: string;
  /** A digest of each of its own files and folders in /etc. */
  readonly paths: Texts;
  /** A digest of each file in those, unless they are too many. */
  readonly files?: Texts | undefined;
}

export interface SetUpRecord extends Pick<SetUpFacts, 'node' | 'unit'> {
  /** By the name of their flag. An unset one is empty, and one that the node's release lacks is absent. */
  readonly settings: Texts;
  /** Likewise, the digests of the settings that may contain a password. */
  readonly digests: Texts;
  /** Only digests that were made with the same encryption key can be compared. */
  readonly keyId: string;
  readonly installation?: Installation | undefined;
}

/** `name` is the lock's. */
export type SetUp = SetUpRecord & SetUpFacts;

export const setUpPrefix = (lock: string): string => `${SET_UPS_PREFIX}${lock}@`;
export const setUpKey = (lock: string, node: string): string =>
  setUpPrefix(lock) + crc32c(utf8(node)).toString(16);

/** Any client may write to any key. */
const textOf = (value: unknown): string =>
  typeof value === 'string' ? value.slice(0, TEXT_CHARACTERS_MAX).toWellFormed() : '';
const textsOf = (value: unknown): Texts =>
  Object.fromEntries(Object.entries(value ?? {}).map(([name, text]) => [textOf(name), textOf(text)]));

function parseSetUp(entry: KvEntry): SetUp[] {
  const record = parseValue<SetUpRecord>(entry, { node: 'string', keyId: 'string' });
  if (record === null) return [];
  const { node, unit, keyId, installation } = record;
  const [settings, digests] = [textsOf(record.settings), textsOf(record.digests)];
  return [
    {
      name: entry.key.slice(SET_UPS_PREFIX.length, entry.key.lastIndexOf('@')),
      node: textOf(node),
      unit: unit === 'enabled' || unit === 'disabled' ? unit : 'none',
      parts: PARTS.filter((part) => settings[part] || digests[part]),
      settings,
      digests,
      keyId,
      ...(installation && {
        installation: {
          version: textOf(installation.version),
          paths: textsOf(installation.paths),
          files: installation.files ? textsOf(installation.files) : undefined,
        },
      }),
    },
  ];
}

/** Those of one service, or of all. */
export async function readSetUps(client: Client, lock?: string): Promise<SetUp[]> {
  const { entries } = await client.kv.snapshot(lock === undefined ? SET_UPS_PREFIX : setUpPrefix(lock));
  return entries.flatMap(parseSetUp);
}
