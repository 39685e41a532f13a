/**
 * Downloads the last save into a standby's staging folder ahead of a planned move, so that its takeover only has to add
 * the later saves.
 *
 * Invariants:
 * - It changes nothing outside the staging folder, and has no part in deciding whose files win.
 * - Only this process's memory says what the staged files are, so none is used after a crash or a power cut.
 * - They are used only if nothing else has touched them, and if their chain reaches the head's digest.
 */

import type { Client } from '../../core/index.ts';
import { unlessAborted } from '../life-cycle/pause.ts';
import type { Head } from '../records/folders.ts';
import { blockCount, DamageError, ROOT } from './format.ts';
import type { LocalFolder } from './local-folder.ts';
import { type Chain, Replay, readHead, type Sink } from './replay.ts';
import { findLackOfRoom, type Prefetched } from './restore.ts';
import { STAGING, Staging } from './staging.ts';
import { type Takeover, type TakeoverRequest, takeOver, whileExclusive } from './takeover.ts';

/** Each round adds what was saved during the one before. A busy service is always ahead. */
const ROUNDS_MAX = 3;

/** The files of one chain. */
class StagedChain implements Sink {
  readonly staging: Staging;
  onWrite: (blocks: number) => void = () => {};
  readonly #path: string;
  readonly #replay: Replay;
  /** Of the staged files when they were last complete and durable; null while they are not. */
  #fingerprint: string | null = null;

  constructor(client: Client, name: string, folder: LocalFolder) {
    this.#path = folder.path;
    this.staging = new Staging(folder);
    this.#replay = new Replay(client, name, this);
  }

  resize(path: string, size: number): Promise<void> {
    return this.staging.resize(path, size);
  }

  write(path: string, at: number, data: Buffer): Promise<void> {
    this.onWrite(blockCount(data.length));
    return this.staging.write(path, at, data);
  }

  remove(path: string): Promise<void> {
    return this.staging.remove(path);
  }

  async download(head: Head, signal: AbortSignal): Promise<void> {
    await this.staging.receive(() => this.#replay.advance(head, signal));
  }

  /** Adds the saves up to `head`. Throws if that is not possible. */
  async advance(folder: LocalFolder, head: Head, signal: AbortSignal): Promise<Chain> {
    const expected = this.#fingerprint;
    this.#fingerprint = null;
    if (folder.path !== this.#path || expected !== (await this.staging.fingerprint()))
      throw new Error('the downloaded files have changed');
    return this.staging.receiveMore(() => this.#replay.advance(head, signal));
  }

  /** The sync also keeps the SD card's slow writes out of the takeover. */
  async seal(): Promise<void> {
    const fingerprint = await this.staging.fingerprint();
    await this.staging.sync();
    this.#fingerprint = fingerprint;
  }
}

export class Prefetch {
  readonly #client: Client;
  readonly #name: string;
  #staged: StagedChain | null = null;
  /** An earlier process may have left some. */
  #mayHaveFiles = true;
  /** Keeps the calls in order. */
  #queue: Promise<unknown> = Promise.resolve();
  #pendingCalls = 0;

  constructor(client: Client, name: string) {
    this.#client = client;
    this.#name = name;
  }

  /** Whether it is using the staging folder. */
  get isActive(): boolean {
    return this.#pendingCalls > 0 || this.#staged !== null;
  }

  /** Continues an earlier download if it can. After a failure, no staged file is left. */
  download(folder: LocalFolder, signal: AbortSignal, onProgress: (fraction: number) => void): Promise<void> {
    return this.#inTurn(async () => {
      this.#mayHaveFiles = true;
      try {
        await whileExclusive(folder, () => this.#downloadInRounds(folder, signal, onProgress));
      } catch (error) {
        await this.#discard(folder);
        throw error;
      }
    });
  }

  /** A download in progress ends first, because the takeover would only repeat it. Call `discard` afterwards. */
  takeOver(request: TakeoverRequest): Promise<Takeover> {
    const { folder, signal, claim, report } = request;
    return this.#inTurn(async () => {
      // The owner's files win, and a copy of the save may need the room.
      if (claim !== undefined) await this.#discard(folder);
      let staged = this.#staged;
      const prefetched = async (head: Head): Promise<Prefetched | null> => {
        const used = staged;
        staged = null;
        try {
          return used && { chain: await used.advance(folder, head, signal), staging: used.staging };
        } catch (error) {
          signal.throwIfAborted();
          report(`Downloading the whole save again: ${(error as Error).message}.`);
          return null;
        }
      };
      this.#staged = null;
      return takeOver({ ...request, prefetched });
    });
  }

  /** Deletes the staged files. After a failure, the next call is the retry. */
  discard(folder: LocalFolder): Promise<void> {
    return this.#inTurn(() => this.#discard(folder));
  }

  #inTurn<T>(call: () => Promise<T>): Promise<T> {
    this.#pendingCalls++;
    const result = this.#queue.then(call).finally(() => this.#pendingCalls--);
    this.#queue = Promise.allSettled([result]).then(() => {});
    return result;
  }

  async #discard(folder: LocalFolder): Promise<void> {
    this.#staged = null;
    try {
      if (this.#mayHaveFiles && (await folder.stat(STAGING)) !== null)
        await whileExclusive(folder, () => new Staging(folder).discard());
      // A folder that was renamed may come back with them.
      this.#mayHaveFiles &&= (await folder.stat(ROOT)) === null;
    } catch {
      // The disk is failing, or another process is restoring the folder.
    }
  }

  async #readHead(signal: AbortSignal): Promise<Head> {
    const stored = await unlessAborted(readHead(this.#client, this.#name), signal);
    signal.throwIfAborted();
    if (!stored?.head) throw new Error('nothing is saved');
    return stored.head;
  }

  async #downloadInRounds(
    folder: LocalFolder,
    signal: AbortSignal,
    onProgress: (fraction: number) => void,
  ): Promise<void> {
    let digest: string | null = null;
    for (let round = 1; round <= ROUNDS_MAX; round++) {
      const head = await this.#readHead(signal);
      if (head.digest === digest) return;
      digest = head.digest;
      const chain = await this.#staged?.advance(folder, head, signal).catch(() => signal.throwIfAborted());
      try {
        if (!chain) this.#staged = await this.#downloadChain(folder, head, signal, onProgress);
        await this.#staged?.seal();
      } catch (error) {
        // The holder may have begun a new chain, and trimmed this one.
        const mayRetry = error instanceof DamageError && round < ROUNDS_MAX;
        if (!mayRetry || (await this.#readHead(signal)).side === head.side) throw error;
      }
    }
  }

  async #downloadChain(
    folder: LocalFolder,
    head: Head,
    signal: AbortSignal,
    onProgress: (fraction: number) => void,
  ): Promise<StagedChain> {
    const staged = new StagedChain(this.#client, this.#name, folder);
    await staged.staging.discard();
    // A move that may never happen does not justify deleting a spare copy.
    const lack = await findLackOfRoom(folder, head, { isPrefetch: true });
    if (lack !== null) throw new Error(lack);
    let writtenBlocks = 0;
    staged.onWrite = (blocks) => {
      writtenBlocks += blocks;
      if (head.blocks) onProgress(Math.min(1, writtenBlocks / head.blocks));
    };
    await staged.download(head, signal);
    return staged;
  }
}
