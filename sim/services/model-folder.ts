/**
 * A folder whose content is one number (history.ts). The real `decide` chooses whose files win, from real markers, and a
 * save is one fenced write of the real head. The copying of blocks has its own tests in test/service-manager/folder.
 */

import { sleep } from '../../core/base/ports.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/options/lock-handle.ts';
import { type OutageWait, outlastOutage } from '../../core/client/request/retry.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import {
  compareSaves,
  decide,
  type FirstMark,
  type Held,
  includesSave,
  isOutdated,
  lastSaveOf,
  type Setting,
} from '../../service-manager/folder/decision.ts';
import type { FolderStore, HeldFolder } from '../../service-manager/life-cycle/folder-store.ts';
import { recordRescue } from '../../service-manager/life-cycle/overruled.ts';
import type { Impediment, OwnerClaim } from '../../service-manager/life-cycle/start-decision.ts';
import { isNewInstallation, type StopRecord } from '../../service-manager/records/by-hand.ts';
import type { DiskFault } from '../../service-manager/records/disk-faults.ts';
import { type Head, headKey } from '../../service-manager/records/folders.ts';

export const PATH = '/srv/app';
/** Long enough for faults to meet a node in the states `starting` and `saving`. */
const COPY_MS = 150;
export const PREFETCH_MS = 1_500;
const LARGE_BLOCKS = 30_000;

export type ModelHead = Head & { readonly content: number };
export type StoredHead = ModelHead & { readonly clusterId: string };

/** What outlasts a node's processes. */
export class Disk {
  /** Counts the node's installations, and stands for its /etc/machine-id. */
  installation = 1;
  content: number | null = null;
  marker: (Held & Setting) | null = null;
  first: FirstMark | null = null;
  /** By path. The other kinds of copies are not reported, and may be deleted. */
  readonly newerCopies = new Map<string, number>();
  failsSaves = false;
  fault: DiskFault | null = null;
  /** How long a save pauses the service. */
  pauseMs = 0;
  /** When the last save that has ended began, whether it has succeeded or not. */
  attemptedAtMs = 0;
  /** What is there of the download for a planned move, and whether the last takeover has found it whole. */
  prefetched: 'part' | 'whole' | null = null;
  wasPrepared = false;
  prefetchMs = PREFETCH_MS;
  failsPrefetch = false;

  requireAccess(access: 'read' | 'write'): void {
    if (this.fault === null || (this.fault === 'read-only' && access === 'read')) return;
    const code = this.fault === 'read-only' ? 'EROFS' : 'EIO';
    throw Object.assign(new Error(code), { code });
  }

  setAsideAsNewer(content = this.content): void {
    if (content !== null) this.newerCopies.set(`${PATH}/.bramble/newer-${content}`, content);
  }

  /** Like folder/newest-files.ts. `save` is the last one on this node's server. */
  installNewest(name: string, { clusterId, firstToken, token, number, content }: StoredHead): void {
    const { marker } = this;
    const [own, base] = [marker && lastSaveOf(marker), { token, number }];
    const running = { fingerprint: null, isAhead: true } as const;
    if (marker !== null && own !== null && compareSaves(own, base) >= 0) {
      this.marker = { ...marker, ...running };
      return;
    }
    if (marker?.isAhead) this.setAsideAsNewer();
    this.content = content;
    this.marker = {
      name,
      phase: 'held',
      clusterId,
      firstToken,
      token: marker?.token ?? 0,
      number: 0,
      base,
      ...running,
    };
  }
}

export async function readHead(
  client: Client,
  name: string,
  wait: OutageWait = {},
): Promise<ModelHead | null> {
  const entry = await outlastOutage(client.clock, () => client.kv.get(headKey(name)), wait);
  return entry && JSON.parse(entry.value);
}

export async function commit(
  client: Client,
  lock: LockHandle,
  save: Pick<ModelHead, 'number' | 'firstToken' | 'content' | 'blocks'>,
  onOutage?: () => void,
): Promise<void> {
  const head: ModelHead = { ...save, token: lock.token, format: 1, side: 0, from: 0, digest: '', savedAt: 0 };
  const put = () => client.kv.put(headKey(lock.name), JSON.stringify(head), { lock });
  await outlastOutage(client.clock, put, { signal: lock.signal, onOutage });
}

export class ModelFolder implements FolderStore {
  readonly path = PATH;
  readonly machineId: string;
  isServicePaused = false;
  /** Called when a takeover has chosen the files, with the content of the last save. */
  onTakeover: (saved: number) => void = () => {};
  readonly #client: Client;
  readonly #name: string;
  readonly #disk: Disk;
  readonly #blocks: number;
  #isSaved = false;
  #downloads: Promise<unknown> = Promise.resolve();

  constructor(client: Client, name: string, disk: Disk, isLarge = false) {
    disk.prefetched = null;
    this.#blocks = isLarge ? LARGE_BLOCKS : 1;
    this.machineId = String(disk.installation);
    this.#name = name;
    this.#client = client;
    this.#disk = disk;
  }

  async open(signal: AbortSignal): Promise<void> {
    this.#isSaved = (await readHead(this.#client, this.#name, { signal })) !== null;
  }

  async check(): Promise<Impediment | null> {
    this.#isSaved ||= (await readHead(this.#client, this.#name)) !== null;
    return this.#isSaved || this.#disk.first !== null ? null : { kind: 'no-first-files' };
  }

  get hasFirstFiles(): boolean {
    return !this.#isSaved && this.#disk.first !== null;
  }

  async lastTerm(): Promise<Held | null> {
    return this.#disk.fault === 'io-errors' ? null : this.#disk.marker;
  }

  async findDiskFault(): Promise<DiskFault | null> {
    return this.#disk.fault;
  }

  async markAhead(): Promise<void> {
    this.#disk.requireAccess('write');
    this.#disk.marker &&= { ...this.#disk.marker, fingerprint: null, isAhead: true };
  }

  async markIfDifferent(contentId: string | undefined): Promise<void> {
    const { marker, content } = this.#disk;
    if (marker !== null && (marker.base?.token ?? 0) <= marker.token && String(content) !== contentId)
      await this.markAhead();
  }

  async markEdits(token: number): Promise<void> {
    const disk = this.#disk;
    disk.requireAccess('write');
    if (disk.marker === null || disk.marker.token < token)
      disk.marker = {
        name: this.#name,
        phase: 'held',
        clusterId: '',
        firstToken: token,
        token,
        number: 0,
        base: null,
        fingerprint: null,
      };
    if (disk.marker.fingerprint !== String(disk.content)) await this.markAhead();
  }

  async catchUpIfOutdated(): Promise<void> {
    const head = await readHead(this.#client, this.#name);
    const [disk, { marker }] = [this.#disk, this.#disk];
    if (head === null || marker === null || !isOutdated(marker, head)) return;
    disk.requireAccess('write');
    disk.setAsideAsNewer();
    disk.content = head.content;
    disk.marker = {
      ...marker,
      number: 0,
      base: { token: head.token, number: head.number },
      isAhead: undefined,
    };
  }

  async listNewerCopies(): Promise<string[]> {
    this.#disk.requireAccess('read');
    return [...this.#disk.newerCopies.keys()];
  }

  showUnsaved(): void {}

  prefetch(signal: AbortSignal, onProgress: (fraction: number) => void): Promise<void> {
    const disk = this.#disk;
    const download = this.#downloads.then(async () => {
      for (let doneMs = 0; disk.prefetched !== 'whole' && doneMs < disk.prefetchMs; doneMs += COPY_MS) {
        signal.throwIfAborted();
        disk.requireAccess('write');
        if (disk.failsPrefetch) throw new Error('no space left on device');
        disk.prefetched = 'part';
        onProgress(doneMs / disk.prefetchMs);
        await sleep(this.#client.clock, COPY_MS);
      }
      disk.prefetched = 'whole';
    });
    this.#downloads = download.catch(() => (disk.prefetched = null));
    return download;
  }

  async discardPrefetched(): Promise<void> {
    await this.#downloads;
    this.#disk.prefetched = null;
  }

  async takeOver(
    lock: LockHandle,
    signal: AbortSignal,
    onOutage: () => void,
    claim?: OwnerClaim,
    stop?: StopRecord | null,
  ): Promise<HeldFolder> {
    const [client, disk, { token }] = [this.#client, this.#disk, lock];
    disk.wasPrepared = disk.prefetched === 'whole';
    await this.#downloads;
    const { clusterId } = await outlastOutage(client.clock, () => client.status(), { signal });
    const head = await readHead(client, lock.name, { signal });
    if (claim === 'rescue' && head !== null) {
      const past = { token, lastToken: head.token, contentId: String(head.content) };
      await outlastOutage(client.clock, () => recordRescue(client, lock.name, past), { signal });
    }
    await sleep(client.clock, COPY_MS);
    signal.throwIfAborted();
    if (disk.fault !== null) throw new CommandError('Cannot use the folder', EXIT.no);
    const { marker, first, content } = disk;
    const local = { marker, first, isEmpty: content === null, fingerprint: String(content) };
    const inheritedStop = stop && isNewInstallation(stop, this.machineId) ? stop.token : undefined;
    const situation = { name: lock.name, clusterId, head, claim, inheritedStop, ...local };
    const decision = decide(situation);
    if (claim === 'rescue' && head !== null && !includesSave(situation, head))
      disk.setAsideAsNewer(head.content);
    if (decision.type === 'wait' || decision.type === 'refuse')
      throw new Error(`a holder must ${decision.type}`);
    const keepsFiles = decision.type !== 'restore';
    if (!keepsFiles && decision.aside === 'newer') disk.setAsideAsNewer();
    if (!keepsFiles) disk.content = (head as ModelHead).content;
    if (head !== null) this.onTakeover(head.content);
    disk.attemptedAtMs = client.clock.now();
    disk.marker = {
      name: lock.name,
      phase: 'held',
      clusterId,
      firstToken: head?.firstToken ?? token,
      token,
      number: 0,
      base: head && { token: head.token, number: head.number },
      fingerprint: null,
      isAhead: (keepsFiles && (claim !== undefined || marker?.isAhead)) || undefined,
    };
    const saver = this.#createSaver(lock, disk.marker, head?.content ?? null, onOutage);
    const readPaused = async (): Promise<void> => {
      this.isServicePaused = true;
      await sleep(client.clock, disk.pauseMs);
      this.isServicePaused = false;
    };
    return {
      term: disk.marker,
      keepsFiles,
      resumption: null,
      saver,
      async saveRunning(probe) {
        if (disk.pauseMs > 0) await (probe?.admitPause(readPaused) ?? readPaused());
        await saver.saveStopped();
      },
      isTransient: () => false,
      describeSkipped: () => null,
    };
  }

  #createSaver(
    lock: LockHandle,
    { firstToken, base: last }: Held,
    base: number | null,
    onOutage: () => void,
  ): HeldFolder['saver'] {
    const [client, disk] = [this.#client, this.#disk];
    /** Null while a commit is in doubt. */
    let saved = base;
    let number = last?.token === lock.token ? last.number : 0;
    const mark = async (changes: Partial<Held>): Promise<void> => {
      if (disk.fault === null && disk.marker?.token === lock.token)
        disk.marker = { ...disk.marker, ...changes };
    };
    const save = async (): Promise<void> => {
      const content = disk.content as number;
      await sleep(client.clock, COPY_MS);
      disk.requireAccess('read');
      if (disk.failsSaves) throw new Error('the folder is too large');
      if (content === saved) return;
      saved = null;
      await mark({ number: ++number });
      await commit(client, lock, { number, firstToken, content, blocks: this.#blocks }, onOutage);
      [saved, disk.first] = [content, null];
    };
    return {
      saveStopped() {
        const startedAtMs = client.clock.now();
        return save().finally(() => (disk.attemptedAtMs = startedAtMs));
      },
      markSaved: () => mark({ fingerprint: String(saved), isAhead: undefined }),
      markAhead: () => mark({ isAhead: true }),
      clearAhead: () => mark({ isAhead: undefined }),
      hasChanges: async () => disk.content !== saved,
    };
  }
}
