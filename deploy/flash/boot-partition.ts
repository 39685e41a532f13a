// Access to the files of a boot partition: either mounted as a folder, or as a FAT image that mtools edits in place.

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commitDraft } from '../../core/node/durable-files.ts';
import type { Files } from './seed.ts';

export interface BootPartition {
  /** Identifies the partition in messages. */
  readonly label: string;
  /** The names in the root folder, in lower case. */
  list(): string[];
  read(name: string): string;
  write(files: Files): void;
}

/** Needs no external program, so it works on Linux, macOS and Windows. */
export class MountedPartition implements BootPartition {
  readonly label: string;

  constructor(folder: string) {
    if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true) {
      throw new Error(
        `${folder} is not a folder: insert the SD card again and name its volume bootfs, such as /Volumes/bootfs or E:\\`,
      );
    }
    if (/^\/boot(\/|$)/.test(realpathSync(folder))) {
      throw new Error(`${folder} is this machine's own boot partition`);
    }
    this.label = folder;
  }

  list(): string[] {
    return readdirSync(this.label).map((name) => name.toLowerCase());
  }

  read(name: string): string {
    return readFileSync(join(this.label, name), 'utf8');
  }

  /** Stages all files before it replaces any, so that a full or read-only partition stays unchanged. */
  write(files: Files): void {
    const staged = (name: string): string => join(this.label, `${name}.bramble-new`);
    try {
      for (const [name, content] of Object.entries(files))
        writeFileSync(staged(name), content, { flush: true });
      for (const name of Object.keys(files)) commitDraft(staged(name), join(this.label, name));
    } catch (error) {
      for (const name of this.list().filter((name) => name.endsWith('.bramble-new'))) {
        rmSync(join(this.label, name), { force: true });
      }
      throw new Error(
        `${this.label} is not writable (${(error as NodeJS.ErrnoException).code}): check its free space, your permissions and the SD card's lock switch`,
      );
    }
  }
}

export class FatImage implements BootPartition {
  readonly label = "the image's boot partition";
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  list(): string[] {
    const paths = this.#run('mdir', ['-a', '-b', '::']).split('\n');
    return paths.map((path) => path.replace('::/', '').toLowerCase());
  }

  read(name: string): string {
    return this.#run('mtype', [`::${name}`]);
  }

  write(files: Files): void {
    for (const [name, content] of Object.entries(files))
      this.#run('mcopy', ['-o', '-', `::${name}`], content);
  }

  #run(program: string, args: readonly string[], input = ''): string {
    const { error, status, stdout, stderr } = spawnSync(program, ['-i', this.#path, ...args], {
      input,
      encoding: 'utf8',
      // The disk geometry in a boot sector is irrelevant to an image.
      env: { ...process.env, MTOOLS_SKIP_CHECK: '1' },
    });
    if ((error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT') {
      throw new Error(`${program} is missing: install the package mtools, or use --boot-partition`);
    }
    if (status !== 0) throw new Error(`${this.label} is damaged or full: ${stderr.trim()}`);
    return stdout;
  }
}
