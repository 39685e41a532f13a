/**
 * The agent token: a shared secret in a file that authorizes mutating requests. Clients prove that they know it without
 * sending it (http/proof.ts).
 */

import { createHmac } from 'node:crypto';
import { statSync } from 'node:fs';
import { openToOthers } from '../core/node/keys-file.ts';
import { readUserText } from '../core/node/user-file.ts';
import { retiringPathOf } from '../host/installation/paths.ts';
import { badConfiguration } from '../host/process/exit.ts';
import type { Hmac } from './http/proof.ts';

export const hmac: Hmac = (key, text) => createHmac('sha256', key).update(text).digest('hex');

/** A shorter token could be guessed by brute force within the rate limit. */
const TOKEN_CHARACTERS_MIN = 16;

/** Reads the token from a file, ignoring surrounding whitespace. */
export function readToken(path: string): string {
  let token: string;
  try {
    token = readUserText(path).trim();
  } catch (error) {
    throw badConfiguration(`Cannot read the token file ${path}: ${(error as Error).message}`);
  }
  if (token.length < TOKEN_CHARACTERS_MIN || /[^\x21-\x7e]/.test(token)) {
    throw badConfiguration(
      `The token in ${path} must be one word of at least ${TOKEN_CHARACTERS_MIN} visible ASCII characters`,
    );
  }
  return token;
}

/** The former token during a rotation, or null. An agent reads it at each use, so deleting the file revokes it at once. */
export function readRetiringToken(path: string): string | null {
  try {
    return readToken(retiringPathOf(path));
  } catch {
    return null;
  }
}

/** Returns a warning if other local users can read the token, which would let them stop servers; otherwise null. */
export function tokenWarning(path: string): string | null {
  return openToOthers('token file', path, statSync(path).mode);
}
