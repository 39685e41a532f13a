// What record.ts stores with each release, and check.ts therefore expects.

import { createHash } from 'node:crypto';
import type { Client } from '#core/index.ts';
import { RELEASES } from '#sim/release-list.ts';
import { collect } from '../../support/collect.ts';

/** The first release that has each part. */
const FIRST_RELEASES = {
  retention: '0.2.0',
  tokens: '0.2.0',
  ttl: '0.9.0',
  job: '0.9.0',
  consumer: '0.9.0',
  init: '0.10.0',
  address: '0.10.0',
  'vip enable': '0.11.0',
  'nightly backups': '0.11.0',
  'token limits': '0.12.0',
  queue: '0.12.0',
  folder: '0.12.0',
  'second chain': '0.15.0',
  'newer files': '0.13.0',
  history: '0.15.0',
  stop: '0.14.0',
  rescue: '0.14.0',
  'record times': '0.16.0',
} as const;

export type Part = keyof typeof FIRST_RELEASES;

const indexOf = (version: string): number => RELEASES.findIndex((release) => release.version === version);

export const has = (version: string, part: Part): boolean =>
  indexOf(version) >= indexOf(FIRST_RELEASES[part]);

export const partsOf = (version: string): Part[] =>
  (Object.keys(FIRST_RELEASES) as Part[]).filter((part) => has(version, part));

export const KEYS = { 'app/first': 'before the restart', 'app/second': 'two\nlines, and é' };

const numbered = (count: number, bytes = 0): string[] =>
  Array.from({ length: count }, (_, at) => `record ${at}`.padEnd(bytes, '.'));

/** Each log's records, and the offset to which it is trimmed. From 0.9.0 on, `kept` has several segments. */
export const LOGS = {
  orders: { records: numbered(5), start: 0 },
  trimmed: { records: numbered(10, 1_000), start: 7 },
  kept: { records: numbered(8, 40_000), start: 3 },
  guarded: { records: numbered(2), start: 0 },
};

/** The files of the service `notes`, besides `note`. The large one has several chunks. */
export const FILES = { 'etc/settings': 'colour=blue\n', empty: '', large: 'large'.repeat(300_000) };

/** Every key's value, and every log's first offset and the digest of its records. */
export interface Contents {
  readonly keys: Readonly<Record<string, string>>;
  readonly logs: Readonly<
    Record<string, { readonly start: number; readonly count: number; readonly digest: string }>
  >;
}

export async function readContents(client: Client): Promise<Contents> {
  // A listing leaves out the recipes' keys unless it names their prefix.
  const entries = [...(await collect(client.kv.list())), ...(await collect(client.kv.list('_bramble/')))];
  const logs: Record<string, Contents['logs'][string]> = {};
  for (const { name, start, count } of await client.logs.list()) {
    const hash = createHash('sha256');
    for await (const { offset, data } of client.tail(name, { from: start }))
      hash.update(`${offset} `).update(data);
    logs[name] = { start, count, digest: hash.digest('hex') };
  }
  return { keys: Object.fromEntries(entries.map(({ key, value }) => [key, value])), logs };
}
