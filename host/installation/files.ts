/** Reads and writes configuration files. After a power cut, a file has its old or its new content. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import process from 'node:process';
import { nodeCrypto } from '../../core/node/crypto.ts';
import { type Access, createFolder, replaceFile } from '../../core/node/durable-files.ts';
import { readUserJson, readUserText } from '../../core/node/user-file.ts';
import { deriveKey, formatKeyFile, type KeyRole, parseKeyFile } from '../../core/wire/keys.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';

export function readText(path: string): string {
  try {
    return readUserText(path);
  } catch (error) {
    throw badConfiguration(`Cannot read ${path}: ${(error as Error).message}`);
  }
}

/** The warnings that were shown for each file. A command reads some files several times. */
const warnings = new Map<string, Set<string>>();

function warnOnce(path: string, warning: string): void {
  const shown = warnings.get(path) ?? new Set();
  if (!shown.has(warning)) process.stderr.write(`${warning}\n`);
  warnings.set(path, shown.add(warning));
}

/** Null if the file does not exist. */
export function readJson<T extends object>(path: string, warn = warnOnce): Partial<T> | null {
  if (!fs.existsSync(path)) return null;
  try {
    return { ...(readUserJson(path, (warning) => warn(path, warning)) as object) };
  } catch (error) {
    throw badConfiguration(`Cannot read ${path}: ${(error as Error).message}`);
  }
}

export function writeFile(path: string, text: string, access: Access = { mode: 0o644 }): void {
  try {
    createFolder(dirname(path));
    replaceFile(path, text, access);
  } catch (error) {
    throw new CommandError(`Cannot write ${path}: ${(error as Error).message}`, EXIT.no);
  }
}

/** The format of Ansible's `to_nice_json`, so that the playbooks find nothing to change. */
export function formatJson(value: object): string {
  return `${JSON.stringify(value, Object.keys(value).sort(), 4)}\n`;
}

/** Sets `fields` and keeps all others; `undefined` removes a field. Returns true if that changed the file. */
export function updateJson(path: string, fields: object): boolean {
  const previous = readJson(path) ?? {};
  const text = formatJson({ ...previous, ...fields });
  if (text === formatJson(previous)) return false;
  if (warnings.has(path)) {
    writeFile(`${path}.old`, readText(path), { mode: 0o600 });
    warnOnce(path, `${path} is rewritten without its repeated fields; ${path}.old has them`);
    warnings.delete(path);
  }
  writeFile(path, text);
  return true;
}

/** The key file of `role`, from the text of a key file with that role or the cluster key. Otherwise null. */
export function deriveKeyFile(text: string, role: KeyRole): string | null {
  const key = parseKeyFile(text);
  const derived = typeof key === 'string' ? key : deriveKey({ crypto: nodeCrypto, key, role });
  return typeof derived === 'string' ? null : formatKeyFile(derived);
}

/** Whether the file at `path` exists, and does not have the key of `role` that derives from `key`. */
export function hasOtherKey(path: string, key: string, role: KeyRole): boolean {
  return fs.existsSync(path) && deriveKeyFile(readText(path), role) !== deriveKeyFile(key, role);
}
