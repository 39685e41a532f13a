/**
 * Which requests each key class may send. An observer can read the cluster's status but not the stored data. A gateway
 * can read and write data but not administer the cluster. The client key may send every request.
 */

import { unreachable } from '../../../base/assert.ts';
import type { KeyClass } from '../../../transport/interface.ts';
import type { RequestBody } from '../../../wire/client-messages.ts';
import { senderOf } from '../../../wire/traits.ts';

/** Every request has a row with both fields, so a new one does not compile until they are decided. */
const MAY_SEND: Readonly<Record<RequestBody['type'], Readonly<Record<'observer' | 'gateway', boolean>>>> = {
  ping: { observer: true, gateway: true },
  status: { observer: true, gateway: true },
  'raft-notes': { observer: true, gateway: true },
  'lock-list': { observer: true, gateway: true },
  'lock-incidents': { observer: true, gateway: true },
  'log-list': { observer: true, gateway: true },

  'open-session': { observer: false, gateway: true },
  'keep-alive': { observer: false, gateway: true },
  introduce: { observer: false, gateway: true },
  renew: { observer: false, gateway: true },
  'renew-group': { observer: false, gateway: true },
  lease: { observer: false, gateway: true },
  'read-log': { observer: false, gateway: true },
  'kv-get': { observer: false, gateway: true },
  'kv-list': { observer: false, gateway: true },
  'kv-changes': { observer: false, gateway: true },
  // The operation's own `sender` restricts a gateway further.
  operation: { observer: false, gateway: true },

  'member-add': { observer: false, gateway: false },
  'member-remove': { observer: false, gateway: false },
  'transfer-leader': { observer: false, gateway: false },
  'raise-version': { observer: false, gateway: false },
  'check-disk': { observer: false, gateway: false },
  backup: { observer: false, gateway: false },
  'backup-records': { observer: false, gateway: false },

  // The agent injects faults with an observer key. A server accepts them only with --allow-fault-injection.
  'fault-add': { observer: true, gateway: false },
  'fault-clear': { observer: true, gateway: false },
  'fault-list': { observer: true, gateway: false },
};

export function mayRequest(keyClass: KeyClass, body: RequestBody): boolean {
  switch (keyClass) {
    case 'insecure':
    case 'client':
      return true;
    case 'gateway':
    case 'observer':
      return (
        MAY_SEND[body.type][keyClass] && (body.type !== 'operation' || senderOf(body.operation) === 'writer')
      );
    case 'peer':
      // Servers send each other Raft and peer messages, never a client's requests.
      return false;
    default:
      return unreachable(keyClass);
  }
}
