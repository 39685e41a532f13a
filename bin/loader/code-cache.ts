/**
 * Keeps the bytecode that V8 compiled for a command, in ~/.cache/bramble. The bytecode depends on the processor and on
 * Node's version, so the build cannot provide it.
 *
 * A file is the CRC-32 of the remainder, and then for each script the lengths of its name and its bytecode, the name and
 * the bytecode. Numbers are 32 bits, little-endian.
 *
 * Invariants:
 * - V8 runs bytecode unchecked. A file is used only if its checksum matches, and if it and its folder belong to this
 *   user and nobody else may write to them.
 * - Nothing is created in another user's folder, as it would be under sudo with that user's HOME.
 * - A cache that cannot be read or written costs time, and is never an error.
 */

import * as fs from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { Script } from 'node:vm';

/** A file has less than 1 MB. The oldest ones are deleted, such as those of an earlier release. */
const FILES_MAX = 32;
/** On Linux, accounts from 1 up to this id run services. Their home is a data directory, and gets no .cache. */
const FIRST_LOGIN_UID = 1_000;

type Bytecodes = Map<string, Buffer>;

const isOwn = ({ uid }: fs.Stats): boolean => uid === process.geteuid?.();
const isPrivate = (stats: fs.Stats): boolean => isOwn(stats) && (stats.mode & 0o022) === 0;
/** node:zlib is loaded only if there is a file. */
const checksum = (bytes: Buffer): number => process.getBuiltinModule('node:zlib').crc32(bytes);

export class CodeCache {
  readonly #path: string;
  readonly #scripts = new Map<string, Script>();
  /** Weak, because a lock's wrapper runs for as long as the user's service does. */
  #stored: WeakRef<Bytecodes> | null = null;
  #isStale = false;

  /** Returns null if the environment names no folder, or disables Node's own compile cache. */
  static open(name: string, environment: NodeJS.ProcessEnv): CodeCache | null {
    const { HOME, XDG_CACHE_HOME, NODE_DISABLE_COMPILE_CACHE } = environment;
    const base = XDG_CACHE_HOME || join(HOME ?? '', '.cache');
    // Windows has no user ids.
    if (NODE_DISABLE_COMPILE_CACHE || !isAbsolute(base) || process.geteuid === undefined) return null;
    return new CodeCache(join(base, 'bramble', name));
  }

  private constructor(path: string) {
    this.#path = path;
  }

  /** Whether a script had to be compiled from its source. */
  get isStale(): boolean {
    return this.#isStale;
  }

  /** The cache's name and `filename` together must identify `source`: V8 compares only its length. */
  compile(filename: string, source: string): Script {
    const cachedData = this.#bytecodes().get(filename);
    const script = new Script(source, cachedData === undefined ? { filename } : { filename, cachedData });
    // V8 rejects bytecode that was compiled under other flags.
    if (script.cachedDataRejected !== false) this.#isStale = true;
    this.#scripts.set(filename, script);
    return script;
  }

  /** Call this after the scripts have run, since V8 compiles a function at its first call. */
  save(): void {
    if (!this.#isStale) return;
    const folder = dirname(this.#path);
    const staging = `${this.#path}.${process.pid}.new`;
    try {
      if (!createFolder(folder)) return;
      // Created first, so that a read-only file system fails before the costly part.
      fs.writeFileSync(staging, '', { mode: 0o600, flag: 'wx' });
      try {
        const bytecodes = new Map(this.#bytecodes());
        for (const [filename, script] of this.#scripts) bytecodes.set(filename, script.createCachedData());
        fs.writeFileSync(staging, encode(bytecodes), { flag: 'r+' });
        deleteOldest(folder, staging);
        fs.renameSync(staging, this.#path);
      } finally {
        fs.rmSync(staging, { force: true });
      }
    } catch {
      // The next run compiles again.
    }
  }

  #bytecodes(): Bytecodes {
    const bytecodes = this.#stored?.deref() ?? read(this.#path);
    this.#stored = new WeakRef(bytecodes);
    return bytecodes;
  }
}

function read(path: string): Bytecodes {
  try {
    if (!isPrivate(fs.lstatSync(dirname(path)))) return new Map();
    const { O_NOFOLLOW, O_NONBLOCK } = fs.constants;
    const descriptor = fs.openSync(path, O_NOFOLLOW | O_NONBLOCK);
    try {
      const stats = fs.fstatSync(descriptor);
      return stats.isFile() && isPrivate(stats) ? decode(fs.readFileSync(descriptor)) : new Map();
    } finally {
      fs.closeSync(descriptor);
    }
  } catch {
    return new Map();
  }
}

function decode(bytes: Buffer): Bytecodes {
  const bytecodes: Bytecodes = new Map();
  if (bytes.readUInt32LE(0) !== checksum(bytes.subarray(4))) return bytecodes;
  for (let at = 4; at < bytes.length;) {
    const nameEnd = at + 8 + bytes.readUInt32LE(at);
    const end = nameEnd + bytes.readUInt32LE(at + 4);
    bytecodes.set(bytes.toString('latin1', at + 8, nameEnd), bytes.subarray(nameEnd, end));
    at = end;
  }
  return bytecodes;
}

function encode(bytecodes: Bytecodes): Buffer {
  const parts = [...bytecodes].flatMap(([name, bytecode]) => {
    const lengths = Buffer.alloc(8);
    lengths.writeUInt32LE(name.length, 0);
    lengths.writeUInt32LE(bytecode.length, 4);
    return [lengths, Buffer.from(name, 'latin1'), bytecode];
  });
  const bytes = Buffer.concat([Buffer.alloc(4), ...parts]);
  bytes.writeUInt32LE(checksum(bytes.subarray(4)), 0);
  return bytes;
}

/** Returns whether the folder may be used. */
function createFolder(folder: string): boolean {
  const uid = process.geteuid?.() ?? 0;
  const isService = process.platform === 'linux' && uid > 0 && uid < FIRST_LOGIN_UID;
  for (const path of isService ? [folder] : [dirname(folder), folder]) {
    if (fs.existsSync(path)) continue;
    if (!isOwn(fs.statSync(dirname(path)))) return false;
    fs.mkdirSync(path, { mode: 0o700, recursive: true });
  }
  return isPrivate(fs.lstatSync(folder));
}

/** Keeps `newest` whatever its time, because a Pi's clock may have been set back. */
function deleteOldest(folder: string, newest: string): void {
  const files = fs
    .readdirSync(folder)
    .filter((name) => /^[0-9a-f]+-v\d/.test(name))
    .map((name) => join(folder, name))
    .filter((path) => path !== newest)
    .map((path) => ({ path, writtenAt: fs.lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .sort((left, right) => right.writtenAt - left.writtenAt);
  for (const { path } of files.slice(FILES_MAX - 1)) fs.rmSync(path, { force: true });
}
