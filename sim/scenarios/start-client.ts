/** Clients that connect after the faults are over, each in a process of its own. */

import type { QuietTime } from '../run.ts';
import type { ClientProcess } from '../world/client-process.ts';
import { Life } from '../world/events.ts';

export type StartClient = (work: (connected: ReturnType<ClientProcess['connect']>) => Promise<void>) => Life;

/**
 * Returns a function that runs `work` in a process of its own. Set `dead` on the life that it returns to end the
 * process.
 */
export function clientStarter({ events, people, fail }: QuietTime): StartClient {
  return (work) => {
    const life = new Life('patient client');
    events.soon(life, () => {
      work(people.connect(life)).catch((error: unknown) => fail(`a patient client failed: ${String(error)}`));
    });
    return life;
  };
}
