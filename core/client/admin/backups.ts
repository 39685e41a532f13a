/** Reads a point-in-time snapshot of the cluster's state and its records. `bramble backup` writes both to files. */

import { type TimedRecord, timedRecords } from '../../base/record-page.ts';
import type { Reader } from '../request/reader.ts';

const ERROR_CONTEXT = { action: 'Cannot back up the state' };

/** Reads the state, part by part. Returns the payload of a snapshot (wire/peer-codec.ts). */
export async function readState(reader: Reader): Promise<Uint8Array> {
  const first = await reader.read(ERROR_CONTEXT, { type: 'backup', index: 0, offset: 0 });
  const { index, sizeBytes } = first;
  const state = new Uint8Array(sizeBytes);
  for (let part = first, offset = 0; ;) {
    state.set(part.bytes, offset);
    offset += part.bytes.length;
    if (offset >= sizeBytes) return state;
    part = await reader.read(ERROR_CONTEXT, { type: 'backup', index, offset });
  }
}

export async function readRecords(
  reader: Reader,
  index: number,
  { id, from, name }: { readonly id: number; readonly from: number; readonly name?: string },
): Promise<TimedRecord[]> {
  const log = name === undefined ? id : `"${name}"`;
  const errorContext = { action: `Cannot back up the records of log ${log} from ${from}` };
  const body = { type: 'backup-records', index, log: id, from, times: true } as const;
  const { records, times = [] } = await reader.read(errorContext, body);
  return timedRecords({ records, times });
}
