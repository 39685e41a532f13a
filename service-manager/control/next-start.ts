/** Follows the start of a service after a command has had it stopped (maintenance.ts). */

import { escapeControls } from '../../core/base/printable.ts';
import type { Client } from '../../core/index.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { readClaims } from '../life-cycle/claim.ts';
import { readMembers } from '../life-cycle/membership.ts';
import { READY_POLL_MS, REPORT_MS } from '../life-cycle/timeouts.ts';
import { parseFailures, recordKey } from '../records/life-cycles.ts';
import { readSetUps } from '../status/set-up-facts.ts';
import { HolderView, hasStarted } from './holder-view.ts';

/** The command's own work is done, so a script must not hang on a start that never ends. */
const WAIT_MS_MAX = 120_000;
/** A node that has resigned, was backing off or is restarting joins the queue within this time. */
const RETURN_MS = READY_POLL_MS + REPORT_MS;

/** Whether any node intends to run the service. A unit has no process between two starts, so its set-up counts too. */
export async function hasCandidate(client: Client, name: string): Promise<boolean> {
  const [lock, standbys, setUps, members] = await Promise.all([
    client.locks.find(name),
    readClaims(client, name, 'standbys'),
    readSetUps(client, name),
    readMembers(client),
  ]);
  const { grants = [], waiters = [] } = lock ?? {};
  return (
    [...grants, ...waiters, ...standbys, ...members.filter((each) => each.name === name)].length > 0 ||
    setUps.some(({ unit }) => unit === 'enabled')
  );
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
  let problem: string | null = null;
  const reported = new Set<string>();
  const reportOnce = (text: string): void => {
    if (!reported.has(text)) report(escapeControls(text));
    reported.add(text);
  };
  await new HolderView(client, name).until(async (view) => {
    const { holder, waiters, record, forMs } = view;
    const failures = parseFailures(await client.kv.get(recordKey(name, 'failures')));
    const last = failures.at(-1);
    const failure = last ? `has failed on ${last.node}, with exit code ${last.exitCode}` : null;
    // A failure is no result yet, because the next node may succeed. A node deletes its own once it has recovered.
    if (hasStarted(view) && !failures.some(({ node }) => node === record?.node)) {
      if (reported.size > 0) report('The service has started.');
      return true;
    }
    const isVacant = holder === undefined && waiters.length === 0;
    const isUnwanted = isVacant && !hadCandidate && !(await hasCandidate(client, name));
    if (record?.condition === 'unproven') problem = `its probe has not passed on ${record.node}`;
    else if (isUnwanted) problem = failure && `it ${failure}`;
    else if (isVacant && forMs > RETURN_MS)
      problem = failure ? `it ${failure}` : 'no node is ready to start it';
    else if (client.clock.now() >= deadlineMs)
      problem = `it ${failure ?? `is still starting after ${formatDuration(WAIT_MS_MAX)}`}`;
    else if (failure !== null) reportOnce(`The service ${failure}. Waiting for another start.`);
    else if (!isVacant && forMs > REPORT_MS) reportOnce('Waiting for the service to start.');
    return problem !== null || isUnwanted;
  });
  return problem;
}
