/**
 * A client that accepts stale answers. It asks each server by itself, and then the cluster. A server may show only what
 * is committed, so the cluster must then show the same or something newer.
 */

import { BrambleError } from '../../core/base/errors.ts';
import type { Client } from '../../core/client/client.ts';
import type { DriftingClock } from '../world/clock.ts';

const LOG = 'open';
const KEY = 'a';
const PAUSE_MS = 40;

/**
 * Reads until its process ends. Throws an error that says what was wrong. `servers`: one client for each server, which
 * knows only that server.
 */
export async function readStale(
  cluster: { readonly client: Client; readonly clock: DriftingClock },
  servers: readonly Client[],
): Promise<void> {
  await Promise.all(servers.map((server) => ask(cluster, server)));
}

async function ask(
  { client, clock }: { readonly client: Client; readonly clock: DriftingClock },
  server: Client,
): Promise<void> {
  for (;;) {
    try {
      await compareRecords(client, server);
      await compareValues(client, server);
    } catch (error) {
      if (!(error instanceof BrambleError)) throw error;
    }
    await clock.pause(PAUSE_MS);
  }
}

async function compareRecords(cluster: Client, server: Client): Promise<void> {
  const old = await server.read(LOG, { stale: true });
  const { records } = await cluster.read(LOG);
  const different = old.records.find(({ offset, text }) => records[offset]?.text !== text);
  if (different === undefined) return;
  const { offset, text } = different;
  const now = records[offset]?.text ?? 'nothing';
  throw new Error(
    `a server shows ${text} at offset ${offset} of log ${LOG}, and the cluster then has ${now}`,
  );
}

async function compareValues(cluster: Client, server: Client): Promise<void> {
  const old = await server.kv.get(KEY, { stale: true });
  const now = await cluster.kv.get(KEY);
  if (old === null || now === null || now.revision > old.revision) return;
  if (now.revision === old.revision && now.value === old.value) return;
  throw new Error(
    `a server shows key ${KEY} as ${old.value} of revision ${old.revision}, and the cluster then has ${now.value} of revision ${now.revision}`,
  );
}
