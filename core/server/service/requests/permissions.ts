/**
 * Which requests each key class may send. An observer can read the cluster's status but not the stored data. A gateway
 * can read and write data but not administer the cluster.
 */

import { unreachable } from '../../../base/assert.ts';
import type { Operation } from '../../../state-machine/commands.ts';
import type { KeyClass } from '../../../transport/interface.ts';
import type { RequestBody } from '../../../wire/client-messages.ts';

/**
 * Requests allowed for observers. They include faults, because the agent injects them with an observer key. A server
 * accepts faults only with --allow-fault-injection.
 */
const OBSERVER_REQUESTS: readonly RequestBody['type'][] = [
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

/** Requests reserved for operators: cluster changes, sequenced (`administer`) or not, backups and faults. */
const OPERATOR_REQUESTS: readonly (RequestBody['type'] | Operation['type'])[] = [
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
      return !OPERATOR_REQUESTS.includes(body.type === 'operation' ? body.operation.type : body.type);
    case 'observer':
      return OBSERVER_REQUESTS.includes(body.type);
    case 'peer':
      // Servers send each other Raft and peer messages, never a client's requests.
      return false;
    default:
      return unreachable(keyClass);
  }
}
