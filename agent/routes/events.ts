/**
 * `GET /api/events`: server-sent events. The number of subscribers and the data buffered for each are bounded.
 *
 * Invariant: at the limit, the address with the most subscribers loses one to an address with fewer, so no address can
 * lock out the others.
 */

import type { ServerResponse } from 'node:http';
import type { Clock, Timer } from 'bramble';
import type { TimedView, TimelineEvent } from '../api.ts';
import type { Watch } from '../cluster/watch.ts';
import { ApiProblem } from '../http/problem.ts';
import type { Stream } from '../http/server.ts';

export const EVENTS_TYPE = 'text/event-stream';

/** The maximum number of subscribers: enough for a classroom with two tabs per student. */
const READERS_MAX = 64;
/** A subscriber with a larger backlog is disconnected. It reconnects and requests the events it missed. */
const BACKLOG_BYTES_MAX = 1_048_576;
/** A subscriber is also disconnected if it has not caught up for this long. */
const LAG_TIMEOUT_MS = 20_000;

export class Events {
  readonly #watch: Watch;
  readonly #clock: Clock;
  readonly #labCommand: string | null;
  readonly #withProblems: (view: TimedView) => TimedView;
  /** The readers of each address, the oldest first. */
  readonly #readers = new Map<string, ServerResponse[]>();

  /** `labCommand` restarts the lab that this agent belongs to, or is null outside a lab. */
  constructor(
    watch: Watch,
    clock: Clock,
    labCommand: string | null = null,
    withProblems = (view: TimedView): TimedView => view,
  ) {
    this.#withProblems = withProblems;
    this.#watch = watch;
    this.#clock = clock;
    this.#labCommand = labCommand;
  }

  /** `lastId` is the last event that the client has received, if any. `from` is the client's address. */
  open(lastId: number | null, address: string): Stream {
    const all = [...this.#readers.values()];
    if (all.flat().length >= READERS_MAX) {
      const busiest = all.reduce((longest, candidate) =>
        candidate.length > longest.length ? candidate : longest,
      );
      if ((this.#readers.get(address)?.length ?? 0) + 1 >= busiest.length) {
        throw new ApiProblem(
          429,
          'too-many-readers',
          `The limit of ${READERS_MAX} event stream readers is reached`,
        );
      }
      busiest[0]?.destroy();
    }
    return { stream: (response) => this.#follow(response, lastId, address) };
  }

  #removeReader(response: ServerResponse, address: string): void {
    const remaining = (this.#readers.get(address) ?? []).filter((candidate) => candidate !== response);
    if (remaining.length === 0) this.#readers.delete(address);
    else this.#readers.set(address, remaining);
  }

  #follow(response: ServerResponse, lastId: number | null, address: string): void {
    this.#readers.set(address, [...(this.#readers.get(address) ?? []), response]);
    response.writeHead(200, {
      'content-type': EVENTS_TYPE,
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
    });
    let lagTimer: Timer | null = null;
    const cancelLagTimer = (): void => {
      lagTimer?.cancel();
      lagTimer = null;
    };
    const write = (text: string): void => {
      if (response.writableLength > BACKLOG_BYTES_MAX) response.destroy();
      else if (response.write(text) === false) {
        lagTimer ??= this.#clock.after(LAG_TIMEOUT_MS, () => response.destroy());
      }
    };
    const view = (value: TimedView): void =>
      write(`event: view\ndata: ${JSON.stringify(this.#withProblems(value))}\n\n`);
    const event = (value: TimelineEvent): void =>
      write(`event: happening\nid: ${value.id}\ndata: ${JSON.stringify(value)}\n\n`);
    write('retry: 1000\n\n');
    if (this.#labCommand !== null)
      write(`event: lab\ndata: ${JSON.stringify({ again: this.#labCommand })}\n\n`);
    // Send the view first: the client needs its clock to timestamp the missed events.
    view(this.#watch.view());
    for (const missed of this.#watch.timeline.after(lastId ?? 0)) event(missed);
    const stop = this.#watch.listen({ view, event });
    response.on('drain', cancelLagTimer);
    response.on('close', () => {
      cancelLagTimer();
      this.#removeReader(response, address);
      stop();
    });
  }
}
