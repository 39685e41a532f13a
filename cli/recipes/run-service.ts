/**
 * Keeps the address of `bramble service register` registered while the node is healthy, until a signal or for as long
 * as CMD runs.
 */

import type { Client, Registration } from '../../core/index.ts';
import { outageReporter, withClient } from '../../host/connection/client.ts';
import { holderName } from '../../host/connection/holder-name.ts';
import { confirm } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { stopSignal, untilAborted } from '../../host/process/stop-signal.ts';
import type { Check } from '../../service-manager/health/check-flags.ts';
import { monitorHealth } from '../../service-manager/health/health.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import { type Supervisor, supervise } from '../../service-manager/supervisor/supervisor.ts';

const REGISTERED_POLL_MS = 500;

interface Instance {
  readonly context: Context;
  readonly client: Client;
  readonly ttlMs: number;
  readonly check: Check | null;
}

/** However the command ends, closing the client removes the address. */
export async function runService(context: Context, ttlMs: number, check: Check | null): Promise<number> {
  if (context.child !== null)
    return supervise(context, {}, async (client, supervisor) => {
      await refuseFormerHolder(context, client);
      return runCommand({ context, client, ttlMs, check }, supervisor);
    });
  const stop = stopSignal(context);
  const hold = async (client: Client): Promise<number> => {
    await refuseFormerHolder(context, client);
    await Promise.race([registerWhileHealthy({ context, client, ttlMs, check }, stop), untilAborted(stop)]);
    return EXIT.fine;
  };
  const options = { endless: true, handlesSignals: true, name: holderName(context) };
  return withClient(context, hold, { ...options, startWait: { signal: stop } }).catch((error: unknown) => {
    if (error === stop.reason) return EXIT.fine;
    throw error;
  });
}

async function runCommand(instance: Instance, supervisor: Supervisor): Promise<number> {
  const { ttlMs, check } = instance;
  if (check === null) {
    const { deregister } = await supervisor.unlessAbandoned(register(instance, supervisor.interrupted));
    supervisor.interrupted.throwIfAborted();
    return (await supervisor.runWithoutLock(ttlMs, deregister)).exitCode();
  }
  // The check usually tests CMD, so CMD starts first.
  supervisor.interrupted.throwIfAborted();
  const stop = new AbortController();
  let failure: unknown = null;
  const registering = registerWhileHealthy(instance, stop.signal).catch((error: unknown) => {
    failure = error;
    supervisor.job.terminate();
  });
  const { exitCode } = await supervisor.runWithoutLock(ttlMs, () => {
    stop.abort();
    return registering;
  });
  stop.abort();
  if (failure !== null) throw failure;
  return exitCode();
}

async function registerWhileHealthy(instance: Instance, stop: AbortSignal): Promise<void> {
  const health = monitorHealth(instance.context, instance.check);
  for (await health.whenHealthy(stop); !stop.aborted; await health.whenHealthy(stop)) {
    const end = AbortSignal.any([stop, health.failed]);
    try {
      const { deregister } = await register(instance, end);
      await untilAborted(end);
      await deregister();
    } catch (error) {
      if (!end.aborted) throw error;
    }
  }
}

async function register({ context, client, ttlMs }: Instance, signal: AbortSignal): Promise<Registration> {
  const [service, address] = context.positionals as [string, string];
  const onOutage = outageReporter(context);
  const registration = await client.services.register(service, address, { ttlMs, signal, onOutage });
  const report = async (): Promise<void> => {
    if (registration.registered)
      await confirm(context, { service, address }, `Registered ${address} with service "${service}".`);
    // On a full table, the library registers the address later.
    else if (!signal.aborted) setTimeout(() => report().catch(() => {}), REGISTERED_POLL_MS).unref();
  };
  await report();
  return registration;
}
