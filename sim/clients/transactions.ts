/** What a simulated client does with batches: it counts, writes two keys at once, and writes only what is unchanged. */

import type { Asked } from '../../checker/recording.ts';
import { RefusedError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { Write } from '../../core/client/data/transaction.ts';
import type { DriftingClock } from '../world/clock.ts';

const TALLY = 'tally';
const PAIR = ['pair/1', 'pair/2'];
/** Within this time other clients may change a key. */
const CHANGED_MS = 300;

interface Writer {
  readonly client: Client;
  readonly clock: DriftingClock;
  readonly prng: Prng;
  readonly key: string;
  /** No other write has this value. */
  readonly value: string;
}

/** Asks through two clients, which must get one answer. */
type Twice = <T>(ask: (client: Client) => Promise<T>) => Promise<T>;
type Record = <T>(
  asked: Omit<Asked, 'client'>,
  run: () => Promise<T>,
  result: (value: T) => unknown,
) => Promise<T>;

export async function writeAtOnce(writer: Writer, twice: Twice, record: Record): Promise<void> {
  const dice = writer.prng.between(0, 3);
  if (dice === 0) await count(writer, twice, record);
  else if (dice === 1) await writePair(writer);
  else await putIfUnchanged(writer, record);
}

/**
 * Adds 1 to a number that begins at 0. Each sum is there once, as an offset of a log is: so the history has it as an
 * append.
 */
async function count({ client, prng, value: data }: Writer, twice: Twice, record: Record): Promise<void> {
  const once = { idempotencyKey: `count ${data}` };
  await record(
    { op: 'append', key: TALLY, arg: { data } },
    () => (prng.chance(0.5) ? twice((each) => each.kv.add(TALLY, 1, once)) : client.kv.add(TALLY, 1)),
    ({ value }) => ({ offset: value - 1 }),
  );
}

/** Writes one value to two keys at once. They must have the same value whenever a client looks. */
async function writePair({ client, prng, value }: Writer): Promise<void> {
  if (prng.chance(0.7)) {
    // Now and then the write in between fails, so that the others must not happen.
    const between = prng.chance(0.4) ? [{ delete: 'never there' }] : [];
    const [first, second] = PAIR.map((put) => ({ put, value })) as [Write, Write];
    await client.write([first, ...between, second]).catch((error: unknown) => {
      if (!(error instanceof RefusedError)) throw error;
    });
  }
  const values: string[] = [];
  for await (const entry of client.kv.list('pair/')) values.push(entry.value);
  if (values[0] !== values[1])
    throw new Error(`two keys are written at once, and have ${values.join(' and ')}`);
}

/** Puts a value only if the key was not changed since the client saw it. */
async function putIfUnchanged({ client, clock, prng, key, value }: Writer, record: Record): Promise<void> {
  const entry = await client.kv.get(key);
  await clock.pause(prng.fraction() * CHANGED_MS);
  await record(
    { op: 'cas', key, arg: { expect: entry?.value ?? null, value } },
    () => client.kv.put(key, value, { ifRevision: entry?.revision ?? 0 }),
    () => null,
  );
}
