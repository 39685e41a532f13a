/**
 * A publisher deletes a log and creates it anew, again and again, while a subscriber follows it.
 *
 * Each edition of the log numbers its records from 0. The subscriber must get the records of an edition in order and
 * without a gap. It must learn that the log is gone before it gets the next edition, which begins at record 0.
 */

import { BrambleError, RefusedError } from '../../core/base/errors.ts';
import type { Connected } from '../checks/call-deadlines.ts';

const LOG = 'serial';
const PAUSE_MS_MAX = 120;
const RECORDS_MAX = 8;

/** Publishes one edition after another until the process ends. */
export async function publish({ client, clock, entropy }: Connected): Promise<void> {
  for (let edition = 1; ; edition++) {
    try {
      await client.logs.delete(LOG).catch((error: unknown) => {
        if (!(error instanceof RefusedError) || error.reason !== 'no-such-log') throw error;
      });
      await client.logs.create(LOG);
      for (let number = 0, last = entropy.between(1, RECORDS_MAX); number < last; number++) {
        await client.append(LOG, `${edition}.${number}`);
        if (entropy.chance(0.5)) await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
      }
    } catch (error) {
      // If the outcome of an append is unknown, its record may be there twice, but only in this edition.
      if (!(error instanceof BrambleError)) throw error;
    }
    await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
  }
}

/**
 * Follows the log, and is at times busy with a record. After a break it goes on from the last record's cursor. Throws
 * an error that says what was wrong.
 */
export async function subscribe({ client, clock, entropy }: Connected): Promise<void> {
  let cursor: string | undefined;
  let edition = '';
  let next = 0;
  for (;;) {
    try {
      for await (const record of client.tail(LOG, { from: cursor, follow: true })) {
        const [of, number] = (record.text ?? '').split('.') as [string, string];
        const isNew = of !== edition;
        if (isNew && cursor !== undefined)
          throw new Error(
            `the reader that follows edition ${edition} of a log gets record ${number} of edition ${of}`,
          );
        if (record.offset !== (isNew ? 0 : next))
          throw new Error(`edition ${of} of a log goes on with record ${record.offset} after ${next - 1}`);
        edition = of;
        next = record.offset + 1;
        cursor = record.cursor;
        if (entropy.chance(0.2)) await clock.pause(entropy.fraction() * 4 * PAUSE_MS_MAX);
        if (entropy.chance(0.1)) break;
      }
    } catch (error) {
      if (!(error instanceof BrambleError)) throw error;
      // The log is gone, so the subscriber reads the next edition from its beginning.
      if (error.reason === 'no-such-log') cursor = undefined;
      await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
    }
  }
}
