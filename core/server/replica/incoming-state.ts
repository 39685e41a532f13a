/**
 * The leader's state on its way into a follower. The follower keeps its own state until the new one is durable. If the
 * memory has room for both, it decodes the new one as it arrives. Otherwise it collects the bytes on the disk, and
 * decodes them after it has dropped its own.
 */

import { StreamReader } from '../../base/byte-streams.ts';
import { SNAPSHOT_PART_BYTES } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import { runTurn, type Steps } from '../../base/steps.ts';
import type { MachineImage } from '../../state-machine/image.ts';
import { Machine } from '../../state-machine/machine.ts';
import type { Spool } from '../../storage/interface.ts';
import { readMachine } from '../../wire/snapshot-codec.ts';
import { nextTurn } from './capture.ts';
import type { Wait } from './state-download.ts';

/** The memory has room for two states if their values together, and the old one's grants and waiters, are below this. */
export const DOUBLED_BYTES_MAX = 256 * 1_048_576;
const DOUBLED_HOLDERS_MAX = 100_000;

export type IncomingState = MachineImage | 'spooled';

export function fitsBeside({ counts, kv }: Machine, stateBytes: number): boolean {
  return kv.bytes + stateBytes <= DOUBLED_BYTES_MAX && counts.grants + counts.waiters <= DOUBLED_HOLDERS_MAX;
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
  for (let at = 0; ; ) {
    const step = runTurn(steps, clock, () => input.isStarved);
    if (step.done === true) return step.value;
    if (input.isStarved) {
      input.push(await spool.subarray(at, at + SNAPSHOT_PART_BYTES));
      at += SNAPSHOT_PART_BYTES;
    } else await nextTurn(clock);
  }
}

/** A machine without its large tables. It keeps what parked reads look at: the logs and the changes. */
export function withoutTables(machine: Machine): Machine {
  const none = {
    sessions: [],
    locks: [],
    entries: [],
    boundKeys: [],
    keyExpiries: [],
    firstAnswers: [],
    clientIds: [],
  };
  return Machine.fromImage({ ...machine.view(), ...none });
}
