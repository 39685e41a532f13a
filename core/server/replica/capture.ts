/**
 * The state as of one moment. Its bytes come later: a large state is encoded in steps, and the server's loop runs on
 * between them.
 */

import type { Clock } from '../../base/ports.ts';
import { runTurn, type Steps } from '../../base/steps.ts';
import type { MachineImage } from '../../state-machine/image.ts';
import type { SnapshotPayload } from '../../wire/peer-codec.ts';
import { captureMachine } from '../../wire/snapshot-codec.ts';

export type Capture = Omit<SnapshotPayload, 'machine'> & { readonly machine: Promise<Uint8Array> };

export async function encodeSlowly(image: MachineImage, clock: Clock): Promise<Uint8Array> {
  const source = await inTurns(await inTurns(captureMachine(image), clock), clock);
  return source.subarray(0, source.length);
}

export async function completed(capture: Capture): Promise<SnapshotPayload> {
  return { ...capture, machine: await capture.machine };
}

/** Runs all steps over as many turns of the event loop as they need. The first turn runs before this returns. */
export async function inTurns<T>(steps: Steps<T>, clock: Clock): Promise<T> {
  for (;;) {
    const step = runTurn(steps, clock);
    if (step.done === true) return step.value;
    await new Promise<void>((resolve) => clock.soon(resolve));
  }
}
