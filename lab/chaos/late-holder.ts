/**
 * Pauses a lock holder until its lease has expired and a waiting client has acquired the lock. When the first holder
 * resumes, its append has a stale fencing token, so it must be refused and leave nothing in the log.
 */

import { type Client, RefusedError } from 'bramble';
import { RecordedClient } from '../../sim/index.ts';
import type { Access } from '../clients/access.ts';
import type { History } from '../clients/history.ts';
import { StoppedHolder } from '../clients/stopped-holder.ts';
import type { Emit } from '../clients/watch.ts';

const WAIT_MS_MAX = 30_000;
/** The exit code of `bramble lock` when it has lost its lock. */
const EXIT_LOCK_LOST = 75;

export interface LateHolderOptions {
  readonly entry: string | null;
  readonly access: Access;
  readonly client: Client;
  readonly history: History;
  /** A lock that no other client uses, and a log that it guards. */
  readonly lock: string;
  readonly log: string;
  readonly emit: Emit;
  /** Called when the holder is paused. `onResumed` is called when it resumes. */
  readonly onPaused: () => void;
  readonly onResumed: () => void;
}

/** Resolves to a description of the violation, or to null if there was none. */
export async function pauseHolder(options: LateHolderOptions): Promise<string | null> {
  const { client, history, lock, log, emit } = options;
  const holder = new StoppedHolder({ ...options, name: 'the paused holder' });
  try {
    const staleToken = await holder.token;
    emit('fault', `the holder of a lock (token ${staleToken}) is paused for longer than its lease`);
    const { resumed } = holder.stop();
    options.onPaused();
    const successor = new RecordedClient(client, history);
    const nextGrant = await successor.lock(lock, { waitMs: WAIT_MS_MAX });
    emit('granted', `its lease has expired: the next client holds the lock (token ${nextGrant.token})`);
    await successor.append(log, `next, token ${nextGrant.token}\n`, {
      token: { lock, token: nextGrant.token },
    });
    await resumed;
    options.onResumed();
    const lateAppend = successor
      .renumbered()
      .append(log, `late, token ${staleToken}\n`, { token: { lock, token: staleToken } });
    const refusal = await lateAppend.then(
      () => null,
      (error: unknown) => {
        if (error instanceof RefusedError) return error;
        throw error;
      },
    );
    if (refusal !== null)
      emit('refused', `the first holder resumes; its late append is refused with code ${refusal.code}`);
    await successor.record({ op: 'release', key: lock, arg: { token: nextGrant.token } }, () =>
      nextGrant.release(),
    );
    const exitCode = await holder.exited;
    if (refusal === null) {
      return `log ${log} accepted an append with token ${staleToken} although token ${nextGrant.token} held the lock`;
    }
    return exitCode === EXIT_LOCK_LOST
      ? null
      : `the paused holder exited with ${exitCode} instead of ${EXIT_LOCK_LOST}`;
  } finally {
    holder.end();
  }
}
