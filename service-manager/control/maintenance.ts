/** Lets a command hold the lock of a service with a folder, while the service is stopped. It never uses force. */

import { escapeControls } from '../../core/base/printable.ts';
import { SESSION_TIMEOUT_MS } from '../../core/base/timeouts.ts';
import type { Client, LockHandle, LockInfo } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { companionLock, findClaim } from '../life-cycle/claim.ts';
import { forgetCrashes } from '../life-cycle/crashes.ts';
import { ignoreRequestError } from '../life-cycle/errors.ts';
import { MAINTENANCE } from '../life-cycle/maintenance-claim.ts';
import { pause, scoped } from '../life-cycle/pause.ts';
import { forgetFailedStarts } from '../life-cycle/runs.ts';
import { refuseIfStopped } from '../life-cycle/stops.ts';
import { reportKey } from '../records/folders.ts';
import { recordKey, stateKey } from '../records/life-cycles.ts';
import { placeOf } from '../status/places.ts';
import { HolderView, hasRenewed } from './holder-view.ts';

/** If the command is killed, the service stays down for this long, or for its own TTL if that is shorter. */
const TTL_MS_MAX = 10_000;
const POLL_MS = 500;
/** A holder has reported its state or honoured the claim within this time. */
const HOLDER_REACTION_MS = 3 * MAINTENANCE.pollMs;
/** A dead standby stays in the queue until its session expires. */
const STANDBY_REACTION_MS = SESSION_TIMEOUT_MS + HOLDER_REACTION_MS;

export interface MaintenanceOptions {
  /** What messages call the service; by default, the name of its lock. */
  readonly label?: string;
  readonly signal: AbortSignal;
  report(text: string): void;
}

/** Has the holder stop and make its final save, and calls `work` under the lock. The service then starts again. */
export async function whileStopped<T>(
  client: Client,
  name: string,
  options: MaintenanceOptions,
  work: (lock: LockHandle) => Promise<T>,
): Promise<T> {
  const { holder, record } = await new HolderView(client, name).until(() => true);
  const ttlMs = Math.min(TTL_MS_MAX, holder?.ttlMs ?? TTL_MS_MAX);
  const claimOptions = { shared: true, ttlMs, signal: options.signal };
  const claim = await client.lock(companionLock(name, MAINTENANCE.reason), claimOptions);
  const lock = await scoped(options.signal, (signal) => {
    if (holder !== undefined)
      options.report(`Waiting for the holder of "${options.label ?? name}" to stop the service.`);
    const acquired = client.lock(name, { ttlMs, signal });
    return Promise.race([acquired, requireProgress(client, name, claim, signal).then(() => acquired)]);
  })
    .catch((error: unknown) => Promise.reject(options.signal.aborted ? options.signal.reason : error))
    .finally(() => void claim.release().catch(ignoreRequestError));
  try {
    await refuseIfStopped(client, name, `change the save of "${name}"`);
    const result = await work(lock);
    await forgetFailedStarts(client, name, record?.node).catch(ignoreRequestError);
    // This ends the backoff of a service that kept failing.
    await client.kv.delete(recordKey(name, 'failures'), { lock }).catch(ignoreRequestError);
    await forgetCrashes(client, name).catch(ignoreRequestError);
    return result;
  } finally {
    await lock.release({ durable: true }).catch(ignoreRequestError);
  }
}

async function cannotStop(
  client: Client,
  name: string,
  role: string,
  party: LockInfo['waiters'][number] | undefined,
): Promise<CommandError> {
  const nodes = (await client.status()).members.map((member) => ({ ...member, isDown: false, units: [] }));
  const names = new Set([placeOf(party ?? {}, nodes), placeOf(party ?? {}, [])]);
  const who = escapeControls([...names].join(' as '));
  return new CommandError(
    `Cannot stop "${name}": its ${role}, ${who}, runs without --folder. Add that flag there, or stop its unit. Nothing was changed`,
    EXIT.no,
  );
}

/** Rejects if the holder or a standby ignores the claim. A dead holder only delays the grant. */
async function requireProgress(
  client: Client,
  name: string,
  claim: LockHandle,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = client;
  let first: { token: number; atMs: number; remainingMs: number } | null = null;
  for (; !signal.aborted; await pause(clock, POLL_MS, signal)) {
    claim.signal.throwIfAborted();
    await refuseIfStopped(client, name, `change the save of "${name}"`);
    const { grants: [holder] = [], waiters = [] } =
      (await client.locks.list()).find(({ lock }) => lock === name) ?? {};
    if (holder === undefined) continue;
    if (first?.token !== holder.token) first = { ...holder, atMs: clock.now() };
    const elapsedMs = clock.now() - first.atMs;
    if (elapsedMs < HOLDER_REACTION_MS || !hasRenewed(holder, first.remainingMs, elapsedMs)) continue;
    const keys = await Promise.all(
      [stateKey(name, holder.token), reportKey(name)].map((key) => client.kv.get(key)),
    );
    const position = (await findClaim(client, name, MAINTENANCE))?.position ?? 0;
    // Its keys also end with its term.
    if ((await client.locks.find(name))?.grants[0]?.token !== holder.token) continue;
    if (keys.includes(null)) throw await cannotStop(client, name, 'holder', holder);
    if (position > 0 && elapsedMs > STANDBY_REACTION_MS)
      throw await cannotStop(client, name, 'standby', waiters[0]);
  }
}
