/** The transaction workload: atomic counters, two-key transactions and conditional writes. */

import type { Asked } from '../../checker/recording.ts';
import { RefusedError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { Write } from '../../core/client/options/types.ts';
import type { DriftingClock } from '../world/clock.ts';

const COUNTER_KEY = 'tally';
const PAIR_KEYS = ['pair/1', 'pair/2'];
/** The maximum delay between a read and its conditional write, during which other clients may change the key. */
const CONFLICT_WINDOW_MS = 300;

interface Writer {
  readonly client: Client;
  readonly clock: DriftingClock;
  readonly prng: Prng;
  readonly key: string;
  /** A value that is unique in the run. */
  readonly value: string;
}

/** Sends a request through two clients, which must get the same result. */
type SendTwice = <T>(send: (client: Client) => Promise<T>) => Promise<T>;
type RecordCall = <T>(
  request: Omit<Asked, 'client'>,
  run: () => Promise<T>,
  result: (value: T) => unknown,
) => Promise<T>;

export async function runTransaction(
  writer: Writer,
  sendTwice: SendTwice,
  record: RecordCall,
): Promise<void> {
  const roll = writer.prng.between(0, 3);
  if (roll === 0) await incrementCounter(writer, sendTwice, record);
  else if (roll === 1) await writePair(writer);
  else await putIfUnchanged(writer, record);
}

/**
 * Increments a counter that starts at 0. Each sum occurs once, like a log offset, so the history records the increment
 * as an append.
 */
async function incrementCounter(
  { client, prng, value: data }: Writer,
  sendTwice: SendTwice,
  record: RecordCall,
): Promise<void> {
  const once = { idempotencyKey: `count ${data}` };
  await record(
    { op: 'append', key: COUNTER_KEY, arg: { data } },
    () =>
      prng.chance(0.5)
        ? sendTwice((each) => each.kv.add(COUNTER_KEY, 1, once))
        : client.kv.add(COUNTER_KEY, 1),
    ({ value }) => ({ offset: value - 1 }),
  );
}

/** Writes one value to two keys in a transaction, and checks that a listing returns equal values. */
async function writePair({ client, prng, value }: Writer): Promise<void> {
  if (prng.chance(0.7)) {
    // Sometimes include an operation that fails, which must abort the whole transaction.
    const failing = prng.chance(0.4) ? [{ delete: 'never there' }] : [];
    const [first, second] = PAIR_KEYS.map((put) => ({ put, value })) as [Write, Write];
    await client.write([first, ...failing, second]).catch((error: unknown) => {
      if (!(error instanceof RefusedError)) throw error;
    });
  }
  const values: string[] = [];
  for await (const entry of client.kv.list('pair/')) values.push(entry.value);
  if (values[0] !== values[1])
    throw new Error(`two keys written in one transaction differ: ${values.join(' and ')}`);
}

/** Puts a value only if the key's revision is unchanged since the client read it. */
async function putIfUnchanged(
  { client, clock, prng, key, value }: Writer,
  record: RecordCall,
): Promise<void> {
  const entry = await client.kv.get(key);
  await clock.pause(prng.fraction() * CONFLICT_WINDOW_MS);
  await record(
    { op: 'cas', key, arg: { expect: entry?.value ?? null, value } },
    () => client.kv.put(key, value, { ifRevision: entry?.revision ?? 0 }),
    () => null,
  );
}
