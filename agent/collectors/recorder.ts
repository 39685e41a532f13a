/**
 * Fetches the notes that the node's own server takes of Raft, and keeps the last minutes of them. The server itself keeps
 * only seconds, and loses them when it is killed.
 */

import { type Client, type Clock, RefusedError, type ServerStatus } from 'bramble';
import type { FaultView, ServerRecording } from '../api.ts';
import { clockShift } from './clock-shift.ts';
import { Tape } from './trace-ring.ts';

/** More pages than a server has. The rest waits for the next look. */
const PAGES_MAX = 12;

export interface RecorderOptions {
  readonly node: string;
  readonly clock: Pick<Clock, 'now'>;
  readonly server: {
    readonly client: Pick<Client, 'raftNotes'>;
    readonly status: Pick<ServerStatus, 'uptimeMs'> | null;
  };
}

export class Recorder {
  readonly #options: RecorderOptions;
  readonly #tape = new Tape();
  /** The server's present run, and the number of its next note. */
  #startedAtMs: number | null = null;
  #next = 0;
  #shiftMs = 0;
  /** The uptime of a server of an earlier release. The agent asks it again only after it has started again. */
  #olderUptimeMs: number | null = null;
  #fetching: Promise<void> | null = null;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  /** Fetches the new notes. Never rejects: a silent server is part of the record. */
  fetch(): Promise<void> {
    this.#fetching ??= this.#fetchPages().finally(() => {
      this.#fetching = null;
    });
    return this.#fetching;
  }

  observe(faults: readonly FaultView[]): void {
    this.#tape.observe(faults, this.#options.clock.now());
  }

  /** The record up to now. Does not wait for a server that is known to be silent. */
  async read(): Promise<ServerRecording> {
    if (!this.#tape.isSilent) await this.fetch();
    return this.#tape.read(this.#options.node, this.#options.clock.now());
  }

  async #fetchPages(): Promise<void> {
    const uptimeMs = this.#options.server.status?.uptimeMs ?? 0;
    const isOlder = this.#olderUptimeMs !== null && uptimeMs >= this.#olderUptimeMs;
    this.#olderUptimeMs = isOlder ? uptimeMs : null;
    if (isOlder) return;
    try {
      for (let pages = 0; pages < PAGES_MAX; pages++) if (!(await this.#fetchPage())) return;
    } catch (error) {
      if (!(error instanceof RefusedError && error.reason === 'malformed')) return this.#tape.missed();
      this.#olderUptimeMs = uptimeMs;
      this.#tape.erase();
    }
  }

  /** Resolves to whether there is more to fetch. */
  async #fetchPage(): Promise<boolean> {
    const { clock, server } = this.#options;
    const askedAtMs = clock.now();
    const page = await server.client.raftNotes(this.#next);
    this.#shiftMs = clockShift({ askedAtMs, otherMs: page.nowMs, answeredAtMs: clock.now() }, this.#shiftMs);
    if (page.startedAtMs !== this.#startedAtMs) {
      this.#startedAtMs = page.startedAtMs;
      this.#tape.missed();
      const isFromItsStart = this.#next === 0;
      this.#next = 0;
      if (!isFromItsStart) return true;
    }
    if (page.skipped) this.#tape.erase();
    this.#tape.add(page.notes, this.#shiftMs);
    this.#next = page.next;
    if (!page.more) this.#tape.heard(page.nowMs + this.#shiftMs);
    return page.more;
  }
}
