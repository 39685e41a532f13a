/**
 * Notifies the clients that follow the members when this server's configuration changes. A client that only polled
 * could lose its last known server between two polls.
 *
 * A notice is one small datagram, and is not repeated. The notices are paced, so that thousands of them delay no
 * heartbeat.
 */

import { ChurnMap } from '../../../base/churn.ts';
import { CLIENT_BOOTS_MAX } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import { MEMBER_LIST_EVERY_MS } from '../../../base/timeouts.ts';
import type { Configuration } from '../../../raft/configuration.ts';
import type { Remote } from '../../../transport/interface.ts';
import { encodeResponse } from '../../../wire/client-codec.ts';
import { NOTICE_REQUEST, type ServerStatus } from '../../../wire/client-messages.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import type { ResponseSender } from '../responses/response-sender.ts';

/** A subscription outlasts one failed request of its client. */
const SUBSCRIPTION_MS = 2.5 * MEMBER_LIST_EVERY_MS;
const BATCH_NOTICES_MAX = 32;
const BATCH_EVERY_MS = 10;

export interface MemberNoticesOptions {
  readonly statusSource: { briefStatus(): ServerStatus };
  readonly sender: Pick<ResponseSender, 'reply'>;
  readonly clock: RealTime;
}

export class MemberNotices {
  readonly #options: MemberNoticesOptions;
  /** By boot id, oldest first. */
  readonly #subscribers = new ChurnMap<string, { readonly remote: Remote; readonly expiresAt: number }>();
  #configuration: Configuration | null = null;
  #timer: Timer | null = null;

  constructor(options: MemberNoticesOptions) {
    this.#options = options;
  }

  subscribe(remote: Remote): void {
    this.#subscribers.delete(remote.boot);
    this.#subscribers.set(remote.boot, { remote, expiresAt: this.#options.clock.now() + SUBSCRIPTION_MS });
    this.#evict();
  }

  /** Called after each step of Raft. */
  observe(configuration: Configuration): void {
    if (configuration === this.#configuration) return;
    this.#configuration = configuration;
    this.stop();
    this.#evict();
    if (this.#subscribers.size === 0) return;
    const body = { type: 'status', status: this.#options.statusSource.briefStatus() } as const;
    const remotes = Array.from(this.#subscribers.values(), ({ remote }) => remote);
    this.#send(encodeResponse({ request: NOTICE_REQUEST, attempt: 0, body }), remotes);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Begins with the latest subscribers, since the oldest may have ended. */
  #send(notice: Uint8Array, remotes: Remote[]): void {
    const { sender, clock } = this.#options;
    for (const remote of remotes.splice(-BATCH_NOTICES_MAX)) sender.reply(remote, notice.slice());
    if (remotes.length > 0) this.#timer = clock.after(BATCH_EVERY_MS, () => this.#send(notice, remotes));
  }

  #evict(): void {
    const now = this.#options.clock.now();
    for (const { remote, expiresAt } of this.#subscribers.values()) {
      if (expiresAt > now && this.#subscribers.size <= CLIENT_BOOTS_MAX) return;
      this.#subscribers.delete(remote.boot);
    }
  }
}
