/**
 * A command's part in preparing a move: it asks a standby to download the folder (life-cycle/preparation.ts), and
 * waits for that.
 */

import { escapeControls } from '../../core/base/printable.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { readClaims } from '../life-cycle/claim.ts';
import { ignoreRequestError } from '../life-cycle/errors.ts';
import { isWorthPreparing, type PrepareRequest } from '../life-cycle/preparation.ts';
import { requestKey } from '../life-cycle/stops.ts';
import { BRIEF_MS, MOVE_POLL_MS, PREPARATION_MS_MAX } from '../life-cycle/timeouts.ts';
import { type PreparationRecord, type StateRecord, stateKey } from '../records/life-cycles.ts';
import { HolderView, type View } from './holder-view.ts';

/** A standby that has not reacted by then is dead, or has no folder. */
const REACTION_MS = MOVE_POLL_MS + BRIEF_MS;

export interface StandbyOptions extends Pick<PrepareRequest, 'session' | 'isForLater'> {
  /** The service's lock, and the standby's name in messages. */
  readonly name: string;
  readonly standby: string;
  /** A dependent stands by outside the queue. */
  readonly isDependent?: boolean;
  report(text: string): void;
  progress?(text: string): void;
}

/** Waiting only helps while the service works. */
const isServing = ({ record }: View): boolean =>
  record?.state === 'holding' && (record.condition ?? 'working') === 'working' && !record.diskFault;

async function readProgress(
  client: Client,
  name: string,
  { id, session }: PrepareRequest,
): Promise<PreparationRecord | null> {
  for (const grant of await readClaims(client, name, 'standbys')) {
    const entry = grant.session === session ? await client.kv.get(stateKey(name, grant.token)) : null;
    const progress = entry && parseValue<StateRecord>(entry, {})?.preparation;
    if (progress?.id === id) return progress;
  }
  return null;
}

/** `lost`: the standby began, and then stopped responding. Its session may stay in the queue for a while. */
export type PreparationOutcome = 'skipped' | 'waited' | 'lost';

/** `lock` is NAME.move. Unless the preparation is skipped, `before` is out of date afterwards. */
export async function prepareStandby(
  client: Client,
  lock: LockHandle,
  before: View,
  { name, standby, session, isForLater, isDependent, report, progress: show }: StandbyOptions,
): Promise<PreparationOutcome> {
  if (!isServing(before) || !(await isWorthPreparing(client, name))) return 'skipped';
  let outcome: PreparationOutcome = 'waited';
  const request: PrepareRequest = { type: 'prepare', id: lock.token, session, isForLater };
  const wait = async (): Promise<void> => {
    await client.kv.put(requestKey(name), JSON.stringify(request), { lock, bound: true });
    const startedAtMs = client.clock.now();
    let hasResponded = false;
    let silentSinceMs: number | null = startedAtMs;
    await new HolderView(client, name).until(async (view) => {
      const isWaiting = isDependent || view.waiters.some((waiter) => waiter.session === session);
      if (!lock.held || !isWaiting || view.holder?.token !== before.holder?.token || !isServing(view))
        return true;
      const elapsedMs = client.clock.now() - startedAtMs;
      const progress = await readProgress(client, name, request);
      show?.(`Copying the folder to ${standby} while the service runs: ${progress?.percent ?? 0} %`);
      if (progress === null) {
        silentSinceMs ??= client.clock.now();
        const isOverdue = client.clock.now() - silentSinceMs > REACTION_MS;
        // A standby acknowledges the request before it has any progress to report.
        const isAlive = (await readClaims(client, name, 'stoppable')).some(
          (claim) => claim.session === session,
        );
        hasResponded ||= isAlive;
        if (isOverdue && hasResponded && !isAlive) outcome = 'lost';
        return isOverdue;
      }
      hasResponded = true;
      silentSinceMs = null;
      if (progress.percent === 100) return true;
      if (progress.problem === undefined && elapsedMs < PREPARATION_MS_MAX) return false;
      const cause = progress.problem ?? `it needs more than ${formatDuration(PREPARATION_MS_MAX)}`;
      report(
        escapeControls(
          `The outage will be longer, because ${standby} could not copy the folder in advance: ${cause}.`,
        ),
      );
      return true;
    });
  };
  await wait().catch(ignoreRequestError);
  return outcome;
}
