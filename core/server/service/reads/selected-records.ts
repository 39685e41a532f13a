/**
 * Reads the records at given offsets as one page. Neighbouring ones are read together with the records between them.
 *
 * Invariants:
 * - The page has the first of the offsets, and omits only the last ones.
 * - Damage fails the read only if it is at the first offset.
 */

import { critical } from '../../../base/assert.ts';
import { DamagedRecordsError } from '../../../base/errors.ts';
import { PAGE_BYTES_MAX, PAGE_RECORDS_MAX } from '../../../base/limits.ts';
import { type RecordPage, timeAt } from '../../../base/record-page.ts';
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

/** `offsets` ascend or descend. The page is in ascending order. */
export async function readSelected(
  storage: Pick<Storage, 'readRecords'>,
  log: LogInfo,
  offsets: readonly number[],
): Promise<RecordPage> {
  const recordBytes = log.bytes / log.count;
  const records: Uint8Array[] = [];
  const times: number[] = [];
  let [pageBytes, readBytes, isFull] = [0, 0, false];
  let spreadMax = Math.min(PAGE_RECORDS_MAX, Math.ceil((READ_SHARE * PAGE_BYTES_MAX) / recordBytes));
  for (let reads = 0; !isFull && records.length < offsets.length; reads++) {
    if (records.length > 0 && (reads >= READS_MAX || readBytes >= READ_BYTES_MAX)) break;
    const first = offsets[records.length] as number;
    const fittingCount = Math.ceil((PAGE_BYTES_MAX - pageBytes) / recordBytes);
    const last = endOfGroup(
      offsets.slice(records.length, records.length + fittingCount),
      spreadMax,
      recordBytes,
    );
    const range = { from: Math.min(first, last), to: Math.max(first, last) + 1, bytesMax: PAGE_BYTES_MAX };
    const page = await critical(() => storage.readRecords(log.id, range)).catch((error: unknown) => {
      if (error instanceof DamagedRecordsError && (range.from < first || records.length > 0)) return null;
      throw error;
    });
    if (page === null && range.from === first) break;
    // A read ends early at large or damaged records. In reverse, it then lacks the record that is needed first.
    if (page === null || first - range.from >= page.records.length) {
      spreadMax = Math.ceil((range.to - range.from) / 2);
      continue;
    }
    readBytes += page.records.length * recordBytes;
    while (!isFull && records.length < offsets.length) {
      const index = (offsets[records.length] as number) - range.from;
      if (index < 0 || index >= page.records.length) break;
      const data = page.records[index] as Uint8Array;
      const fits = records.length === 0 || pageBytes + data.length <= PAGE_BYTES_MAX;
      pageBytes += data.length;
      isFull = pageBytes + recordBytes > PAGE_BYTES_MAX;
      if (!fits) break;
      records.push(data);
      const timeMs = timeAt(page, index);
      if (timeMs !== undefined) times.push(timeMs);
    }
  }
  const isReverse = (offsets[1] ?? Number.POSITIVE_INFINITY) < (offsets[0] ?? 0);
  return isReverse ? { records: records.reverse(), times: times.reverse() } : { records, times };
}

/** The last offset that is read together with the first. */
function endOfGroup(offsets: readonly number[], spreadMax: number, recordBytes: number): number {
  const stepMax = 1 + SKIPPED_BYTES_MAX / (recordBytes + INDEX_BYTES_PER_RECORD);
  const first = offsets[0] as number;
  let last = first;
  for (const offset of offsets) {
    if (Math.abs(offset - last) > stepMax || Math.abs(offset - first) >= spreadMax) break;
    last = offset;
  }
  return last;
}
