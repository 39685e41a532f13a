/** Which operations are audited. The leader logs them, and a client announces its name before it sends one. */

import { type AuditedAction, keyDeletion } from '../base/audit.ts';
import type { ClusterChange, Effects, Operation } from '../state-machine/commands.ts';

/** `effects` are those of the applied operation. */
export function auditedAction(operation: Operation | ClusterChange, effects?: Effects): AuditedAction | null {
  switch (operation.type) {
    case 'once':
    case 'fenced':
    case 'if-held':
      return auditedAction(operation.operation);
    case 'administer':
      return auditedAction(operation.change);
    case 'force-release':
      return { type: operation.type, lock: operation.lock, token: effects?.ended[0]?.token };
    case 'delete-log':
    case 'keep-log':
      return { type: operation.type, log: operation.log };
    case 'trim-log':
      return { type: operation.type, log: operation.log, before: operation.before };
    case 'batch': {
      if (!operation.writes.every((write) => write.type === 'kv-delete')) return null;
      const keys = operation.writes.map((write) => (write as { key: string }).key);
      // A recipe routinely deletes its own keys under its lock.
      return operation.fence !== null && keys.every((key) => key.startsWith('_bramble/'))
        ? null
        : keyDeletion(keys);
    }
    case 'member-add':
    case 'member-remove':
    case 'transfer-leader':
      return { type: operation.type, member: operation.node };
    case 'raise-version':
      return { type: operation.type };
    default:
      return null;
  }
}
