/** Captures the state at one point in time. A large state is encoded in steps, so the event loop keeps running. */

import type { ByteSource } from '../../../base/byte-streams.ts';
import type { Clock } from '../../../base/ports.ts';
import { runTurn, type Steps } from '../../../base/steps.ts';
import type { MachineView } from '../../../state-machine/image.ts';
import type { SnapshotHead } from '../../../wire/peer-codec.ts';
import { captureMachine } from '../../../wire/snapshot-codec.ts';

export interface Capture extends SnapshotHead {
  readonly machine: ByteSource;
  /**
   * The total size of the values written since the capture. The capture shares values with the state machine, so this
   * is an upper bound on the overwritten values that it keeps in memory.
   */
  readonly overwrittenBytes?: () => number;
}

export const nextTurn = (clock: Clock): Promise<void> => new Promise((resolve) => clock.soon(resolve));

/** Runs all steps over as many turns of the event loop as they need. The first turn runs before this returns. */
export async function runInTurns<T>(steps: Steps<T>, clock: Clock): Promise<T> {
  for (;;) {
    const step = runTurn(steps, clock);
    if (step.done === true) return step.value;
    await nextTurn(clock);
  }
}

/**
 * Encodes a view of the state machine. If encoding its sessions and locks takes more than one turn of the event loop,
 * calls `freeze`. The machine must then not change until the function that `freeze` returns is called.
 */
export async function encodeView(
  view: MachineView,
  clock: Clock,
  freeze: () => () => void,
): Promise<ByteSource> {
  const steps = captureMachine(view);
  const first = runTurn(steps, clock);
  if (first.done === true) return runInTurns(first.value, clock);
  const unfreeze = freeze();
  await nextTurn(clock);
  const rest = await runInTurns(steps, clock).finally(unfreeze);
  await nextTurn(clock);
  return runInTurns(rest, clock);
}
