/**
 * Which requests each class of key may send. An observer sees how the cluster is doing, but not the data that clients
 * store in it. A gateway does what its clients ask for, but cannot change the cluster itself.
 */

import { unreachable } from '../../base/assert.ts';
import type { Operation } from '../../state-machine/commands.ts';
import type { KeyClass } from '../../transport/interface.ts';
import type { RequestBody } from '../../wire/client-messages.ts';

/**
 * What an observer may ask for. Faults are among it, because the agent injects them with an observer's key. A server
 * accepts faults only if it was started for experiments.
 */
const OBSERVED: readonly RequestBody['type'][] = [
  'ping',
  'status',
  'raft-notes',
  'lock-list',
  'lock-incidents',
  'log-list',
  'fault-add',
  'fault-clear',
  'fault-list',
];

/** What only an operator needs: changes of the cluster, with a number (`administer`) and without, copies and faults. */
const OPERATED: readonly (RequestBody['type'] | Operation['type'])[] = [
  'administer',
  'member-add',
  'member-remove',
  'transfer-leader',
  'raise-version',
  'backup',
  'backup-records',
  'fault-add',
  'fault-clear',
  'fault-list',
];

export function mayRequest(keyClass: KeyClass, body: RequestBody): boolean {
  switch (keyClass) {
    case 'insecure':
    case 'client':
      return true;
    case 'gateway':
      return !OPERATED.includes(body.type === 'operation' ? body.operation.type : body.type);
    case 'observer':
      return OBSERVED.includes(body.type);
    case 'peer':
      // Servers send each other Raft and peer messages, never a client's requests.
      return false;
    default:
      return unreachable(keyClass);
  }
}
