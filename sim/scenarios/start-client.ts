/** Starts clients for the scenarios, each in its own process. */

import type { ScenarioContext } from '../run.ts';
import type { ClientProcess } from '../world/client-process.ts';
import { Life } from '../world/events.ts';

export type StartClient = (work: (connected: ReturnType<ClientProcess['connect']>) => Promise<void>) => Life;

/** Returns a function that runs `work` in a new process. Set `dead` on that function's result to kill the process. */
export function clientStarter({ events, clientProcess, fail }: ScenarioContext): StartClient {
  return (work) => {
    const life = new Life('scenario client');
    events.soon(life, () => {
      work(clientProcess.connect(life)).catch((error: unknown) =>
        fail(`a scenario client failed: ${String(error)}`),
      );
    });
    return life;
  };
}
