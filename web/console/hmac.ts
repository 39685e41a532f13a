// HMAC-SHA256 for the console. Web Crypto is available only over HTTPS or on localhost.

import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { Hmac } from '../../agent/http/proof.ts';

export const hmacOfPage: Hmac = (key, text) => bytesToHex(hmac(sha256, utf8ToBytes(key), utf8ToBytes(text)));
