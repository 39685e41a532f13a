/**
 * A publisher repeatedly deletes and recreates a log while a subscriber follows it.
 *
 * Each generation of the log numbers its records from 0. The subscriber must receive a generation's records in order
 * and without gaps. It must learn of the deletion before it receives the next generation, starting at record 0.
 */

import { BrambleError, RefusedError } from '../../core/base/errors.ts';
import type { ConnectedClient } from '../checks/call-deadlines.ts';

const LOG = 'serial';
const PAUSE_MS_MAX = 120;
const RECORDS_MAX = 8;

/** Publishes one generation after another until the process is killed. */
export async function publish({ client, clock, entropy }: ConnectedClient): Promise<void> {
  for (let generation = 1; ; generation++) {
    try {
      await client.logs.delete(LOG).catch((error: unknown) => {
        if (!(error instanceof RefusedError) || error.reason !== 'no-such-log') throw error;
      });
      await client.logs.create(LOG);
      for (let number = 0, last = entropy.between(1, RECORDS_MAX); number < last; number++) {
        await client.append(LOG, `${generation}.${number}`);
        if (entropy.chance(0.5)) await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
      }
    } catch (error) {
      // An append with unknown outcome may duplicate its record, but only within this generation.
      if (!(error instanceof BrambleError)) throw error;
    }
    await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
  }
}

/**
 * Follows the log with random processing delays. After an interruption, resumes from the last record's cursor. Throws
 * on a violation.
 */
export async function subscribe({ client, clock, entropy }: ConnectedClient): Promise<void> {
  let cursor: string | undefined;
  let generation = '';
  let next = 0;
  for (;;) {
    try {
      for await (const record of client.tail(LOG, { from: cursor, follow: true })) {
        const [recordGeneration, number] = (record.text ?? '').split('.') as [string, string];
        const isNew = recordGeneration !== generation;
        if (isNew && cursor !== undefined)
          throw new Error(
            `a reader of log generation ${generation} receives record ${number} of generation ${recordGeneration}`,
          );
        if (record.offset !== (isNew ? 0 : next))
          throw new Error(
            `log generation ${recordGeneration} continues with record ${record.offset} after ${next - 1}`,
          );
        generation = recordGeneration;
        next = record.offset + 1;
        cursor = record.cursor;
        if (entropy.chance(0.2)) await clock.pause(entropy.fraction() * 4 * PAUSE_MS_MAX);
        if (entropy.chance(0.1)) break;
      }
    } catch (error) {
      if (!(error instanceof BrambleError)) throw error;
      // The log was deleted, so read the next generation from its start.
      if (error.reason === 'no-such-log') cursor = undefined;
      await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
    }
  }
}
