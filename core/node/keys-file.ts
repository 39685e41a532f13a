/**
 * Reads and writes key files. Their format is described in wire/keys.ts. Only the owner may read a key file, and an
 * existing file is never overwritten.
 */

import { closeSync, constants, fstatSync, openSync, readFileSync, statSync } from 'node:fs';
import { decodeText } from '../base/text.ts';
import { formatKeyFile, type Key, type KeyRole, parseKeyFile } from '../wire/keys.ts';
import { createFile } from './durable-files.ts';
import { findMisplacedSecret } from './misplaced-secret.ts';

/** A key file cannot be used. The message says which file, why, and what to do. */
export class KeyFileError extends Error {
  override readonly name = 'KeyFileError';
}

/** A key file has about 200 bytes. A file above this size cannot be one, and is not read. */
export const KEY_FILE_BYTES_MAX = 4_096;

/** Writes a new file of mode 0600. Throws KeyFileError if the file exists or cannot be written. */
export async function writeKeyFile(path: string, key: Key): Promise<void> {
  try {
    createFile(path, formatKeyFile(key), { mode: 0o600 });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const problem = code === 'EEXIST' ? 'it exists; remove it or choose another name' : message;
    throw new KeyFileError(`Cannot write key file ${path}: ${problem}`, { cause: error });
  }
}

export interface LoadedKey {
  readonly key: Key;
  /** Problems that do not keep the key from being used. Show them to the user. */
  readonly warnings: readonly string[];
}

/** Reads a key file. Throws KeyFileError if the file cannot be used or its key has none of the `roles`. */
export async function readKeyFile(path: string, roles: readonly KeyRole[]): Promise<LoadedKey> {
  const problem = findMisplacedSecret(path);
  if (problem !== null) throw new KeyFileError(`Cannot read the key: keyFile ${problem}`);
  const { text, mode } = readText(path, roles.includes('client') ? CLIENT_REMEDY : SERVER_REMEDY);
  const key = parseKeyFile(text);
  if (typeof key === 'string') throw new KeyFileError(`Cannot use key file ${path}: ${key}`);
  if (!roles.includes(key.role)) {
    throw new KeyFileError(
      `Cannot use key file ${path}: it holds a key of role ${key.role}, where ${roles.join(' or ')} is needed`,
    );
  }
  const warning = openToOthers('key file', path, mode);
  return { key, warnings: warning === null ? [] : [warning] };
}

/**
 * Returns a warning for a secret's owner if the file's `mode` lets other users read it, otherwise null. On Windows the
 * mode says nothing about other users.
 */
export function openToOthers(what: string, path: string, mode: number): string | null {
  if ((mode & 0o077) === 0 || process.platform === 'win32') return null;
  if (isSharedByRoot(path, mode)) return null;
  return `${what} ${path} has mode 0${(mode & 0o777).toString(8)}, so others can read it: run chmod 600 ${path}`;
}

/**
 * Whether root owns the file and lets this user read it through its group, as Kubernetes does with a Secret. Mode 0600
 * would lock this process out.
 */
function isSharedByRoot(path: string, mode: number): boolean {
  if ((mode & 0o037) !== 0 || process.geteuid?.() === 0) return false;
  return statSync(path, { throwIfNoEntry: false })?.uid === 0;
}

/** A running cluster does not respond to a newly generated key. */
const CLIENT_REMEDY =
  'copy the cluster’s client key, or derive it from the cluster key with `bramble key derive`';
const SERVER_REMEDY = 'copy the cluster’s key, or for a new cluster create one with `bramble key new`';

/** Synchronous, because loading node:fs/promises and starting the thread pool would delay every command. */
function readText(path: string, remedy: string): { text: string; mode: number } {
  try {
    // Opening a FIFO would otherwise block until it has a writer.
    const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      const status = fstatSync(file);
      const { mode, size } = status;
      if (!status.isFile()) throw new KeyFileError(`Cannot use key file ${path}: it is not a file`);
      if (size > KEY_FILE_BYTES_MAX) {
        throw new KeyFileError(`Cannot use key file ${path}: not a bramble key file, it has ${size} bytes`);
      }
      return { text: decodeText(readFileSync(file)), mode: mode & 0o777 };
    } finally {
      closeSync(file);
    }
  } catch (error) {
    if (error instanceof KeyFileError) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    const what = code === 'ENOENT' ? `there is no such file; ${remedy}` : message;
    throw new KeyFileError(`Cannot read key file ${path}: ${what}`, { cause: error });
  }
}
