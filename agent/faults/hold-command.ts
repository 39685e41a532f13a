/** `bramble agent hold`: waits until the node's server may be started. */

import { type Context, EXIT, fromFolder, nodeClock } from '../../cli/index.ts';
import { heldForMs } from './process.ts';

/** Bounds the delay until the command notices that a fault was cleared early. */
const POLL_INTERVAL_MS = 500;

export async function runHold(context: Context): Promise<number> {
  const directory = fromFolder(context.folder, context.settings.text('data') as string);
  for (;;) {
    const remainingMs = await heldForMs(directory);
    if (remainingMs === 0) return EXIT.fine;
    await new Promise<void>((resolve) => nodeClock.after(Math.min(remainingMs, POLL_INTERVAL_MS), resolve));
  }
}
