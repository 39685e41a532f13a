/**
 * Decides when a client needs more than one session. This happens only below cluster version 3, where a session has a
 * window: a session with a table has room for all requests.
 *
 * An acquire that waits for its lock pins the window, which holds 32 requests however many callers there are. The
 * client then opens one more session, and closes it when it has been of no use for a while.
 */

import {
  BUSY_SESSIONS_MAX,
  KEEP_ALIVE_MS,
  SESSION_WINDOW,
  SESSIONS_PER_CLIENT_MAX,
} from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import type { Session } from './session.ts';

export class MoreSessions {
  readonly #clock: Clock;
  /** All sessions of the client. The first one stays open. */
  readonly #sessions: readonly Session[];
  readonly #close: (session: Session) => void;
  /** The sessions that are out of use, each with the timer that checks it again. */
  readonly #idle = new Map<Session, Timer>();
  /** Before this time no session is opened merely for speed, because the last attempt to open one failed. */
  #growAt = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(clock: Clock, sessions: readonly Session[], close: (session: Session) => void) {
    this.#clock = clock;
    this.#sessions = sessions;
    this.#close = close;
  }

  get isAtLimit(): boolean {
    return this.#sessions.length >= SESSIONS_PER_CLIENT_MAX;
  }

  /** True if one more session would speed up the small requests that wait for a place; `waiting` is their number. */
  wouldHelp(waiting: number): boolean {
    return (
      waiting >= SESSION_WINDOW / 2 &&
      this.#sessions.length < BUSY_SESSIONS_MAX &&
      !this.#sessions.some(({ hasTable }) => hasTable) &&
      this.#clock.now() >= this.#growAt
    );
  }

  wasRefused(): void {
    this.#growAt = this.#clock.now() + KEEP_ALIVE_MS;
  }

  /** A request in this session was finished. If the session is of no use any more, it may soon be closed. */
  noteIdle(session: Session): void {
    if (this.#closed || this.#idle.has(session) || !this.#isSpare(session)) return;
    const timer = this.#clock.after(KEEP_ALIVE_MS, () => {
      this.#idle.delete(session);
      if (!this.#closed && this.#isSpare(session)) this.#close(session);
    });
    this.#idle.set(session, timer);
  }

  #isSpare(session: Session): boolean {
    return this.#sessions[0] !== session && session.idle && !session.ended;
  }

  close(): void {
    this.#closed = true;
    for (const timer of this.#idle.values()) timer.cancel();
  }
}
