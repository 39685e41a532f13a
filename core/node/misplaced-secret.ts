/**
 * Recognizes a key, a token or an invitation that was given in place of its file's name, as happens with the secrets of
 * CI systems and containers. An error about the missing file would copy the secret into a log.
 *
 * A token can be any word, so the rules describe what a path looks like. A mistyped path must still be shown.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { isFileContent } from '../base/excerpt.ts';

/** No token is shorter. */
const TOKEN_CHARACTERS_MIN = 16;
/** Above this length, a single word without an extension may be a passphrase, unless it describes a file. */
const NAME_CHARACTERS_MAX = 24;

const PATH_SIGN = /^[.~]|\\|\s|\.[a-z][a-z\d]{0,7}$/i;
const BASE64 = /^[A-Za-z\d+/]+={0,2}$/;
/** Padding, or two changes to upper case within words. */
const RANDOM_TEXT = /=$|[a-z\d+][A-Z].*[a-z\d+][A-Z]/;
/** A word with an optional number, or an abbreviation such as k8s. Hex and base64 do not split into such parts. */
const PLAIN_WORD = /^([A-Z]?[a-z]{0,15}\d{0,8}|[A-Z]{1,16}\d{0,8}|[a-z\d]{1,4})$/;
/** "token" and "secret" are missing, because tokens that people choose often contain them. */
const FILE_WORD = /^(keys?|(key|token)?file|tokens|conf(ig)?|cert(ificate)?|invitation)\d*$/i;

function describesFile(name: string): boolean {
  const words = name.split(/[-_.]/);
  return words.every((word) => PLAIN_WORD.test(word)) && words.some((word) => FILE_WORD.test(word));
}

function mayBeToken(word: string, folder: string): boolean {
  if (word.length < TOKEN_CHARACTERS_MIN || PATH_SIGN.test(word) || describesFile(word)) return false;
  const firstFolder = /^\/?[^/]+(?=\/)/.exec(word)?.[0];
  if (firstFolder !== undefined && existsSync(resolve(folder, firstFolder))) return false;
  if (word.includes('/')) return BASE64.test(word) && RANDOM_TEXT.test(word);
  return word.length > NAME_CHARACTERS_MAX || /\d[a-z]/i.test(word) || RANDOM_TEXT.test(word);
}

/** Returns the problem for an error message, or null if `name` may be shown. A relative `name` starts at `folder`. */
export function findMisplacedSecret(name: string, folder = '.'): string | null {
  if (!isFileContent(name) && !mayBeToken(name.trim(), folder)) return null;
  if (existsSync(resolve(folder, name))) return null;
  return 'must name a file, but its value looks like a secret, and no file has that name. Save the secret in a file, and give the file’s path';
}
