/**
 * A standby's part in a planned move: it downloads the folder while the service still runs. A command requests that
 * (control/prepare-standby.ts), and the preferred node does it before it claims the lock.
 *
 * Invariants:
 * - The holder knows nothing of it, so no stop waits for it. It only delays a request or a claim, for a limited time.
 * - The download is deleted when its move has ended or was cancelled, and otherwise after DOWNLOAD_KEPT_MS.
 */

import type { Client, LockHandle } from '../../core/index.ts';
import { headKey, PROBLEM_CHARACTERS_MAX, parseHead } from '../records/folders.ts';
import type { PreparationRecord } from '../records/life-cycles.ts';
import { readClaims } from './claim.ts';
import { tolerateFolder } from './errors.ts';
import type { FolderStore } from './folder-store.ts';
import { invariant } from './invariant.ts';
import type { State } from './machine.ts';
import { pause, unlessSlow } from './pause.ts';
import type { Participant, Site } from './resource.ts';
import type { StateReport } from './state-report.ts';
import { DOWNLOAD_KEPT_MS, PREPARATION_MS_MAX } from './timeouts.ts';

/** Less than 1 MiB is restored sooner than a standby notices a request. */
const BLOCKS_MIN = 256;
/** Each report is a write to the servers' SD cards. */
const PERCENT_STEP = 5;

export interface PrepareRequest {
  readonly type: 'prepare';
  /** The fencing token of the command's lock. */
  readonly id: number;
  /** The standby's. */
  readonly session: number;
  /** Whether the move follows only after the command has ended, as in a playbook. */
  readonly isForLater: boolean;
}

interface Attempt {
  /** Null for --prefer. */
  readonly request: PrepareRequest | null;
  isOver: boolean;
}

export async function isWorthPreparing(client: Client, name: string): Promise<boolean> {
  const entry = await client.kv.get(headKey(name));
  const head = entry && parseHead(entry);
  return head !== null && (head.blocks ?? BLOCKS_MIN) >= BLOCKS_MIN;
}

export class Preparation implements Participant {
  readonly #site: Site;
  readonly #store: FolderStore;
  readonly #report: StateReport;
  #state: State['name'] = 'joining';
  #seenRequestId: number | null = null;
  /** The latest one, which continues the download of any before it. */
  #attempt: Attempt | null = null;
  #kept = new AbortController();
  #discarded: Promise<void> | null = null;

  constructor(site: Site, store: FolderStore, report: StateReport) {
    this.#site = site;
    this.#store = store;
    this.#report = report;
  }

  /** Receives the result of each poll in stops.ts, and the grant with which this node has acknowledged it. */
  async onRequest(request: PrepareRequest | null, acknowledgement: LockHandle | null): Promise<void> {
    const current = this.#attempt?.request;
    if (current && !current.isForLater && current.id !== request?.id) this.#abandon();
    if (request === null || request.id === this.#seenRequestId) return;
    // A client learns its own session only from a grant.
    const grants = await readClaims(this.#site.client, this.#site.name, 'stoppable');
    const own = grants.find(({ token }) => token === acknowledgement?.token);
    if (own === undefined || this.#state !== 'standby') return;
    this.#seenRequestId = request.id;
    if (own.session === request.session) this.#begin(request);
  }

  /** Resolves to a test of whether the preferred node may claim the lock, or to null if it is not in the queue yet. */
  async beginForClaim(): Promise<(() => boolean) | null> {
    const { client, name } = this.#site;
    if (!(await isWorthPreparing(client, name))) return () => true;
    if (this.#state !== 'standby') return null;
    const attempt = this.#begin(null);
    const deadlineMs = client.clock.now() + PREPARATION_MS_MAX;
    return () => attempt.isOver || client.clock.now() >= deadlineMs;
  }

  onChange(state: State): void {
    this.#state = state.name;
    if (state.name === 'starting') this.#report.update({ preparation: undefined });
    else if ('hasRun' in state || 'stop' in state) this.#end();
  }

  /** If this takes too long, the next process deletes the rest. */
  async leave(): Promise<void> {
    if (this.#discarded !== null) await unlessSlow(this.#site.client.clock, this.#discarded);
  }

  #begin(request: PrepareRequest | null): Attempt {
    invariant(this.#site, this.#state === 'standby', 'only a standby prepares a move');
    const attempt = { request, isOver: false };
    const { signal } = this.#kept;
    this.#attempt = attempt;
    void this.#download(attempt, signal);
    void pause(this.#site.client.clock, DOWNLOAD_KEPT_MS, signal).then(() => {
      if (this.#attempt === attempt) this.#abandon();
    });
    return attempt;
  }

  async #download(attempt: Attempt, signal: AbortSignal): Promise<void> {
    const publish = (progress: Omit<PreparationRecord, 'id'>): void => {
      if (this.#attempt === attempt && this.#state !== 'starting')
        this.#report.update({ preparation: { id: attempt.request?.id, ...progress } });
    };
    let percent = 0;
    publish({ percent });
    this.#site.notice(`Downloading the last save of ${this.#store.path} for a planned move.`);
    try {
      await this.#store.prefetch(signal, (fraction) => {
        const reached = Math.min(99, PERCENT_STEP * Math.floor((100 * fraction) / PERCENT_STEP));
        if (reached !== percent && !attempt.isOver) publish({ percent: reached });
        percent = reached;
      });
      publish({ percent: 100 });
    } catch (error) {
      tolerateFolder(this.#site)(error);
      const problem = (error as Error).message.slice(0, PROBLEM_CHARACTERS_MAX);
      if (!signal.aborted) this.#site.notice(`Cannot prepare the move: ${problem}`);
      publish({ percent, problem });
    }
    attempt.isOver = true;
  }

  /** A takeover that has begun still needs the download. */
  #abandon(): void {
    if (this.#state !== 'starting') this.#end();
  }

  #end(): void {
    if (this.#attempt === null) return;
    this.#kept.abort();
    this.#attempt = null;
    this.#kept = new AbortController();
    this.#report.update({ preparation: undefined });
    this.#discarded = this.#store.discardPrefetched();
  }
}
