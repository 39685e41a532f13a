/** Keeps the address of `bramble service register` registered, until a signal or for as long as CMD runs. */

import process from 'node:process';
import type { Client, Registration } from '../../core/index.ts';
import { outageReporter, withClient } from '../client.ts';
import { confirm } from '../io/report.ts';
import { isUnderNohup } from '../job/nohup.ts';
import { holderName } from '../lock/holder-name.ts';
import { supervise } from '../lock/supervisor.ts';
import type { Context } from '../parsing/command.ts';
import { EXIT } from '../process/exit.ts';
import { watchParentPipe } from '../process/parent-pipe.ts';
import { Signals } from '../process/signals.ts';

export async function runService(context: Context, ttlMs: number): Promise<number> {
  const [service, address] = context.positionals as [string, string];
  const register = async (client: Client, signal: AbortSignal): Promise<Registration> => {
    const onOutage = outageReporter(context);
    const registration = await client.services.register(service, address, { ttlMs, signal, onOutage });
    await confirm(context, { service, address }, `Registered ${address} with service "${service}".`);
    return registration;
  };
  // In both cases, closing the client removes the address.
  if (context.child !== null) {
    return supervise(context, {}, async (client, supervisor) => {
      const { deregister } = await supervisor.unlessAbandoned(register(client, supervisor.interrupted));
      supervisor.interrupted.throwIfAborted();
      return (await supervisor.runWithoutLock(ttlMs, deregister)).exitCode();
    });
  }
  const stop = new AbortController();
  const stopped = new Promise((resolve) => stop.signal.addEventListener('abort', resolve));
  const signals = new Signals();
  signals.setHandler((signal) => {
    if (signal !== 'SIGHUP' || !isUnderNohup(process.env)) stop.abort();
  });
  context.onEnd(signals.listen());
  watchParentPipe(() => stop.abort());
  const hold = async (client: Client): Promise<number> => {
    await Promise.race([register(client, stop.signal), stopped]);
    await stopped;
    return EXIT.fine;
  };
  const options = { endless: true, handlesSignals: true, name: holderName(context) };
  return withClient(context, hold, { ...options, startWait: { signal: stop.signal } }).catch(
    (error: unknown) => {
      if (error === stop.signal.reason) return EXIT.fine;
      throw error;
    },
  );
}
