// Reads and validates bramble_authorized_keys. A node has no password, so a wrong key locks its owner out.

import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { readText } from '../../host/installation/files.ts';
import { readList, type Variables, type Warn } from './variables.ts';

const NAME = 'bramble_authorized_keys';

/** A line of authorized_keys (sshd(8)): options, if any, then the key type and the key in Base64. */
const PUBLIC_KEY = /(?:^|\s)(?:ssh|ecdsa|sk)-[a-z0-9@.-]+\s+(AAAA[A-Za-z0-9+/=]*)/;

/** A line break, or a comma before a key or a path. Options and comments may contain other commas. */
const SEPARATOR =
  /[\r\n]+|,\s*(?=['"]?(?:(?:ssh|ecdsa|sk)-|[~/]|[^\s,]+\.pub\b))|(?<=\.pub)\s+(?=\S+\.pub\b)/;

export interface KeyFolders {
  /** Replaces a leading `~`. */
  readonly home: string;
  /** The folders in which to search for a relative path, in order. */
  readonly bases: readonly string[];
}

/** Each item of the variable is a public key, or a file of public keys. */
export function readAuthorizedKeys(variables: Variables, folders: KeyFolders, warn: Warn): string[] {
  const items = readList(variables, NAME, SEPARATOR).filter((item) => !item.startsWith('#'));
  refusePrivateKey(items.join('\n'));
  const keys = items.flatMap((item) => (PUBLIC_KEY.test(item) ? [item] : readKeyFile(item, folders)));
  if (keys.length === 0) {
    throw new Error(
      `No key could log in: ${NAME} is empty; it must be a list such as [~/.ssh/id_ed25519.pub]`,
    );
  }
  for (const key of keys.filter((key) => !isComplete(key))) {
    warn(`${NAME} has a truncated or damaged key, which cannot log in: ${key}`);
  }
  return [...new Set(keys)];
}

function refusePrivateKey(content: string): void {
  if (/PRIVATE KEY|PuTTY-User-Key-File/.test(content)) {
    throw new Error(`${NAME} has a private key; it must be the public one (.pub)`);
  }
}

function readKeyFile(item: string, { home, bases }: KeyFolders): string[] {
  const path = bases
    .map((base) =>
      resolve(
        base,
        item.replace(/^~(?=[/\\])/, () => home),
      ),
    )
    .find((candidate) => statSync(candidate, { throwIfNoEntry: false })?.isFile());
  if (path === undefined) {
    throw new Error(`${NAME} has ${item}: neither a public key nor a file that exists; ssh-keygen makes one`);
  }
  const content = readText(path);
  refusePrivateKey(content);
  const lines = content
    .split(/[\r\n]+/)
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
  if (!lines.every((line) => PUBLIC_KEY.test(line))) {
    throw new Error(
      `${NAME} has ${item}, which must contain one OpenSSH public key on each line; ssh-keygen -i converts other formats`,
    );
  }
  return lines;
}

/** A public key consists of at least two length-prefixed fields (RFC 4253, section 6.6). */
function isComplete(key: string): boolean {
  const blob = Buffer.from(PUBLIC_KEY.exec(key)?.[1] ?? '', 'base64');
  let offset = 0;
  let fields = 0;
  for (; offset + 4 <= blob.length; fields += 1) offset += 4 + blob.readUInt32BE(offset);
  return fields >= 2 && offset === blob.length;
}
