/**
 * The long polls of a client's watches. Watches of one prefix that wait at the same revision share a request, so a change
 * costs the leader one response for each client, however many watchers a program or a gateway has.
 *
 * Sharing is safe, because the response to a long poll lists the changes after its revision, whenever it was sent.
 */

import { ChurnMap } from '../../base/churn.ts';
import { LONG_POLL_MS_DEFAULT, LONG_POLL_SHARED_MS } from '../../base/limits.ts';
import type { KvChange } from '../../state-machine/commands.ts';
import type { RequestContext } from '../request/outcome.ts';
import type { Reader } from '../request/reader.ts';

export interface Changes {
  readonly changes: readonly KvChange[];
  readonly revision: number;
}

interface Poll {
  readonly startedAt: number;
  readonly response: Promise<Changes>;
  /** Withdraws the request. */
  readonly controller: AbortController;
  watchers: number;
}

export class SharedPolls {
  readonly #reader: Reader;
  /** The latest pending poll for each cluster, revision and prefix. */
  readonly #polls = new ChurnMap<string, Poll>();

  constructor(reader: Reader) {
    this.#reader = reader;
  }

  /** Resolves at the next change after `since`, or without changes after LONG_POLL_MS_DEFAULT. Throws as `Reader.read`. */
  async wait(
    errorContext: RequestContext,
    prefix: string,
    since: number,
    signal: AbortSignal,
  ): Promise<Changes> {
    signal.throwIfAborted();
    const key = `${this.#reader.clusterEpoch} ${since} ${prefix}`;
    const poll = this.#joinable(key) ?? this.#start(key, errorContext, prefix, since);
    const { promise, resolve, reject } = Promise.withResolvers<Changes>();
    const onAbort = (): void => reject(signal.reason);
    poll.watchers += 1;
    poll.response.then(resolve, reject);
    signal.addEventListener('abort', onAbort);
    try {
      return await promise;
    } finally {
      signal.removeEventListener('abort', onAbort);
      poll.watchers -= 1;
      if (poll.watchers === 0 && signal.aborted) poll.controller.abort();
    }
  }

  /** An older poll would time out too early for another watch. The two share their next one. */
  #joinable(key: string): Poll | undefined {
    const poll = this.#polls.get(key);
    if (poll === undefined || poll.watchers === 0) return undefined;
    return this.#reader.clock.now() - poll.startedAt <= LONG_POLL_SHARED_MS ? poll : undefined;
  }

  #start(key: string, errorContext: RequestContext, prefix: string, since: number): Poll {
    const controller = new AbortController();
    const body = { type: 'kv-changes', prefix, since, waitMs: LONG_POLL_MS_DEFAULT } as const;
    const response = this.#reader.read(errorContext, body, controller.signal);
    const poll = { startedAt: this.#reader.clock.now(), response, controller, watchers: 0 };
    const forget = (): void => void (this.#polls.get(key) === poll && this.#polls.delete(key));
    response.then(forget, forget);
    this.#polls.set(key, poll);
    return poll;
  }
}
