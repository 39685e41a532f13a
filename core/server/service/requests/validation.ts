/**
 * Checks the form of a request before the server acts on it. Returns the reason why the request is refused, or null.
 */

import { isClientName } from '../../../base/client-name.ts';
import type { Reason } from '../../../base/codes.ts';
import {
  ADDRESS_PATTERN,
  KEY_BYTES_MAX,
  KEY_PATTERN,
  LOCK_NAME_PATTERN,
  NAME_PATTERN,
  NODE_ID_PATTERN,
  TTL_MAX_MS,
} from '../../../base/limits.ts';
import { NONCE_PATTERN, validateOperation } from '../../../state-machine/validate.ts';
import type { RequestBody } from '../../../wire/client-messages.ts';

/** A prefix of keys: like a key, but it may be empty. */
function isPrefix(prefix: string): boolean {
  return prefix === '' || KEY_PATTERN.test(prefix);
}

export function validateRequest(body: RequestBody): Reason | null {
  switch (body.type) {
    case 'ping':
    case 'status':
    case 'raft-notes':
    case 'check-disk':
    case 'keep-alive':
    case 'renew-group':
    case 'fault-list':
    case 'raise-version':
    case 'backup':
    case 'backup-records':
    case 'fault-clear':
    // faults.ts validates the fault when it activates it.
    case 'fault-add':
    case 'lock-incidents':
      return null;
    case 'introduce':
      return body.names.every(({ name }) => isClientName(name)) ? null : 'bad-name';
    case 'lease':
      return NONCE_PATTERN.test(body.lease) ? null : 'malformed';
    case 'open-session':
      return NONCE_PATTERN.test(body.nonce) ? null : 'malformed';
    case 'operation':
      if (body.operation.type === 'administer') return validateRequest(body.operation.change);
      if (body.operation.type === 'acquire' && body.operation.ttlMs > TTL_MAX_MS) return 'bad-ttl';
      return validateOperation(body.operation);
    case 'renew':
      return LOCK_NAME_PATTERN.test(body.lock) ? null : 'bad-name';
    case 'read-log':
      return NAME_PATTERN.test(body.log) ? null : 'bad-name';
    case 'kv-get':
      return KEY_PATTERN.test(body.key) ? null : 'bad-key';
    case 'kv-list':
      return isPrefix(body.prefix) && body.after.length <= KEY_BYTES_MAX ? null : 'bad-key';
    case 'kv-changes':
      return isPrefix(body.prefix) ? null : 'bad-key';
    case 'member-add':
      if (!NODE_ID_PATTERN.test(body.node)) return 'bad-name';
      // An empty address means the one that the new server reports.
      return body.address === '' || ADDRESS_PATTERN.test(body.address) ? null : 'malformed';
    case 'member-remove':
      return NODE_ID_PATTERN.test(body.node) ? null : 'bad-name';
    case 'transfer-leader':
      return body.node === '' || NODE_ID_PATTERN.test(body.node) ? null : 'bad-name';
    case 'lock-list':
      return body.after === '' || LOCK_NAME_PATTERN.test(body.after) ? null : 'bad-name';
    case 'log-list':
      return body.after === '' || NAME_PATTERN.test(body.after) ? null : 'bad-name';
  }
}
