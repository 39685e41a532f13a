/** Follows the start of a service after a command has had it stopped (maintenance.ts). */

import type { Client } from '../../core/index.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { readClaims } from '../life-cycle/claim.ts';
import { READY_POLL_MS, REPORT_MS } from '../life-cycle/timeouts.ts';
import { parseFailures, recordKey } from '../records/life-cycles.ts';
import { readSetUps } from '../status/set-up-facts.ts';
import { HolderView, hasStarted, isLaunched, type View } from './holder-view.ts';

/** The command's own work is done, so a script must not hang on a start that never ends. */
const WAIT_MS_MAX = 120_000;

/** Whether any node intends to run the service. A unit has no process between two starts, so its set-up counts too. */
export async function hasCandidate(client: Client, name: string): Promise<boolean> {
  const [lock, standbys, setUps] = await Promise.all([
    client.locks.find(name),
    readClaims(client, name, 'standbys'),
    readSetUps(client, name),
  ]);
  const { grants = [], waiters = [] } = lock ?? {};
  return [...grants, ...waiters, ...standbys].length > 0 || setUps.some(({ unit }) => unit === 'enabled');
}

/**
 * Resolves to why the service has not started. Null if it has, or if no node is a candidate. `hadCandidate` is from
 * before the stop, because a holder that has resigned is invisible until it has checked its disk and queued again.
 */
export async function findFailedStart(
  client: Client,
  name: string,
  report: (text: string) => void,
  hadCandidate = false,
): Promise<string | null> {
  const deadlineMs = client.clock.now() + WAIT_MS_MAX;
  let launched: View | undefined;
  let problem: string | null = null;
  let isReported = false;
  const findProblem = async ({ holder, record }: View): Promise<string | null> => {
    const failure = parseFailures(await client.kv.get(recordKey(name, 'failures'))).at(-1);
    if (failure !== undefined) return `it has failed on ${failure.node}, with exit code ${failure.exitCode}`;
    if (record?.condition === 'unproven') return `its probe has not passed on ${record.node}`;
    if (launched?.record?.condition === 'starting' && launched.holder?.token !== holder?.token)
      return `it was stopped during its start on ${launched.record.node}`;
    return client.clock.now() < deadlineMs
      ? null
      : `it is still starting after ${formatDuration(WAIT_MS_MAX)}`;
  };
  await new HolderView(client, name).until(async (view) => {
    problem = await findProblem(view);
    if (problem === null && hasStarted(view) && isReported) report('The service has started.');
    if (problem !== null || hasStarted(view)) return true;
    if (isLaunched(view)) launched = view;
    if (view.holder === undefined && view.waiters.length === 0) {
      if (!hadCandidate && !(await hasCandidate(client, name))) return true;
      // A node that has resigned, was backing off or is restarting joins the queue a moment later.
      if (view.forMs > READY_POLL_MS + REPORT_MS) problem = 'no node is ready to start it';
      return problem !== null;
    }
    if (view.forMs > REPORT_MS && !isReported) {
      isReported = true;
      report('Waiting for the service to start.');
    }
    return false;
  });
  return problem;
}
