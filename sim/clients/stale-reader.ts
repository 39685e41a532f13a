/**
 * A client that compares a stale read from each server with a subsequent linearizable read. A server may return only
 * committed data, so the linearizable read must return the same or a newer state.
 */

import type { Client } from '../../core/client/client.ts';
import type { ConnectedClient } from '../checks/call-deadlines.ts';
import { repeat } from './outcomes.ts';

const LOG = 'open';
const KEY = 'a';
const PAUSE_MS = 40;

/** Reads until the process is killed. Throws on a violation. `servers` has one client pinned to each server. */
export async function readStale(cluster: ConnectedClient, servers: readonly Client[]): Promise<void> {
  await Promise.all(servers.map((server) => compareForever(cluster, server)));
}

async function compareForever({ client, clock }: ConnectedClient, server: Client): Promise<void> {
  await repeat(clock, PAUSE_MS, async () => {
    await compareRecords(client, server);
    await compareValues(client, server);
  });
}

async function compareRecords(cluster: Client, server: Client): Promise<void> {
  const stale = await server.read(LOG, { stale: true });
  const { records } = await cluster.read(LOG);
  const mismatch = stale.records.find(({ offset, text }) => records[offset]?.text !== text);
  if (mismatch === undefined) return;
  const { offset, text } = mismatch;
  const current = records[offset]?.text ?? 'nothing';
  throw new Error(
    `a stale read returns ${text} at offset ${offset} of log ${LOG}, but a later linearizable read returns ${current}`,
  );
}

async function compareValues(cluster: Client, server: Client): Promise<void> {
  const stale = await server.kv.get(KEY, { stale: true });
  const current = await cluster.kv.get(KEY);
  if (stale === null || current === null || current.revision > stale.revision) return;
  if (current.revision === stale.revision && current.value === stale.value) return;
  throw new Error(
    `a stale read of key ${KEY} returns ${stale.value} at revision ${stale.revision}, but a later linearizable read returns ${current.value} at revision ${current.revision}`,
  );
}
