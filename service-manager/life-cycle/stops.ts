/**
 * How candidates honour `failover stop` and `failover start` (control/stop-start.ts). Such a command holds the lock NAME.move,
 * with an ephemeral key that has its request, so one that is interrupted leaves nothing pending. The holder records a
 * stop in a lasting key. As a resource, this starts right after the folder, because both changes of that key need it.
 *
 * Invariants:
 * - Only a holder of the service's lock changes the record, and every holder reads it before it touches a file.
 * - The record names a node whose folder had the service's files, and stays until that node has taken them over again.
 */

import { escapeControls } from '../../core/base/printable.ts';
import { ELECTIONS_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { parseStop, type StopRecord } from '../records/by-hand.ts';
import { recordKey } from '../records/life-cycles.ts';
import { serviceOfLock } from '../records/names.ts';
import type { Resumption, ResumptionRecord } from '../records/resumptions.ts';
import { companionLock } from './claim.ts';
import { tolerate } from './errors.ts';
import type { FolderStore } from './folder-store.ts';
import { invariant } from './invariant.ts';
import type { State } from './machine.ts';
import { moveLock } from './move-request.ts';
import { hasMarkerOf, recordAbandonedStop } from './overruled.ts';
import { poll, scoped, unlessAborted } from './pause.ts';
import type { Preparation, PrepareRequest } from './preparation.ts';
import type { Resource, Site, Term } from './resource.ts';
import type { Impediment, StopPlace } from './start-decision.ts';
import { pollOnTicks, readLock } from './ticks.ts';
import { MOVE_POLL_MS } from './timeouts.ts';

const POLL_MS = 1_000;

/** A candidate acknowledges any request by sharing the lock NAME.stoppable, and `check` asks for nothing else. */
export type OwnerRequest =
  | PrepareRequest
  | { readonly type: 'check' | 'start' }
  | { readonly type: 'stop'; readonly stoppedAt: number };

export const requestKey = (name: string): string => `${ELECTIONS_PREFIX}${name}@request`;

export const readStop = async (client: Client, name: string): Promise<StopRecord | null> =>
  parseStop(await client.kv.get(recordKey(name, 'stop')));

export async function refuseIfStopped(client: Client, name: string, action: string): Promise<void> {
  const stop = await readStop(client, name);
  if (stop === null) return;
  const remedy = `First run: bramble failover start ${serviceOfLock(name).name}`;
  throw new CommandError(
    escapeControls(`Cannot ${action}: it is stopped on ${stop.node}. ${remedy}`),
    EXIT.no,
  );
}

async function deleteRecord(client: Client, lock: LockHandle, kind: 'stop' | 'holder'): Promise<void> {
  await client.kv.delete(recordKey(lock.name, kind), { lock }).catch((error: unknown) => {
    if (!isRefusal(error, 'no-such-key')) throw error;
  });
}

/** Ends a stop without its node, which keeps and reports any edits when it returns. */
export async function abandonStop(client: Client, lock: LockHandle, stop: StopRecord): Promise<void> {
  if (stop.path !== null) await recordAbandonedStop(client, lock.name, stop);
  await deleteRecord(client, lock, 'holder');
  await deleteRecord(client, lock, 'stop');
}

export interface StopsOptions {
  readonly store: FolderStore | null;
  /** It shares this poll for requests, so that it costs an idle standby nothing. */
  readonly preparation: Preparation | null;
  /** Whether this process's sandbox still shows a folder that the owner has replaced. */
  readonly unit: { readonly hasStaleFolder: boolean } | null;
}

export class Stops implements Resource {
  /** What the takeover that ends the stop has found. */
  resumption: Resumption | null = null;
  readonly #site: Site;
  readonly #path: string | null;
  readonly #options: StopsOptions;
  readonly #left = new AbortController();
  #isWatching = false;
  /** As it was last read or written. */
  #record: StopRecord | null | undefined;
  /** Whether the record names another folder on this node, whose marker is now in this one. */
  #hasMoved = false;
  /** Whether the stopped node or a command has the lock, so that this node can wait in the queue. */
  #isTaken = false;
  #isResuming = false;
  #request: OwnerRequest | null = null;
  #acknowledgement: LockHandle | null = null;
  #term: Term | null = null;
  #state: State['name'] = 'joining';

  constructor(site: Site, options: StopsOptions) {
    this.#site = site;
    this.#options = options;
    this.#path = options.store?.path ?? null;
  }

  /** Another folder on this node does not have the service's files, unless they have moved there with their marker. */
  get place(): StopPlace {
    if (!this.#record) return 'none';
    const { node, path } = this.#record;
    return node === this.#site.node && (path === this.#path || this.#hasMoved) ? 'here' : 'elsewhere';
  }

  get record(): StopRecord | null {
    return this.#record ?? null;
  }

  get isKnown(): boolean {
    return this.#record !== undefined;
  }

  async standBy(signal: AbortSignal): Promise<void> {
    const { client, name } = this.#site;
    if (!this.#isWatching)
      void pollOnTicks(this.#site, MOVE_POLL_MS, this.#left.signal, () => this.#honourRequest());
    this.#isWatching = true;
    this.#isTaken = false;
    if (this.#record === null) return;
    let seenToken: number | undefined;
    void scoped(signal, (stopped, cancel) =>
      poll(this.#site, POLL_MS, stopped, async () => {
        const record = await this.#read(stopped);
        const token = (record && (await client.locks.find(name)))?.grants.find(
          ({ remainingMs }) => remainingMs > 0,
        )?.token;
        if (stopped.aborted) return;
        // Another standby has the lock for a moment when it passes it on.
        this.#record = record;
        this.#isTaken = token !== undefined && token === seenToken;
        seenToken = token;
        if (record === null) cancel();
      }),
    );
  }

  async check(): Promise<Impediment | null> {
    if (!this.#record || this.place === 'here' || this.#isTaken) return null;
    const { node, path } = this.#record;
    const folder = node === this.#site.node ? `, with ${path ?? 'no folder'}` : '';
    const detail = escapeControls(`the service is stopped on ${node}${folder}`);
    return { kind: 'stopped-elsewhere', detail };
  }

  /** Begins a term. `place` is current afterwards, because only the holder changes the record. */
  async readAsHolder(term: Term, signal: AbortSignal): Promise<void> {
    this.#term = term;
    this.#isResuming = false;
    const [record, request] = await Promise.all([
      this.#read(signal),
      this.#readRequest().catch(tolerate(this.#site)),
    ]);
    signal.throwIfAborted();
    this.#record = record;
    this.#request = request ?? null;
  }

  /** A rescue is the owner's later decision, so it ends a stop. */
  async endForRescue(term: Term): Promise<void> {
    const { client } = this.#site;
    const record = this.#record;
    if (!record) return;
    await this.#end(term, () =>
      this.place === 'here'
        ? deleteRecord(client, term.lock, 'stop')
        : abandonStop(client, term.lock, record),
    );
  }

  /** A service that fails at once is stopped here, since it never runs until the next poll. */
  async start(term: Term, signal: AbortSignal): Promise<void> {
    if (term.lock.held)
      invariant(this.#site, this.place !== 'elsewhere', 'a service that is stopped elsewhere does not start');
    // The command may have ended during the takeover.
    if (this.#request?.type === 'stop')
      this.#request = (await unlessAborted(this.#readRequest().catch(tolerate(this.#site)), signal)) ?? null;
    if (this.#isResuming) await unlessAborted(this.#endByResuming(term), signal);
    else if (this.#request?.type === 'stop')
      await unlessAborted(this.#begin(term, this.#request.stoppedAt), signal);
    else if (this.place === 'here') term.end({ reason: 'owner' });
    this.#isResuming = false;
  }

  async stop(): Promise<void> {}

  onChange({ name }: State): void {
    this.#state = name;
    if (name === 'stopped' && this.#term?.lock.held)
      invariant(this.#site, this.place === 'here', 'a stop is recorded before the files are the owner’s');
  }

  async leave(): Promise<void> {
    this.#left.abort();
  }

  async #honourRequest(): Promise<void> {
    const { client, name } = this.#site;
    const { signal } = this.#left;
    if (this.#state === 'stopped') await this.#updateRecord(this.#term as Term).catch(tolerate(this.#site));
    // Unlike a read of the key, a lock listing lets a cluster idle.
    const request = (await readLock(client, moveLock(name))) && (await this.#readRequest());
    this.#request = request;
    if (request?.type === 'stop' && this.#state === 'holding')
      await this.#begin(this.#term as Term, request.stoppedAt);
    if (request?.type === 'start' && this.#state === 'stopped') this.#resume(this.#term as Term);
    if (request !== null && !this.#acknowledgement?.held)
      this.#acknowledgement = await client.lock(companionLock(name, 'stoppable'), { shared: true, signal });
    if (request === null && this.#acknowledgement?.held)
      await this.#acknowledgement.release({ durable: true });
    await this.#options.preparation?.onRequest(
      request?.type === 'prepare' ? request : null,
      this.#acknowledgement,
    );
  }

  async #begin({ lock, end }: Term, stoppedAt: number): Promise<void> {
    const { client, name, node } = this.#site;
    const machineId = this.#options.store?.machineId;
    const record: StopRecord = { node, path: this.#path, token: lock.token, stoppedAt, machineId };
    const put = () => client.kv.put(recordKey(name, 'stop'), JSON.stringify(record), { lock });
    // If the term ends meanwhile, the next campaign finds out whether the write has taken effect.
    this.#record = undefined;
    try {
      await outlastOutage(client.clock, put, { signal: lock.signal });
      if (lock.held) this.#record = record;
      end({ reason: 'owner' });
    } catch (error) {
      tolerate(this.#site)(error);
      this.#site.warn(`Cannot record the stop: ${(error as Error).message}`);
    }
  }

  /** Records what the folder could forget, because the owner or a purge may still delete its marks. */
  async #updateRecord({ lock }: Term): Promise<void> {
    const { client, name } = this.#site;
    const before = this.#record;
    if (!before) return;
    const wasPurged = before.wasPurged ?? (this.#options.store?.wasPurged || undefined);
    if (before.path === this.#path && before.wasPurged === wasPurged) return;
    const record: StopRecord = { ...before, path: this.#path, wasPurged };
    await client.kv.put(recordKey(name, 'stop'), JSON.stringify(record), { lock });
    if (this.#record === before) this.#record = record;
  }

  async #endByResuming(term: Term): Promise<void> {
    const { client, name } = this.#site;
    const { lock } = term;
    if (this.#record && this.resumption) {
      const { token, stoppedAt } = this.#record;
      const value = JSON.stringify({ ...this.resumption, token, stoppedAt } satisfies ResumptionRecord);
      const put = () => client.kv.put(recordKey(name, 'resumption'), value, { lock });
      // Full disks refuse it, and must not keep the service stopped.
      await outlastOutage(client.clock, put, { signal: lock.signal }).catch(tolerate(this.#site));
    }
    await this.#end(term, () => deleteRecord(client, lock, 'stop'));
  }

  #resume({ end }: Term): void {
    if (this.#options.unit?.hasStaleFolder)
      return end({
        reason: 'error',
        error: new CommandError(`Restarting, because ${this.#path} was replaced`, EXIT.no),
      });
    this.#isResuming = true;
    end({ reason: 'resumed' });
  }

  async #end({ lock }: Term, remove: () => Promise<void>): Promise<void> {
    await outlastOutage(this.#site.client.clock, remove, { signal: lock.signal });
    if (lock.held) this.#record = null;
  }

  async #read(signal: AbortSignal): Promise<StopRecord | null> {
    const { client, name, node } = this.#site;
    const { store } = this.#options;
    const record = await outlastOutage(client.clock, () => readStop(client, name), { signal });
    const mayHaveMoved = store !== null && record?.node === node && record.path !== store.path;
    this.#hasMoved = mayHaveMoved && (await hasMarkerOf(record, store));
    return record;
  }

  async #readRequest(): Promise<OwnerRequest | null> {
    const entry = await this.#site.client.kv.get(requestKey(this.#site.name));
    return entry && parseValue<OwnerRequest>(entry, { type: 'string' });
  }
}
