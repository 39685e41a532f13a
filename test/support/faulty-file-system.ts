// The simulator's file system for tests that enumerate faults instead of drawing them. It can fill up, fail, stall, and
// crash at any call that changes something. Its syncs take no time, and it is stricter than a journal: a sync makes
// only the names of its own directory durable.

import { Prng } from '#core/base/prng.ts';
import type { KernelLock, OpenFile } from '#core/storage/fs/file-system.ts';
import { Disk, fileSystemError as fileError, type Inode, parentOf } from '#sim/world/disk.ts';
import { Events, Life } from '#sim/world/events.ts';
import { type Call, MountedDisk } from '#sim/world/mounted.ts';

export { type Call, fileError };

const BLOCK_BYTES = 4_096;
const allocatedBytes = ({ size }: Inode): number => Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;

/**
 * What a power cut leaves of what was not synced: nothing, or all of it. Real disks do either, and anything between.
 */
export interface CrashState {
  readonly names: 'synced' | 'all';
  readonly data: 'synced' | 'all' | 'torn';
}

export const CRASH_STATES: readonly CrashState[] = [
  { names: 'all', data: 'all' },
  { names: 'all', data: 'synced' },
  { names: 'all', data: 'torn' },
  { names: 'synced', data: 'synced' },
  { names: 'synced', data: 'all' },
];

/** An inode with its paths. Its content is a link's target, or a file's bytes in base64. */
export type StoredInode = readonly [type: Inode['type'], content: string, ...paths: string[]];

export class FaultyFileSystem extends MountedDisk {
  /** Bytes that fit, in whole blocks. */
  capacityBytes = Infinity;
  /** How many calls have changed something so far. */
  calls = 0;
  /** The number of the call that crashes. That call is half done or not done, and no call returns from then on. */
  crashAt = Infinity;
  /** Called before everything that changes something; throws or waits to make it fail or stall. */
  intercept: (call: Call) => void | Promise<void> = () => {};
  openFiles = 0;
  openFilesMax = 0;
  readonly #crash = Promise.withResolvers<void>();
  readonly crashed = this.#crash.promise;
  readonly #life: Life;
  readonly #bootCount: number;
  readonly #locked = new Set<string>();
  #durableNames = new Map<string, Inode>();
  readonly #durableBytes = new WeakMap<Inode, Uint8Array>();

  constructor(bootCount = 1, life = new Life('storage test')) {
    super(new Disk(new Events(null), new Prng(1)), life, `boot ${bootCount}`);
    this.#life = life;
    this.#bootCount = bootCount;
  }

  /** The disk as the next boot finds it. */
  powerCut(remains: CrashState): FaultyFileSystem {
    const after = new FaultyFileSystem(this.#bootCount + 1);
    // Directories are durable when they are made.
    const directories = [...this.disk.names].filter(([, { type }]) => type === 'directory');
    const names = new Map([
      ...directories,
      ...(remains.names === 'all' ? this.disk.names : this.#durableNames),
    ]);
    const copies = new Map<Inode, Inode>();
    for (const [path, node] of names) {
      const copy = copies.get(node) ?? after.disk.newInode(node.type, node.target);
      after.#store(copy, contentsAfterCrash(node.bytes, this.#durableBytes.get(node), remains.data));
      copies.set(node, copy);
      after.disk.name(path, copy);
    }
    after.#durableNames = new Map(after.disk.names);
    return after;
  }

  static from(inodes: readonly StoredInode[]): FaultyFileSystem {
    const files = new FaultyFileSystem();
    for (const [type, content, ...paths] of inodes) {
      const inode = files.disk.newInode(type, type === 'file' ? '' : content);
      if (type === 'file') files.#store(inode, Buffer.from(content, 'base64'));
      for (const path of paths) files.disk.name(path, inode);
    }
    return files.reboot();
  }

  inodes(): StoredInode[] {
    return [...Map.groupBy(this.disk.names, ([, inode]) => inode)].map(([{ type, bytes, target }, named]) => [
      type,
      type === 'file' ? Buffer.from(bytes).toString('base64') : target,
      ...named.map(([path]) => path),
    ]);
  }

  /** The same disk as a new process sees it after the previous one has exited. */
  reboot(): FaultyFileSystem {
    return this.powerCut({ names: 'all', data: 'all' });
  }

  /** A copy of everything, to be damaged and compared. */
  contents(): Map<string, Buffer> {
    const files = [...this.disk.names].filter(([, { type }]) => type === 'file');
    return new Map(files.map(([path, { bytes }]) => [path, Buffer.from(bytes)]));
  }

  /** The sorted paths of the files that have `part` in their path. */
  paths(part: string): string[] {
    return [...this.contents().keys()].filter((path) => path.includes(part)).sort();
  }

  put(path: string, bytes: Uint8Array): void {
    const node = this.disk.find(path) ?? this.disk.newInode('file');
    this.#store(node, bytes);
    this.disk.name(path, node);
    this.#durableNames.set(path, node);
  }

  #store(node: Inode, bytes: Uint8Array): void {
    node.data = new Uint8Array(bytes);
    node.size = bytes.length;
    this.#durableBytes.set(node, node.data.slice());
  }

  /** Returns a copy. */
  get(path: string): Buffer {
    return Buffer.from(this.disk.node(path, 'get').bytes);
  }

  /** Makes the block at this offset unreadable until it is written as a whole. */
  spoil(path: string, offset: number): void {
    this.disk.node(path, 'spoil').spoil(offset);
  }

  drop(path: string): void {
    this.disk.name(path, null);
    this.#durableNames.delete(path);
  }

  /** Runs `work`, unless this is the call at which everything stops. Then it runs only `half`. */
  protected override async change<T>(
    operation: Call['operation'],
    path: string,
    work: () => T,
    { bytes, half } = { bytes: 0, half: () => {} },
  ): Promise<T> {
    await this.runIfAlive(() => {});
    await this.intercept({ operation, path, bytes });
    if (!this.#life.dead && ++this.calls >= this.crashAt) {
      half();
      this.#life.dead = true;
      this.#crash.resolve();
    }
    return this.runIfAlive(work);
  }

  #usedBytes(): number {
    return [...new Set(this.disk.names.values())].reduce((sum, node) => sum + allocatedBytes(node), 0);
  }

  protected override file(path: string, node: Inode): OpenFile {
    this.openFiles += 1;
    this.openFilesMax = Math.max(this.openFilesMax, this.openFiles);
    const write = (bytes: Uint8Array, position: number): void => {
      node.access('write', path, position, bytes.length);
      const room = Math.max(0, this.capacityBytes - this.#usedBytes() + allocatedBytes(node) - position);
      if (room > 0 && bytes.length > 0) node.put(bytes.subarray(0, room), position);
      if (room < bytes.length) throw fileError('ENOSPC', 'write', path);
    };
    return Object.assign<OpenFile, Partial<OpenFile>>(super.file(path, node), {
      write: (bytes, position) => {
        const copy = Buffer.from(bytes);
        const half = () => write(copy.subarray(0, copy.length >> 1), position);
        return this.change('write', path, () => write(copy, position), { bytes: copy.length, half });
      },
      sync: () => this.change('sync', path, () => void this.#durableBytes.set(node, node.bytes.slice())),
      truncate: (size) => this.change('truncate', path, () => node.resize(size)),
      close: () => this.runIfAlive(() => void this.openFiles--),
    });
  }

  override syncDirectory(path: string): Promise<void> {
    return this.change('syncDirectory', path, () => {
      this.disk.node(path, 'sync');
      for (const name of this.#durableNames.keys()) {
        if (parentOf(name) === path) this.#durableNames.delete(name);
      }
      for (const [name, node] of this.disk.names)
        if (parentOf(name) === path) this.#durableNames.set(name, node);
    });
  }

  override space(): Promise<{ freeBytes: number; totalBytes: number }> {
    const totalBytes = Math.min(this.capacityBytes, 2 ** 40);
    return this.runIfAlive(() => ({ freeBytes: Math.max(0, totalBytes - this.#usedBytes()), totalBytes }));
  }

  /** A lock belongs to one process and ends with it, since `reboot` makes a new file system. */
  override async lock(path: string): Promise<KernelLock> {
    await this.runIfAlive(() => {});
    if (this.#locked.has(path)) return { type: 'taken' };
    this.#locked.add(path);
    return { type: 'held', release: async () => void this.#locked.delete(path) };
  }
}

/** What a power cut leaves of a file. If it is torn, every second unsynced block survives and the others are zero. */
function contentsAfterCrash(
  written: Uint8Array,
  durable: Uint8Array | undefined,
  data: CrashState['data'],
): Uint8Array {
  if (data === 'all') return written;
  if (data === 'synced') return durable ?? new Uint8Array();
  const torn = written.slice();
  for (let at = 0; at < torn.length; at += 128) {
    const end = Math.min(at + 64, torn.length);
    torn.fill(0, at, end).set(durable?.subarray(at, end) ?? [], at);
  }
  return torn;
}
