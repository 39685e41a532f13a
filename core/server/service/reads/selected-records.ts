/**
 * Reads the records at given offsets as one page. Neighbouring ones are fetched with one read.
 *
 * Invariants:
 * - The page has the first of the offsets, and omits only the last ones.
 * - Damage fails the read only if it is at the first offset.
 */

import { critical } from '../../../base/assert.ts';
import { DamagedRecordsError } from '../../../base/errors.ts';
import { PAGE_BYTES_MAX, PAGE_RECORDS_MAX } from '../../../base/limits.ts';
import type { RecordPage } from '../../../base/record-page.ts';
import type { LogInfo } from '../../../state-machine/commands.ts';
import type { Storage } from '../../../storage/interface.ts';

/** Reading this many bytes of unwanted records costs about as much as another read. */
const SKIPPED_BYTES_MAX = 8_192;
/** What one page may cost. */
const READS_MAX = 32;
const READ_BYTES_MAX = 4 * PAGE_BYTES_MAX;
const INDEX_BYTES_PER_RECORD = 32;
/** One read is for this share of a page, so that slightly larger records than usual still fit. */
const READ_SHARE = 0.9;

const NO_RECORDS: RecordPage = { records: [], times: [] };

/** `offsets` ascend or descend. The page is in ascending order. */
export async function readSelected(
  storage: Pick<Storage, 'readRecords'>,
  log: LogInfo,
  offsets: readonly number[],
): Promise<RecordPage> {
  const recordBytes = log.bytes / log.count;
  const isReverse = (offsets[1] ?? Number.POSITIVE_INFINITY) < (offsets[0] ?? 0);
  const pages: RecordPage[] = [];
  let [count, remainingBytes, readBytes] = [0, PAGE_BYTES_MAX, 0];
  let spreadMax = Math.min(PAGE_RECORDS_MAX, Math.ceil((READ_SHARE * PAGE_BYTES_MAX) / recordBytes));
  for (let reads = 0; count < offsets.length; reads++) {
    if (count > 0 && (reads >= READS_MAX || readBytes >= READ_BYTES_MAX || remainingBytes < recordBytes))
      break;
    const group = firstGroup(
      offsets.slice(count, count + Math.ceil(remainingBytes / recordBytes)),
      spreadMax,
      recordBytes,
    );
    if (isReverse) group.reverse();
    const [from, to] = [group[0] as number, (group.at(-1) as number) + 1];
    const range = { from, to, bytesMax: remainingBytes, only: group.length < to - from ? group : undefined };
    const page = await critical(() => storage.readRecords(log.id, range)).catch((error: unknown) => {
      if (error instanceof DamagedRecordsError && (count > 0 || (isReverse && group.length > 1)))
        return NO_RECORDS;
      throw error;
    });
    readBytes += (to - from) * recordBytes;
    // A read ends early at large or damaged records. In reverse, it then lacks the record that is needed first.
    if (isReverse && page.records.length < group.length && group.length > 1) {
      spreadMax = Math.ceil((to - from) / 2);
      continue;
    }
    remainingBytes -= page.records.reduce((sum, { length }) => sum + length, 0);
    if (page.records.length === 0 || (count > 0 && remainingBytes < 0)) break;
    pages.push(page);
    count += page.records.length;
  }
  if (isReverse) pages.reverse();
  return {
    records: NO_RECORDS.records.concat(...pages.map(({ records }) => records)),
    times: NO_RECORDS.times.concat(...pages.map(({ times }) => times)),
  };
}

/** The first offsets, as far as they are read together. */
function firstGroup(offsets: readonly number[], spreadMax: number, recordBytes: number): number[] {
  const stepMax = 1 + SKIPPED_BYTES_MAX / (recordBytes + INDEX_BYTES_PER_RECORD);
  const [first = 0] = offsets;
  const end = offsets.findIndex(
    (offset, at) =>
      Math.abs(offset - first) >= spreadMax ||
      (at > 0 && Math.abs(offset - (offsets[at - 1] as number)) > stepMax),
  );
  return offsets.slice(0, end < 0 ? undefined : end);
}
