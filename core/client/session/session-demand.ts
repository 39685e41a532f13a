/**
 * Decides when a client needs additional sessions. This happens only below cluster version 3, where a session has a
 * window of 32 requests; one session with a slot table has capacity for all requests.
 *
 * An acquire that waits for a lock keeps the window from advancing. The client then opens another session, and closes
 * it after it has been idle for a while.
 */

import {
  BUSY_SESSIONS_MAX,
  KEEP_ALIVE_MS,
  SESSION_WINDOW,
  SESSIONS_PER_CLIENT_MAX,
} from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import type { Session } from './session.ts';

export class SessionDemand {
  readonly #clock: Clock;
  /** All sessions of the client. The first one stays open. */
  readonly #sessions: readonly Session[];
  readonly #close: (session: Session) => void;
  /** The idle sessions, each with the timer that closes it. */
  readonly #idle = new Map<Session, Timer>();
  /** After opening a session has failed, the client opens none merely for throughput until this time. */
  #nextOpenAt = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(clock: Clock, sessions: readonly Session[], close: (session: Session) => void) {
    this.#clock = clock;
    this.#sessions = sessions;
    this.#close = close;
  }

  get isAtLimit(): boolean {
    return this.#sessions.length >= SESSIONS_PER_CLIENT_MAX;
  }

  /** True if another session would speed up the `waiting` small requests that are queued in the client. */
  needsAnotherSession(waiting: number): boolean {
    return (
      waiting >= SESSION_WINDOW / 2 &&
      this.#sessions.length < BUSY_SESSIONS_MAX &&
      !this.#sessions.some(({ hasTable }) => hasTable) &&
      this.#clock.now() >= this.#nextOpenAt
    );
  }

  onOpenFailed(): void {
    this.#nextOpenAt = this.#clock.now() + KEEP_ALIVE_MS;
  }

  /** Called when a request in this session finishes. Schedules the closing of an idle additional session. */
  closeIfIdle(session: Session): void {
    if (this.#closed || this.#idle.has(session) || !this.#isIdleExtraSession(session)) return;
    const timer = this.#clock.after(KEEP_ALIVE_MS, () => {
      this.#idle.delete(session);
      if (!this.#closed && this.#isIdleExtraSession(session)) this.#close(session);
    });
    this.#idle.set(session, timer);
  }

  #isIdleExtraSession(session: Session): boolean {
    return this.#sessions[0] !== session && session.idle && !session.ended;
  }

  close(): void {
    this.#closed = true;
    for (const timer of this.#idle.values()) timer.cancel();
  }
}
