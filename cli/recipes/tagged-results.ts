/** Prints the tagged results of a batch of jobs. */

import { cursorAt, LogRecord } from '../../core/client/data/log-record.ts';
import { parseCursor } from '../../core/client/recipes/consumer-position.ts';
import { queueOf, readView } from '../../core/client/recipes/queue/layout.ts';
import { parkedJobs, parkedRange } from '../../core/client/recipes/queue/parked-log.ts';
import type { BatchProgress, Client } from '../../core/index.ts';
import type { Context } from '../../host/parsing/command.ts';
import { firstCurrentResult } from './result-origin.ts';
import { type QueueName, untag } from './result-tag.ts';

/** Results beyond this size are read a second time when it is their turn, so a batch need not fit in memory. */
const BUFFERED_BYTES_MAX = 32 * 1_048_576;

/** For each job of the batch, its last result or the cursor before that. A queue that was created again has several. */
async function findResults(
  client: Client,
  queue: QueueName,
  results: string,
  { from, to }: BatchProgress,
): Promise<Map<number, Uint8Array | string>> {
  const found = new Map<number, Uint8Array | string>();
  const first = await firstCurrentResult(client, { ...queue, results });
  let bytes = 0;
  for await (const record of client.tail(results)) {
    const result = record.offset < first ? null : untag(queue, record.data);
    if (result === null || result.offset < from || result.offset >= to) continue;
    bytes += record.data.length;
    const before = cursorAt(record.offset, parseCursor(record.cursor).identity);
    found.set(result.offset, bytes > BUFFERED_BYTES_MAX ? before : new Uint8Array(result.output));
  }
  return found;
}

/** Omits the jobs of an earlier log of this name, whose offsets now belong to other jobs. */
async function* parkedOffsets(
  client: Client,
  { log, name }: QueueName,
): AsyncGenerator<number, void, undefined> {
  const queue = queueOf(client, log, name, 'list the parked jobs of');
  const { position } = await readView(queue);
  for await (const { job } of parkedJobs(queue, (await parkedRange(queue))?.high ?? 0))
    if (job.generation === position?.generation) yield job.offset;
}

/** Prints the results of an ended batch in the order of its jobs. Returns the offsets of the jobs that have none. */
export async function printResults(
  { output, settings }: Context,
  client: Client,
  queue: QueueName,
  results: string,
  batch: BatchProgress,
): Promise<number[]> {
  if (batch.total === 0) return [];
  const found = await findResults(client, queue, results, batch);
  // A parked job has no result, so any that names it is left from an earlier queue of this name.
  if (batch.parked > 0) for await (const offset of parkedOffsets(client, queue)) found.delete(offset);
  const missing: number[] = [];
  for (let offset = batch.from; offset < batch.to; offset++) {
    let data = found.get(offset);
    if (typeof data === 'string') {
      const [record] = (await client.read(results, { from: data, limit: 1 })).records;
      data = record && untag(queue, record.data)?.output;
    }
    if (data === undefined) missing.push(offset);
    else if (settings.switch('json'))
      await output.json({ ...new LogRecord(queue.log, offset, data).toJSON(), queue: queue.name });
    else await output.write(data);
  }
  return missing;
}
