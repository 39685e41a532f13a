/**
 * A client that exercises rare operations: it creates a log, trims it, takes a backup, force-releases a lock, deletes
 * the log and recreates it.
 *
 * No other client uses that log or its lock, so each step has one correct outcome and the checks need no history.
 */

import { BrambleError } from '../../core/base/errors.ts';
import { CLOCK_DRIFT_MAX, RENEW_FRACTION } from '../../core/base/limits.ts';
import type { Client } from '../../core/client/client.ts';
import { decodeSnapshotPayload } from '../../core/wire/peer-codec.ts';
import type { DriftingClock } from '../world/clock.ts';
import { mustFail, repeat } from './outcomes.ts';

const TTL_MS = 1_600;
const PAUSE_MS = 200;
const RETENTION_BYTES = 50;
const RETENTION_MS = 1_500;

interface ConnectedClient {
  readonly client: Client;
  readonly clock: DriftingClock;
}

/**
 * This log is trimmed to its last record, so a server that was down receives a log whose start is past the end of its
 * own copy.
 */
const TRIMMED_LOG = 'diary';

/** Runs rounds of rare operations until the process is killed. Throws on a violation. */
export async function runRareOperations({ client, clock }: ConnectedClient): Promise<void> {
  await repeat(clock, PAUSE_MS, async (number) => {
    await appendAndTrim(client, number);
    // Use a new name each round: after an unknown outcome, the previous log may still be created or deleted.
    await checkLogLifecycle({ client, clock }, `errand_${number}`);
    await checkRetention({ client, clock }, `kept_${number}`);
  });
}

async function appendAndTrim(client: Client, number: number): Promise<void> {
  if (number === 1) await client.logs.create(TRIMMED_LOG);
  const { offset } = await client.append(TRIMMED_LOG, String(number));
  await client.logs.trim(TRIMMED_LOG, offset);
}

/** Checks that retention keeps a log's last record, regardless of its size, until it reaches `keep.ageMs`. */
async function checkRetention({ client, clock }: ConnectedClient, name: string): Promise<void> {
  await client.logs.create(name, { keep: { bytes: RETENTION_BYTES, ageMs: RETENTION_MS } });
  for (let number = 0; number < 4; number++) {
    const startedAt = clock.now();
    const { offset } = await client.append(name, `${number}`.padEnd(RETENTION_BYTES));
    await clock.pause(RETENTION_MS / 3);
    const read = client.read(name, { from: offset });
    const { records } = await read.catch((error: unknown) => {
      const isTrimmed = error instanceof BrambleError && error.reason === 'trimmed-away';
      if (!isTrimmed || clock.now() - startedAt > RETENTION_MS * (1 - CLOCK_DRIFT_MAX)) throw error;
      throw new Error(`log ${name} dropped its last record after only ${clock.now() - startedAt} ms`);
    });
    if (records.length === 0) throw new Error(`log ${name} has lost record ${offset}`);
  }
  await client.logs.delete(name);
}

async function checkLogLifecycle({ client, clock }: ConnectedClient, name: string): Promise<void> {
  const { logs, locks } = client;
  await logs.create(name, { guard: name });
  const first = await client.lock(name, { ttlMs: TTL_MS });
  const token = { lock: name, token: first.token };
  const texts: string[] = [];
  const append = async (text: string): Promise<void> => {
    const { offset } = await client.append(name, text, { token });
    texts[offset] = text;
  };
  await Promise.all(['one', 'two', 'three'].map(append));
  await logs.trim(name, 1, { token });
  await mustFail(`log ${name} returns a trimmed record`, () => client.read(name, { from: 0 }));
  await mustRead(client, name, { from: 1, texts: texts.slice(1) });
  await checkBackup(client, name, { start: 1, count: texts.length });
  // Force the release just before the holder renews, so that the renewal arrives while the forced release is in the log
  // but not yet applied.
  const renewalInMs = first.remainingMs - first.ttlMs * (1 - CLOCK_DRIFT_MAX - RENEW_FRACTION);
  await clock.pause(renewalInMs - 0.5);
  await locks.forceRelease(name);
  await mustFail(`log ${name} accepts a token that was force-released`, () => append('late'));
  await mustFail(`a former holder deletes log ${name}`, () => logs.delete(name, { token }));
  const second = await client.lock(name, { ttlMs: TTL_MS, try: true });
  if (second.token <= first.token) throw new Error(`token ${second.token} comes after ${first.token}`);
  await second.release();
  await logs.delete(name);
  await mustFail(`log ${name} is still readable after its deletion`, () => client.read(name));
  await logs.create(name);
  await client.append(name, 'next');
  await mustRead(client, name, { from: 0, texts: ['next'] });
  await logs.delete(name);
}

/** Asserts that the records starting at `from` are exactly `texts`. */
async function mustRead(
  client: Client,
  name: string,
  { from, texts }: { readonly from: number; readonly texts: readonly string[] },
): Promise<void> {
  const { records } = await client.read(name, { from }).catch((error: unknown) => {
    if (error instanceof BrambleError && error.reason !== 'trimmed-away') throw error;
    throw new Error(`log ${name} was trimmed only below ${from}, but that record is missing`);
  });
  const actual = records.map((record) => record.text).join();
  if (actual !== texts.join())
    throw new Error(
      `log ${name} should have the records ${texts.join()} from offset ${from}, but returns ${actual}`,
    );
}

async function checkBackup(
  client: Client,
  name: string,
  { start, count }: { readonly start: number; readonly count: number },
): Promise<void> {
  const decoded = decodeSnapshotPayload(await client.state());
  const log = decoded.ok ? decoded.value.logs.find((candidate) => candidate.name === name) : undefined;
  if (log?.start !== start || log.count !== count)
    throw new Error(`a backup has log ${name} from ${log?.start} to ${log?.count}, not ${start} to ${count}`);
}
