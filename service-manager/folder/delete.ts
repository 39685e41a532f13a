/** Deletes a folder's head, history and logs. */

import { RefusedError } from '../../core/base/errors.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { headKey, reportKey } from '../records/folders.ts';
import { recordKey } from '../records/life-cycles.ts';
import { logName } from './format.ts';
import { indexKey } from './history-index.ts';

const orNull = <T>(request: Promise<T>, ...reasons: string[]): Promise<T | null> =>
  request.catch((error: unknown) =>
    error instanceof RefusedError && reasons.includes(error.reason) ? null : Promise.reject(error),
  );

export async function deleteSaves(client: Client, name: string): Promise<void> {
  // The lock keeps a holder from starting meanwhile. One that runs without --folder may keep it.
  const lock = await orNull(client.lock(name, { try: true }), 'lock-is-held');
  try {
    if (lock === null && (await client.kv.get(reportKey(name))) !== null)
      throw new CommandError(
        `Cannot delete the saves of "${name}": its holder runs with --folder. Stop it on every node first`,
        EXIT.no,
      );
    if (!(await removeSaves(client, name, lock ?? undefined)))
      throw new CommandError(`No folder is saved for "${name}"`, EXIT.no);
  } finally {
    await lock?.release({ durable: true }).catch(() => {});
  }
}

/** The caller keeps holders away, with `lock` if it can. Resolves to false if nothing was saved. */
export async function removeSaves(client: Client, name: string, lock?: LockHandle): Promise<boolean> {
  const names = [0, 1].map((side) => logName(name, side));
  const logs = (await client.logs.list()).filter((log) => names.includes(log.name) && log.guard === name);
  const key = await orNull(client.kv.delete(headKey(name), { lock }), 'no-such-key');
  await orNull(client.kv.delete(indexKey(name), { lock }), 'no-such-key');
  for (const kind of ['holder', 'running', 'failures', 'rescues', 'stop', 'resumption'] as const)
    await orNull(client.kv.delete(recordKey(name, kind), { lock }), 'no-such-key');
  for (const log of logs) await client.logs.delete(log.name, { lock });
  return key !== null || logs.length > 0;
}
