/**
 * The one-time migration of settings, keys, tokens and certificates to UTF-8. Files that were stored for 0.15.0 or earlier
 * may be UTF-16 with a byte order mark, and some kinds may have invalid bytes, which were read as U+FFFD.
 *
 * Invariants:
 * - A converted file has the text that 0.15.0 read from it, so a rollback needs no step.
 * - The original is durable before it is replaced. Both keep the owner and the mode.
 * - Whatever keeps a secret out of git also keeps its original out: see `keepOriginal`.
 * - A file that 0.15.0 refused stays as it is, because a conversion would hide its damage.
 *
 * ansible/roles/bramble/files/keys.py gives the controller's copies the same bytes.
 */

import { isUtf8 } from 'node:buffer';
import { existsSync, lchownSync, lstatSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import process from 'node:process';
import { parseJson } from '../../core/base/json.ts';
import { type Access, createFile, createFolder, replaceFile } from '../../core/node/durable-files.ts';
import { KEY_FILE_BYTES_MAX } from '../../core/node/keys-file.ts';
import { readUserBytes } from '../../core/node/user-file.ts';
import { parseKeyFile } from '../../core/wire/keys.ts';
import type { InstalledUnit } from './installed-units.ts';

/** The settings that name a file, as a key of a configuration, a flag or a variable. */
const FILE_SETTING =
  /^(--|BRAMBLE_)?(config|(previous.?)?key.?file|(agent_)?token.?file|(optional.?|gateway_)?tokens|tls.?(cert|key))$/i;

const ORIGINALS = 'bramble-originals';

const UTF16_BY_MARK: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' };

type Setting = readonly [name: string, value: unknown];

function fieldsOf(text: string): Setting[] {
  try {
    return text.trimStart().startsWith('{') ? Object.entries(parseJson(text, () => {}) as object) : [];
  } catch {
    return [];
  }
}

/** Whether this is a key file, a certificate or a file of API tokens. */
function mayHaveInvalidBytes(text: string): boolean {
  const isKey = text.length <= KEY_FILE_BYTES_MAX && typeof parseKeyFile(text) !== 'string';
  if (isKey || /^-----BEGIN /m.test(text)) return true;
  return fieldsOf(text).some(([, entry]) => typeof Object(entry).token === 'string');
}

/** @throws Error if 0.15.0 refused these bytes too */
function storedText(bytes: Buffer): string {
  const encoding = UTF16_BY_MARK[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  if (mayHaveInvalidBytes(text)) return text;
  // UTF-32, and UTF-16 without a byte order mark, decode to text with NUL characters.
  if (text.includes('\0') || (!isUtf8(bytes) && text.includes('\ufffd')))
    throw new Error('its encoding is unknown; save it as UTF-8');
  return text;
}

/**
 * Returns the path of the copy. It keeps its name, so that rules such as `*.key` and `tokens.json` match it. It therefore
 * needs a folder of its own, whose .gitignore replaces the rules that name a whole path.
 */
function keepOriginal(path: string, bytes: Buffer, access: Access): string {
  let folder = join(dirname(path), ORIGINALS);
  for (let number = 2; existsSync(join(folder, basename(path))); number++)
    folder = join(dirname(path), `${ORIGINALS}-${number}`);
  // Another user may own the file's folder, and must not choose where root writes.
  if (lstatSync(folder, { throwIfNoEntry: false })?.isSymbolicLink()) throw new Error(`${folder} is a link`);
  // The owner of the file's folder must be able to delete the copy.
  if (createFolder(folder) && process.geteuid?.() === 0) {
    const { uid, gid } = statSync(dirname(path));
    lchownSync(folder, uid, gid);
  }
  replaceFile(join(folder, '.gitignore'), '*\n', { mode: 0o644 });
  const copy = join(folder, basename(path));
  createFile(copy, bytes, access);
  return copy;
}

/** Returns a note for the owner, or null if the file is UTF-8 already. */
export function convertFile(link: string): string | null {
  const path = realpathSync(link);
  const bytes = readUserBytes(path);
  const text = storedText(bytes);
  if (isUtf8(bytes)) return null;
  const { mode, uid, gid } = statSync(path);
  const access = { mode: mode & 0o777, owner: [uid, gid] } as const;
  const copy = keepOriginal(path, bytes, access);
  replaceFile(path, text, access);
  const loss = text.includes('\ufffd')
    ? ' Its invalid bytes are now U+FFFD; correct them in a name or a prefix.'
    : '';
  return `Converted ${path} to UTF-8, and kept the original as ${copy}.${loss}`;
}

/** Omits the arguments of a command that bramble only runs, because that program's files are not ours to change. */
function ownWords(words: readonly string[]): readonly string[] {
  if (!basename(words[0] ?? '').startsWith('bramble')) return [];
  const end = words.indexOf('--');
  return end < 0 ? words : [...words.slice(0, end), ...ownWords(words.slice(end + 1))];
}

function settingsOf(unit: InstalledUnit): Setting[] {
  const words = ownWords(unit.words);
  const flags = words.map((word, at): Setting => {
    const [name = '', ...value] = word.split('=');
    return [name.startsWith('--') ? name : '', value.length > 0 ? value.join('=') : words[at + 1]];
  });
  const variables = unit.variables.filter(({ name }) => name.startsWith('BRAMBLE_'));
  return [...flags, ...variables.map(({ name, value }): Setting => [name, value])];
}

/**
 * Converts the files in a node's `folder`, those that the `units` name, and those that any of these name in turn. Returns
 * a note for each file that it has converted or could not convert.
 */
export function convertNodeFiles(folder: string, units: readonly InstalledUnit[]): string[] {
  const notes: string[] = [];
  const seen = new Set<string>();
  const visit = (path: string, base: string): void => {
    if (seen.has(`${base}\0${path}`)) return;
    seen.add(`${base}\0${path}`);
    try {
      if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return;
      const note = convertFile(path);
      if (note !== null) notes.push(note);
      follow(fieldsOf(new TextDecoder().decode(readUserBytes(path))), base);
    } catch (error) {
      notes.push(`Cannot convert ${path}: ${(error as Error).message}.`);
    }
  };
  const follow = (settings: readonly Setting[], base: string): void => {
    for (const [name, value] of settings) {
      if (!FILE_SETTING.test(name) || typeof value !== 'string') continue;
      visit(resolve(base, value), base);
      if (/tokens$/i.test(name)) visit(resolve(base, `${value.replace(/\.json$/, '')}.limits.json`), base);
    }
  };
  const names = existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: 'utf8' }) : [];
  for (const name of names.sort())
    if (/\.(json|key|token|crt|pem|env)$/.test(name) && !name.includes(ORIGINALS))
      visit(resolve(folder, name), '/');
  for (const unit of units) follow(settingsOf(unit), unit.folder);
  return [...new Set(notes)];
}
