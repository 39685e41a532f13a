/** Reads the keys in which each node records how it has set up a service, for `status`, `doctor` and `move`. */

import { parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, KvEntry } from '../../core/index.ts';
import { PARTS } from '../records/parts.ts';
import { SET_UPS_PREFIX, type SetUp, type SetUpRecord, setUpPrefix, type Texts } from '../records/set-ups.ts';

const TEXT_CHARACTERS_MAX = 200;

/** Any client may write to any key. */
const textOf = (value: unknown): string =>
  typeof value === 'string' ? value.slice(0, TEXT_CHARACTERS_MAX).toWellFormed() : '';
const textsOf = (value: unknown): Texts =>
  Object.fromEntries(Object.entries(value ?? {}).map(([name, text]) => [textOf(name), textOf(text)]));

function parseSetUp(entry: KvEntry): SetUp[] {
  const record = parseValue<SetUpRecord>(entry, { node: 'string', keyId: 'string' });
  if (record === null) return [];
  const { node, unit, keyId, installation } = record;
  const settings = textsOf(record.settings);
  const digests = textsOf(record.digests);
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
          ...(installation.packages && { packages: textsOf(installation.packages) }),
          ...(installation.contentId && { contentId: textOf(installation.contentId) }),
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
