/**
 * Receives the leader's state on a follower, which keeps its own state until the new one is durable. If both fit in
 * memory, the new state is decoded as it arrives. Otherwise it is spooled to disk and decoded after the old one is
 * dropped.
 */

import { StreamReader } from '../../../base/byte-streams.ts';
import { SNAPSHOT_PART_BYTES } from '../../../base/limits.ts';
import type { Clock } from '../../../base/ports.ts';
import { runTurn, type Steps } from '../../../base/steps.ts';
import type { MachineImage } from '../../../state-machine/image.ts';
import { Machine } from '../../../state-machine/machine.ts';
import type { Spool } from '../../../storage/interface.ts';
import { readMachine } from '../../../wire/snapshot-codec.ts';
import { nextTurn } from './capture.ts';
import type { Wait } from './state-download.ts';

/**
 * The old and the new state fit in memory together if their total size is within the first limit, and the old state's
 * grants and waiters are within the second.
 */
export const DOUBLED_BYTES_MAX = 256 * 1_048_576;
const TWO_STATES_HOLDERS_MAX = 100_000;

export type IncomingState = MachineImage | 'spooled';

export function bothStatesFitInMemory({ counts, kv }: Machine, stateBytes: number): boolean {
  return (
    kv.bytes + stateBytes <= DOUBLED_BYTES_MAX && counts.grants + counts.waiters <= TWO_STATES_HOLDERS_MAX
  );
}

/** Copies the rest of the input into the spool. Returns null if the disk is full. */
export function* spoolState(input: StreamReader, spool: Spool, wait: Wait): Steps<IncomingState | null> {
  let isWritten = true;
  wait(spool.clear());
  yield;
  while (isWritten && input.remaining > 0) {
    const chunk = yield* input.read((reader) => reader.raw(Math.max(1, reader.remaining)));
    wait(
      spool.append(chunk).then((hadRoom) => {
        isWritten = hadRoom;
      }),
    );
    yield;
  }
  return isWritten ? 'spooled' : null;
}

export async function readSpool(spool: Spool, clock: Clock): Promise<MachineImage> {
  const input = new StreamReader(spool.length);
  const steps = readMachine(input);
  for (let offset = 0; ;) {
    const step = runTurn(steps, clock, () => input.isStarved);
    if (step.done === true) return step.value;
    if (input.isStarved) {
      input.push(await spool.subarray(offset, offset + SNAPSHOT_PART_BYTES));
      offset += SNAPSHOT_PART_BYTES;
    } else await nextTurn(clock);
  }
}

/**
 * Returns the state machine without its large tables. It keeps what waiting long polls need: the logs' metadata and the
 * history of key changes.
 */
export function withoutTables(machine: Machine): Machine {
  const emptyTables = {
    sessions: [],
    locks: [],
    entries: [],
    ephemeralKeys: [],
    keyExpiries: [],
    cachedResults: [],
    clientIds: [],
  };
  return Machine.fromImage({ ...machine.view(), ...emptyTables });
}
