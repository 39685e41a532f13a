/** One process's view of a simulated disk. Calls made after the process has died have no effect and never return. */

import type {
  FileStatus,
  FileSystem,
  KernelLock,
  OpenFile,
  OpenMode,
} from '../../core/storage/fs/file-system.ts';
import { type Disk, fileSystemError, type Inode, parentOf, type Write } from './disk.ts';
import type { Life } from './events.ts';

export function mount(disk: Disk, life: Life): FileSystem {
  return new MountedDisk(disk, life);
}

/** A call that changes the disk. */
export interface Call {
  readonly operation: 'open' | 'write' | 'sync' | 'truncate' | 'link' | 'rename' | 'remove' | 'syncDirectory';
  readonly path: string;
  readonly bytes: number;
}

const NEVER = new Promise<never>(() => {});

export class MountedDisk implements FileSystem {
  readonly processId = 1;
  protected readonly disk: Disk;
  readonly #life: Life;
  readonly #boot: string;

  constructor(disk: Disk, life: Life, boot = disk.boot()) {
    this.disk = disk;
    this.#life = life;
    this.#boot = boot;
  }

  protected async runIfAlive<T>(work: () => T): Promise<T> {
    return this.#life.dead ? NEVER : work();
  }

  /** Runs a call that changes a directory. The storage tests override this to fail or crash at any such call. */
  protected change<T>(_operation: Call['operation'], _path: string, work: () => T): Promise<T> {
    return this.runIfAlive(work);
  }

  #sync(work: () => void): Promise<void> {
    if (this.#life.dead) return NEVER;
    return new Promise((resolve) => {
      // The fsync completes even if the process dies, but only a live process is notified.
      this.disk.whenSynced(() => {
        work();
        this.disk.notify(this.#life, resolve);
      });
    });
  }

  open(path: string, mode: OpenMode): Promise<OpenFile> {
    const open = (): OpenFile => {
      const disk = this.disk;
      const existing = disk.find(path);
      if (mode === 'create' && existing !== null) throw fileSystemError('EEXIST', 'open', path);
      if (mode === 'create' || (mode === 'replace' && existing === null))
        return this.file(path, disk.add(path, 'file'));
      const node = disk.node(path, 'open');
      if (mode === 'replace') disk.truncate(node, 0);
      return this.file(path, node);
    };
    return mode === 'create' || mode === 'replace' ? this.change('open', path, open) : this.runIfAlive(open);
  }

  protected file(path: string, node: Inode): OpenFile {
    const disk = this.disk;
    const file: OpenFile = {
      read: (target, position) =>
        this.runIfAlive(() => {
          const part = node.bytes.subarray(position, position + target.length);
          node.access('read', path, position, part.length);
          target.set(part);
          return part.length;
        }),
      write: (bytes, position) =>
        this.runIfAlive(() => {
          node.access('write', path, position, bytes.length);
          if (!disk.write(node, bytes, position)) throw fileSystemError('ENOSPC', 'write', path);
        }),
      writeDurably: (bytes, position) => file.write(bytes, position).then(() => file.sync()),
      sync: () => {
        const upTo = node.synced + node.writes.length;
        return this.#sync(() => {
          const count = Math.min(upTo - node.synced, node.writes.length);
          if (count <= 0) return;
          const last = node.writes[count - 1] as Write;
          node.lastWriteAt = last.cuts ? 0 : last.position;
          node.writes.splice(0, count);
          node.synced += count;
        });
      },
      truncate: (size) => this.runIfAlive(() => disk.truncate(node, size)),
      close: () => this.runIfAlive(() => {}),
    };
    return file;
  }

  list(path: string): Promise<string[]> {
    return this.runIfAlive(() => this.disk.list(path));
  }

  status(path: string): Promise<FileStatus | null> {
    return this.runIfAlive(() => {
      const node = this.disk.find(path);
      return node === null ? null : { size: node.size, identity: String(node.number), type: node.type };
    });
  }

  makeDirectory(path: string): Promise<void> {
    return this.runIfAlive(() => {
      if (this.disk.find(path)?.type === 'file') throw fileSystemError('EEXIST', 'mkdir', path);
      const missing: string[] = [];
      for (let at = path; this.disk.find(at) === null; at = parentOf(at)) missing.push(at);
      for (const at of missing.reverse()) this.disk.add(at, 'directory');
      if (missing.length > 0) this.disk.syncNames();
    });
  }

  syncDirectory(path: string): Promise<void> {
    if (this.disk.find(path) === null) return this.runIfAlive(() => void this.disk.node(path, 'sync'));
    const upTo = this.disk.namings;
    return this.#sync(() => this.disk.syncNames(upTo));
  }

  link(from: string, to: string): Promise<void> {
    return this.change('link', to, () => {
      if (this.disk.find(to) !== null) throw fileSystemError('EEXIST', 'link', to);
      this.disk.node(parentOf(to), 'link');
      this.disk.name(to, this.disk.node(from, 'link'));
    });
  }

  symbolicLink(target: string, path: string): Promise<void> {
    return this.change('link', path, () => {
      if (this.disk.find(path) !== null) throw fileSystemError('EEXIST', 'symlink', path);
      this.disk.add(path, 'other', target);
    });
  }

  readLink(path: string): Promise<string> {
    return this.runIfAlive(() => {
      const node = this.disk.node(path, 'readlink');
      if (node.type !== 'other') throw fileSystemError('EINVAL', 'readlink', path);
      return node.target;
    });
  }

  rename(from: string, to: string): Promise<void> {
    return this.change('rename', to, () => {
      const node = this.disk.node(from, 'rename');
      this.disk.node(parentOf(to), 'rename');
      // POSIX: a rename does nothing if both names are links to the same file.
      if (this.disk.find(to) === node) return;
      this.disk.name(to, node);
      this.disk.name(from, null);
      if (node.type === 'directory') this.disk.moveWithin(from, to);
    });
  }

  remove(path: string): Promise<void> {
    return this.change('remove', path, () => {
      this.disk.node(path, 'remove');
      this.disk.name(path, null);
    });
  }

  space(): Promise<{ readonly freeBytes: number; readonly totalBytes: number }> {
    return this.runIfAlive(() => {
      const totalBytes = Math.min(this.disk.capacityBytes, 2 ** 40);
      return { freeBytes: Math.max(0, totalBytes - this.disk.usedBytes), totalBytes };
    });
  }

  /** Always succeeds, because a simulated disk has one process at a time. */
  lock(_path: string): Promise<KernelLock> {
    return this.runIfAlive(() => ({ type: 'held', release: () => this.runIfAlive(() => {}) }));
  }

  processStart(processId: number): Promise<string | null> {
    return this.runIfAlive(() => (processId === this.processId ? this.#boot : null));
  }
}
