/**
 * Fetches the local server's Raft trace and retains the last few minutes. The server itself buffers only seconds of it,
 * and loses them when it is killed.
 */

import type { Client, Clock } from 'bramble';
import type { FaultView, ServerRecording } from '../api.ts';
import { clockShift } from './clock-shift.ts';
import { TraceRing } from './trace-ring.ts';

/**
 * The most trace pages to fetch in one poll, which is more than a server buffers. The next poll fetches any remainder.
 */
const PAGES_MAX = 12;

export interface RecorderOptions {
  readonly node: string;
  readonly clock: Pick<Clock, 'now'>;
  readonly server: {
    readonly client: Pick<Client, 'raftNotes'>;
  };
}

export class Recorder {
  readonly #options: RecorderOptions;
  readonly #ring = new TraceRing();
  /** The server's start time, which changes when it restarts. `#nextSequence` is the number of its next trace event. */
  #startedAtMs: number | null = null;
  #nextSequence = 0;
  #clockOffsetMs = 0;
  #fetching: Promise<void> | null = null;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  /** Fetches new trace events. Never rejects: an unresponsive server is recorded as an outage. */
  fetch(): Promise<void> {
    this.#fetching ??= this.#fetchPages().finally(() => {
      this.#fetching = null;
    });
    return this.#fetching;
  }

  observe(faults: readonly FaultView[]): void {
    this.#ring.observe(faults, this.#options.clock.now());
  }

  /** Returns the recording up to now, without waiting for a server that is known to be unresponsive. */
  async read(): Promise<ServerRecording> {
    if (!this.#ring.isInOutage) await this.fetch();
    return this.#ring.read(this.#options.node, this.#options.clock.now());
  }

  async #fetchPages(): Promise<void> {
    try {
      for (let pages = 0; pages < PAGES_MAX; pages++) if (!(await this.#fetchPage())) return;
    } catch {
      this.#ring.markOutage();
    }
  }

  /** Resolves to whether there is more to fetch. */
  async #fetchPage(): Promise<boolean> {
    const { clock, server } = this.#options;
    const sentAtMs = clock.now();
    const page = await server.client.raftNotes(this.#nextSequence);
    this.#clockOffsetMs = clockShift(
      { sentAtMs, otherMs: page.nowMs, receivedAtMs: clock.now() },
      this.#clockOffsetMs,
    );
    if (page.startedAtMs !== this.#startedAtMs) {
      this.#startedAtMs = page.startedAtMs;
      this.#ring.markOutage();
      const isFromStart = this.#nextSequence === 0;
      this.#nextSequence = 0;
      if (!isFromStart) return true;
    }
    if (page.skipped) this.#ring.reset();
    this.#ring.add(page.notes, this.#clockOffsetMs);
    this.#nextSequence = page.next;
    if (!page.more) this.#ring.markComplete(page.nowMs + this.#clockOffsetMs);
    return page.more;
  }
}
