/**
 * Pauses a lab client while it holds a lock, on request from the console. A waiting client acquires the lock when the
 * lease expires. The paused client then resumes and writes with its stale fencing token, which must be refused.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError } from 'bramble';
import { HOLDER_WAIT_MS, type PausedHolderView } from '../../agent/api.ts';
import { type Access, connectTo } from '../clients/access.ts';
import type { History } from '../clients/history.ts';
import { StoppedHolder } from '../clients/stopped-holder.ts';

const REQUEST_TIMEOUT_MS = 10_000;

export interface HolderPauseOptions {
  readonly entry: string | null;
  readonly access: Access;
  readonly name: string;
  readonly signal: AbortSignal;
  /** Called when the holder is paused, and again when it resumes. */
  readonly onChange: () => void;
  readonly onFailure: (error: Error) => void;
}

export interface PauseRequest {
  readonly lock: string;
  /** A log that the lock guards. */
  readonly log: string;
  readonly history: History;
}

export class HolderPause {
  readonly #options: HolderPauseOptions;
  #inProgress: Promise<void> | null = null;
  /** The currently paused holder, or null. */
  paused: PausedHolderView | null = null;

  constructor(options: HolderPauseOptions) {
    this.#options = options;
  }

  get isInProgress(): boolean {
    return this.#inProgress !== null;
  }

  /** Resolves when no holder is paused or about to be. */
  async waitUntilEnded(): Promise<void> {
    await this.#inProgress;
  }

  /** Starts a pause, unless one is in progress. */
  begin(request: PauseRequest): void {
    this.#inProgress ??= this.#pause(request)
      .catch((error: Error) => {
        if (!this.#options.signal.aborted) this.#options.onFailure(error);
      })
      .finally(() => {
        this.#inProgress = null;
      });
  }

  async #pause({ lock, log, history }: PauseRequest): Promise<void> {
    const { access, name, signal, onChange } = this.#options;
    const holder = new StoppedHolder({ ...this.#options, lock });
    const end = (): void => holder.end();
    signal.addEventListener('abort', end, { once: true });
    const client = history.newClient();
    try {
      // The holder never releases its lock. The checker allows for a lease to expire without a recorded operation.
      const token = await history.record(
        { client, op: 'acquire', key: lock, arg: { shared: false, owner: `${client}.1`, depth: 1 } },
        () => tokenInTime(holder),
        (granted) => ({ token: granted }),
      );
      const { resumed } = holder.stop();
      this.paused = { lock, token, client: name };
      onChange();
      await resumed;
      this.paused = null;
      onChange();
      if (!signal.aborted) await appendWithStaleToken(access, history, { client, lock, log, token });
    } finally {
      this.paused = null;
      signal.removeEventListener('abort', end);
      holder.end();
    }
  }
}

/** The agent soon reports a failure, after which nobody expects a pause. */
function tokenInTime({ token }: StoppedHolder): Promise<number> {
  const late = sleep(HOLDER_WAIT_MS, null, { ref: false }).then(() => {
    throw new Error(`the client did not get the lock within ${HOLDER_WAIT_MS / 1_000} s`);
  });
  return Promise.race([token, late]);
}

/** Appends with the stale token, like a program that ignores its lease. The servers must refuse the write. */
async function appendWithStaleToken(
  access: Access,
  history: History,
  { client, lock, log, token }: { client: number; lock: string; log: string; token: number },
): Promise<void> {
  await using writer = await connectTo(access, REQUEST_TIMEOUT_MS);
  const data = `client ${client}, late\n`;
  const written = history.record(
    { client, op: 'append', key: log, arg: { data, lock, token } },
    () => writer.append(log, data, { token: { lock, token } }),
    ({ offset }) => ({ offset }),
  );
  await written.catch((error: unknown) => {
    if (!(error instanceof BrambleError)) throw error;
  });
}
