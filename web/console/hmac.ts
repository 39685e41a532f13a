// HMAC-SHA256 for the page. Browsers offer their own only to pages that came by HTTPS or from the same machine.

import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { Hmac } from '../../agent/http/proof.ts';

export const hmacOfPage: Hmac = (key, text) => bytesToHex(hmac(sha256, utf8ToBytes(key), utf8ToBytes(text)));
