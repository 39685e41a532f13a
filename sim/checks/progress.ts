// Liveness checks: in every run, a healthy cluster must bootstrap, serve a new client, and converge.

import { RefusedError } from '../../core/base/errors.ts';
import { RunAborted } from '../runner.ts';
import type { ScenarioContext, Steps } from '../scenarios/context.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { convergedMembers, describeProgress, findDivergence } from './agreement.ts';

/** How long a cluster may take to recover after all faults have healed. */
export const HEALING_MS_MAX = 60_000;

/** Creates the logs that the workload uses. */
export function* createLogs({ administer, advance, servers }: ScenarioContext): Steps {
  const missingLogs = ['ledger', 'open'];
  for (let tries = 0; tries < 10 && missingLogs.length > 0; tries++) {
    administer(async (client) => {
      for (const log of [...missingLogs]) {
        const creation = client.logs.create(log, log === 'ledger' ? { guard: 'ledger' } : {});
        await creation.catch((error: unknown) => {
          if (!(error instanceof RefusedError) || error.reason !== 'log-exists') throw error;
        });
        missingLogs.shift();
      }
    });
    yield* advance(3_000, () => missingLogs.length === 0);
  }
  if (missingLogs.length > 0)
    throw new RunAborted(`the cluster did not bootstrap within 30 s: ${describeProgress(servers)}`);
}

/** A new client must be served after the faults have healed. */
export function* checkLiveness({ administer, advance, events, servers }: ScenarioContext): Steps {
  let isServed = false;
  const tryPut = (): void =>
    administer(
      async (client) => {
        await client.kv.put('home', 'yes');
        isServed = true;
      },
      () => {
        if (!isServed) events.after(100, null, tryPut);
      },
    );
  tryPut();
  if (!(yield* advance(HEALING_MS_MAX, () => isServed)))
    throw new RunAborted(
      `a minute after all faults healed, a new client is still not served: ${describeProgress(servers)}`,
    );
}

/** Waits until all members have applied the leader's whole log, and compares them. Returns the members. */
export function* awaitConvergence({
  advance,
  leader,
  servers,
}: ScenarioContext): Steps<readonly ServerProcess[]> {
  const converged = (): readonly ServerProcess[] | null => convergedMembers(servers, leader());
  for (let tries = 0; tries < 100; tries++) {
    if (!(yield* advance(HEALING_MS_MAX, () => converged() !== null)))
      throw new RunAborted(
        `the servers had not converged a minute after all faults healed: ${describeProgress(servers)}`,
      );
    const members = converged() as readonly ServerProcess[];
    const progress = describeProgress(members);
    let flushedCount = 0;
    for (const { storage } of members) void storage?.filesWritten().then(() => flushedCount++);
    yield* advance(10_000, () => flushedCount === members.length);
    // An expiry or a new leader's entry may have reached only some members meanwhile.
    if (describeProgress(members) !== progress) continue;
    const divergence = findDivergence(members);
    if (divergence !== null) throw new RunAborted(divergence);
    return members;
  }
  throw new RunAborted(`the servers never stayed converged: ${describeProgress(servers)}`);
}
