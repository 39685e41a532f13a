/** `bramble elect` as a candidate: how it waits for the lock, announces its term and releases the lock. */

import { ELECTIONS_PREFIX } from '../../core/client/recipes/layout.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { isOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { hasExplicitTimeout } from '../../host/connection/client.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { runsJob } from '../container/container-flags.ts';
import type { Role } from '../life-cycle/assemble.ts';
import { unlessAborted, unlessSlow } from '../life-cycle/pause.ts';
import type { Participant, Resource } from '../life-cycle/resource.ts';
import { type HoldOptions, requestLock, showWaiting } from '../lock/acquire.ts';
import {
  beginInteractiveHold,
  releaseAfterCommand,
  releaseLock,
  startWaitMs,
  withSignals,
} from '../lock/hold.ts';
import { type Supervisor, supervise } from '../supervisor/supervisor.ts';
import { Service } from './service.ts';
import type { ServiceOptions } from './service-flags.ts';

export async function runElect(
  context: Context,
  name: string,
  value: string | null,
  settings: ServiceOptions,
): Promise<number> {
  const service = await Service.open(context, name, settings);
  const options: HoldOptions = {
    name,
    shared: false,
    slots: null,
    ttlMs: settings.ttlMs,
    waitMs: context.settings.number('wait'),
    try: false,
    waitsForCluster: true,
    conflictExit: EXIT.no,
    progressLabel: `Waiting to be leader of "${name}"`,
  };
  const roleFor = (client: Client, supervisor: Supervisor | null): Role => ({
    beforeFolder: [proclamation(client, value)],
    afterFolder: [supervisor === null ? interactiveHold(context) : jsonLine(context)],
    observers: [progressLine(context, client, options)],
    address: null,
    isLastResort: false,
    waitMs: options.waitMs,
    isFatal: (error) =>
      isOutage(error)
        ? hasExplicitTimeout(context) && options.waitMs === null
        : !isRefusal(error, 'lock-is-held'),
    request: ({ waitMs, signal, onQueued }) =>
      requestLock(
        { context, client, options: { ...options, waitMs }, user: supervisor?.job, onQueued },
        signal,
      ),
    async release(lock, { reason, hasRun }, nextSignal) {
      const end = service.program?.result?.end;
      if (end !== undefined)
        return releaseAfterCommand(context, lock, end.type === 'ended' && end.stopped, nextSignal);
      const released = releaseLock(lock, nextSignal);
      return reason === 'signal' && hasRun
        ? released
        : unlessSlow(client.clock, Promise.allSettled([released]));
    },
  });
  if (runsJob(context))
    return supervise(context, { waitMs: startWaitMs(options), lock: name }, async (client, supervisor) => {
      const stop = await service.createCandidate(client, supervisor, roleFor(client, supervisor)).run();
      return service.exitCode(stop, supervisor);
    });
  return withSignals(context, options, async (client, signals) => {
    const candidate = service.createCandidate(client, null, roleFor(client, null));
    signals.setHandler((signal) => candidate.signal(signal));
    const stop = await candidate.run();
    return stop.hasRun && stop.reason !== 'lease' ? EXIT.fine : service.exitCode(stop, null);
  });
}

/** Publishes the leader's value. Its key ends with the grant. */
function proclamation(client: Client, value: string | null): Resource {
  return {
    whileStopped: 'too',
    start: ({ lock }, signal) =>
      unlessAborted(
        value === null ? markElection(client, lock) : client.elections.proclaim(lock, value),
        signal,
      ),
    async stop() {},
  };
}

/**
 * Lets `status` and the console tell this election from a plain lock. Readers skip a key without a value, so the leader
 * still has none. The key only informs, so CMD does not depend on this write.
 */
async function markElection(client: Client, lock: LockHandle): Promise<void> {
  const value = JSON.stringify({ value: null, token: lock.token });
  await client.kv.put(ELECTIONS_PREFIX + lock.name, value, { lock, bound: true }).catch(() => {});
}

function interactiveHold(context: Context): Resource {
  let begun = Promise.resolve(() => {});
  return {
    // A script that reads the token may signal this process at once, which must find it holding.
    async start({ lock, end }) {
      begun = beginInteractiveHold(context, lock);
      begun.catch((error: unknown) => end({ reason: 'error', error }));
    },
    stop: () => begun.then((endHold) => endHold()),
  };
}

/** With --json, prints each term's fencing token before CMD starts. */
function jsonLine({ settings, output }: Context): Resource {
  let printed = 0;
  return {
    async start({ lock: { name, token } }) {
      if (settings.switch('json') && token !== printed) await output.json({ lock: name, token });
      printed = token;
    },
    async stop() {},
  };
}

function progressLine(context: Context, client: Client, options: HoldOptions): Participant {
  return {
    async standBy(signal) {
      if (!signal.aborted) signal.addEventListener('abort', showWaiting(context, client, options).close);
    },
  };
}
