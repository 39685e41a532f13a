/**
 * The key that lists a folder's earlier chains, which is a stored format (docs/internals/recipes.md).
 *
 * It changes only when a new chain commits. A chain is dropped by a trim alone, because that works on a full disk. A
 * reader therefore checks which chains still exist.
 */

import { hasShape, INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client } from '../../core/index.ts';
import { extendDigest, logName } from './format.ts';
import { type Chain, type Extent, readRecord, type SavePosition } from './replay.ts';

/** These keep the index within the size of a value. */
export const CHAINS_MAX = 200;
export const FORMER_NAMES_MAX = 16;

/** Its position is that of its last save. */
export interface EarlierChain extends SavePosition, Extent, Pick<Chain, 'end'> {
  /** Identifies the start record, since a log that was deleted and created again reuses its offsets. */
  readonly startHash: string;
}

export interface HistoryIndex {
  /** Oldest first. */
  readonly chains: readonly EarlierChain[];
  /** The names under which older backups have the folder, newest first. */
  readonly formerNames: readonly string[];
}

export const indexKey = (lock: string): string => `${INTERNAL_PREFIX}folder-history/${lock}`;

const hashStart = (record: Buffer): string => extendDigest('', record).slice(0, 16);

export function asEarlierChain({
  side,
  from,
  end,
  digest,
  start,
  storedBytes,
  largestBytes,
}: Chain): EarlierChain {
  return { side, from, end, digest, startHash: hashStart(start), storedBytes, largestBytes };
}

function isEarlierChain(chain: EarlierChain): boolean {
  if (!hasShape(chain, { digest: 'string', startHash: 'string' })) return false;
  const numbers = [chain.side, chain.from, chain.end, chain.storedBytes, chain.largestBytes];
  return numbers.every((number) => Number.isSafeInteger(number) && number >= 0) && chain.side <= 1;
}

/** The result has only the chains that the logs still have. */
export async function readIndex(client: Client, name: string): Promise<HistoryIndex> {
  const entry = await client.kv.get(indexKey(name));
  const { chains, formerNames } = (entry && parseValue<Record<string, unknown>>(entry, {})) ?? {};
  const listed: EarlierChain[] = Array.isArray(chains)
    ? chains.filter(isEarlierChain).slice(-CHAINS_MAX)
    : [];
  const exists = await Promise.all(
    listed.map(async ({ side, from, startHash }) => {
      const start = await readRecord(client, logName(name, side), from);
      return start !== null && hashStart(start.data) === startHash;
    }),
  );
  const names = Array.isArray(formerNames) ? formerNames.filter((each) => typeof each === 'string') : [];
  return {
    chains: listed.filter((_, index) => exists[index]),
    formerNames: names.slice(0, FORMER_NAMES_MAX),
  };
}
