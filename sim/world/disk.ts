/**
 * A simulated disk that models power loss. It outlives the processes that use it.
 *
 * A write stays in the page cache until an fsync of its file returns. A created, renamed or removed directory entry is
 * durable only after an fsync of its directory returns.
 *
 * A power cut preserves all synced data, unless the simulator flips a bit. Of the unsynced data it may preserve:
 * - directory entries: any prefix of the changes, because the journal keeps them in order;
 * - file contents: any subset of the writes since the last fsync, torn at any byte.
 */

import type { Prng } from '../../core/base/prng.ts';
import type { FileStatus } from '../../core/storage/fs/file-system.ts';
import type { Events, Life } from './events.ts';

export interface Write {
  readonly position: number;
  readonly bytes: Uint8Array;
  /** The overwritten bytes and the previous file size, for undoing the write. */
  readonly before: Uint8Array;
  readonly sizeBefore: number;
  /** True if this is a truncation to `position`. */
  readonly cuts: boolean;
}

const BLOCK_BYTES = 4_096;

export class Inode {
  readonly number: number;
  readonly type: FileStatus['type'];
  readonly target: string;
  data = new Uint8Array(0);
  size = 0;
  /** The writes that are not durable yet, in order. */
  writes: Write[] = [];
  /** The number of writes that have become durable. */
  synced = 0;
  links = 0;
  /** The offset of the last synced write. A bit flip after this offset looks like a torn write. */
  lastWriteAt = 0;
  /** The offsets of the blocks that the disk cannot read. */
  readonly #badBlocks = new Set<number>();

  constructor(number: number, type: FileStatus['type'], target = '') {
    this.number = number;
    this.type = type;
    this.target = target;
  }

  get bytes(): Uint8Array {
    return this.data.subarray(0, this.size);
  }

  /** Makes the block at this offset unreadable. */
  spoil(offset: number): void {
    const start = offset - (offset % BLOCK_BYTES);
    this.#badBlocks.add(start);
  }

  /** Throws if the access touches a bad block. As on Linux, only a write of the whole block succeeds, and heals it. */
  access(operation: 'read' | 'write', path: string, from: number, size: number): void {
    for (const start of this.#badBlocks) {
      if (size === 0 || start >= from + size || start + BLOCK_BYTES <= from) continue;
      if (operation === 'read' || start < from || start + BLOCK_BYTES > from + size)
        throw fileSystemError('EIO', operation, path);
      this.#badBlocks.delete(start);
    }
  }

  put(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    if (end > this.data.length) {
      const grown = new Uint8Array(Math.max(256, end, 2 * this.data.length));
      grown.set(this.bytes);
      this.data = grown;
    }
    this.data.set(bytes, position);
    this.size = Math.max(this.size, end);
  }

  resize(size: number): void {
    if (size > this.size) this.put(new Uint8Array(size - this.size), this.size);
    this.data.fill(0, size, this.size);
    for (const start of this.#badBlocks) if (start >= size) this.#badBlocks.delete(start);
    this.size = size;
  }
}

/** An unsynced change to a directory entry. A null `node` means that the entry was removed. */
interface DirectoryChange {
  readonly path: string;
  readonly node: Inode | null;
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')));
}

export function fileSystemError(code: string, operation: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${operation} ${path}`), { code, syscall: operation });
}

/** How much unsynced data survives a power cut: none, some or all. */
export type PowerCutSurvival = 'synced' | 'torn' | 'all';

export class Disk {
  capacityBytes = Number.POSITIVE_INFINITY;
  /** The range of fsync latency, in milliseconds. */
  syncMs: readonly [number, number] = [0.2, 2];
  /** The latency of one fsync in seven, as on an SD card during garbage collection; 0 disables these spikes. */
  hiccupMs = 0;
  /** No sync returns before this simulated time. */
  stalledUntil = 0;
  syncs = 0;
  /** Set after a bit flip, which entitles the server to report the disk as corrupt. */
  isDamaged = false;
  /** Set after any injected damage, also to records, which entitles the server to repair files. */
  wasHit = false;
  /** Called when a sync begins. */
  onSync: () => void = () => {};
  usedBytes = 0;
  readonly #events: Events;
  readonly #prng: Prng;
  #names = new Map<string, Inode>();
  #unsyncedNames: DirectoryChange[] = [];
  #durableNames = new Map<string, Inode>();
  #namesSynced = 0;
  #inodeCount = 0;
  #bootCount = 0;
  #powerCutCount = 0;

  constructor(events: Events, prng: Prng) {
    this.#events = events;
    this.#prng = prng;
    this.wipe();
  }

  /** Replaces the disk with a new, empty one. */
  wipe(): void {
    this.#names = new Map([['/', this.newInode('directory')]]);
    this.#durableNames = new Map(this.#names);
    this.#unsyncedNames = [];
    this.usedBytes = 0;
    this.isDamaged = this.wasHit = false;
    this.#powerCutCount += 1;
  }

  newInode(type: FileStatus['type'], target = ''): Inode {
    this.#inodeCount += 1;
    return new Inode(this.#inodeCount, type, target);
  }

  /** Simulates a power cut. The caller must kill the process that uses the disk. */
  powerCut(survival: PowerCutSurvival): void {
    this.#powerCutCount += 1;
    const prng = this.#prng;
    const unsynced = this.#unsyncedNames;
    const survivorCount =
      survival === 'all' ? unsynced.length : survival === 'synced' ? 0 : prng.between(0, unsynced.length + 1);
    for (const change of unsynced.slice(0, survivorCount)) applyDirectoryChange(this.#durableNames, change);
    this.#namesSynced += unsynced.length;
    this.#unsyncedNames = [];
    const nodes = new Set([...this.#names.values(), ...this.#durableNames.values()]);
    for (const node of nodes) applyPowerCut(node, survival, prng);
    this.#names = new Map(this.#durableNames);
    this.#recountUsage();
  }

  #recountUsage(): void {
    this.usedBytes = 0;
    for (const node of this.#names.values()) node.links = 0;
    for (const node of this.#names.values()) {
      if (node.links === 0) this.usedBytes += node.size;
      node.links += 1;
    }
  }

  /**
   * Flips one bit of a WAL segment in `directory`. The bit precedes the last write, so that recovery cannot mistake it
   * for a torn write. Returns false if no segment qualifies.
   */
  flipBit(directory: string): boolean {
    const segments = [...this.#names].filter(
      ([path, node]) => parentOf(path) === directory && node.lastWriteAt > 0,
    );
    if (segments.length === 0) return false;
    const [, node] = this.#prng.pick(segments);
    const at = this.#prng.between(0, node.lastWriteAt);
    node.data[at] = (node.data[at] as number) ^ (1 << this.#prng.between(0, 8));
    this.isDamaged = this.wasHit = true;
    return true;
  }

  /** Returns a file's contents, including unsynced writes, or null if it does not exist. */
  read(path: string): Uint8Array | null {
    return this.#names.get(path)?.bytes ?? null;
  }

  /** Called when a process mounts the disk. Returns an id that distinguishes this process from earlier ones. */
  boot(): string {
    this.#bootCount += 1;
    return `boot ${this.#bootCount}`;
  }

  // --- file system operations, for the mounted disk -----------------------------------------------------

  node(path: string, operation: string): Inode {
    const node = this.#names.get(path);
    if (node === undefined) throw fileSystemError('ENOENT', operation, path);
    return node;
  }

  get names(): ReadonlyMap<string, Inode> {
    return this.#names;
  }

  find(path: string): Inode | null {
    return this.#names.get(path) ?? null;
  }

  name(path: string, node: Inode | null): void {
    const before = this.#names.get(path);
    if (before !== undefined && before !== node) {
      before.links -= 1;
      if (before.links === 0) this.usedBytes -= before.size;
    }
    if (node !== null && before !== node) {
      if (node.links === 0) this.usedBytes += node.size;
      node.links += 1;
    }
    const change = { path, node };
    applyDirectoryChange(this.#names, change);
    this.#unsyncedNames.push(change);
  }

  /** Updates the paths of a directory's descendants after the directory was renamed. */
  moveWithin(from: string, to: string): void {
    for (const [path, node] of [...this.#names]) {
      if (!path.startsWith(`${from}/`)) continue;
      this.name(`${to}${path.slice(from.length)}`, node);
      this.name(path, null);
    }
  }

  add(path: string, type: FileStatus['type'], target = ''): Inode {
    if (this.#names.get(parentOf(path))?.type !== 'directory') throw fileSystemError('ENOENT', 'make', path);
    const node = this.newInode(type, target);
    this.name(path, node);
    return node;
  }

  list(path: string): string[] {
    this.node(path, 'list');
    const start = path === '/' ? 1 : path.length + 1;
    const names: string[] = [];
    for (const name of this.#names.keys()) {
      if (name !== '/' && parentOf(name) === path) names.push(name.slice(start));
    }
    return names.sort();
  }

  /** Makes directory changes durable in order, as a journal does. */
  syncNames(upTo = this.namings): void {
    const synced = this.#unsyncedNames.splice(0, Math.max(0, upTo - this.#namesSynced));
    for (const change of synced) applyDirectoryChange(this.#durableNames, change);
    this.#namesSynced += synced.length;
  }

  /** The total number of directory changes so far. */
  get namings(): number {
    return this.#namesSynced + this.#unsyncedNames.length;
  }

  /** Starts an fsync and calls `work` when it completes. A power cut cancels it. */
  whenSynced(work: () => void): void {
    const cuts = this.#powerCutCount;
    this.onSync();
    this.syncs += 1;
    const done = (): void => {
      if (cuts !== this.#powerCutCount) return;
      // A stall may have started or been extended while the fsync was in flight.
      const stallMs = this.stalledUntil - this.#events.now;
      if (stallMs > 0) this.#events.after(stallMs, null, done);
      else work();
    };
    const [low, high] = this.syncMs;
    const isHiccup = this.hiccupMs > 0 && this.#prng.chance(1 / 7);
    const usualMs = low + this.#prng.fraction() * (high - low);
    this.#events.after(isHiccup ? this.hiccupMs : usualMs, null, done);
  }

  write(node: Inode, bytes: Uint8Array, position: number): boolean {
    const growth = Math.max(0, position + bytes.length - node.size);
    const freeBytes = Math.max(0, this.capacityBytes - this.usedBytes);
    const fits = growth <= freeBytes;
    const accepted = fits ? bytes.slice() : bytes.slice(0, Math.max(0, bytes.length - growth + freeBytes));
    const before = node.data.slice(position, Math.min(node.size, position + accepted.length));
    node.writes.push({ position, bytes: accepted, before, sizeBefore: node.size, cuts: false });
    const sizeBefore = node.size;
    if (accepted.length > 0) node.put(accepted, position);
    if (node.links > 0) this.usedBytes += node.size - sizeBefore;
    return fits;
  }

  truncate(node: Inode, size: number): void {
    const sizeBefore = node.size;
    const before = node.data.slice(size, sizeBefore);
    node.writes.push({ position: size, bytes: new Uint8Array(0), before, sizeBefore, cuts: true });
    node.resize(size);
    if (node.links > 0) this.usedBytes += node.size - sizeBefore;
  }

  /** Notifies a process that its operation has completed. */
  notify(life: Life, done: () => void): void {
    this.#events.soon(life, done);
  }
}

function applyDirectoryChange(names: Map<string, Inode>, { path, node }: DirectoryChange): void {
  if (node === null) names.delete(path);
  else names.set(path, node);
}

/** Discards or tears a file's unsynced writes. */
function applyPowerCut(node: Inode, survival: PowerCutSurvival, prng: Prng): void {
  const { writes } = node;
  node.writes = [];
  node.synced = 0;
  if (writes.length === 0 || survival === 'all') return;
  for (const write of writes.toReversed()) {
    node.resize(write.sizeBefore);
    node.data.set(write.before, write.position);
  }
  if (survival === 'synced') return;
  for (const write of writes) {
    if (write.cuts) {
      if (prng.chance(0.5)) node.resize(write.position);
      continue;
    }
    // Pages reach the disk in any order, and the file's new length may reach it before or after them. Missing bytes
    // read as zeros.
    if (prng.chance(0.5)) node.resize(Math.max(node.size, write.position + write.bytes.length));
    const low = prng.chance(0.7) ? 0 : prng.between(0, write.bytes.length + 1);
    const high = prng.chance(0.3) ? write.bytes.length : prng.between(low, write.bytes.length + 1);
    if (high > low) node.put(write.bytes.subarray(low, high), write.position + low);
  }
}
