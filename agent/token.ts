/**
 * The token that agents share with the clients that may change something: one word in a file. A client proves that
 * it knows the token, and does not send it (http/proof.ts).
 */

import { createHmac } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { badConfiguration, type Flag, openToOthers } from '../core/cli/index.ts';
import type { Hmac } from './http/proof.ts';

export const hmac: Hmac = (key, text) => createHmac('sha256', key).update(text).digest('hex');

export const SEND_TOKEN_FLAG: Flag = {
  name: 'send-token',
  type: 'switch',
  help: 'send the token in clear text, as agents of the first release need it',
};

/** A client could guess a shorter token at the rate at which agents answer. */
const TOKEN_CHARACTERS_MIN = 16;

/** The token in a file: its text without the white space around it. */
export function readToken(path: string): string {
  let token: string;
  try {
    token = readFileSync(path, 'utf8').trim();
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

/**
 * The warning for the token's owner if other users of the machine can read it, and so stop servers; null: they
 * cannot.
 */
export function tokenWarning(path: string): string | null {
  return openToOthers('token file', path, statSync(path).mode);
}
