/** The command table of core. Help lists commands that share their first word in this order. */

import type { Command } from '../host/parsing/command.ts';
import { APPEND } from './commands/append.ts';
import { AUTO_BACKUP_DISABLE, AUTO_BACKUP_ENABLE, AUTO_BACKUP_RUN } from './commands/auto-backup.ts';
import { BACKUP, RESTORE } from './commands/backup.ts';
import { BENCH } from './commands/bench.ts';
import { BY_HAND_COMMANDS } from './commands/by-hand.ts';
import { CHECK_DISKS } from './commands/check-disks.ts';
import { CHECK_HEALTH, RUN_CHECK } from './commands/check-health.ts';
import { PING, STATUS } from './commands/cluster.ts';
import { CLUSTER_VERSION_RAISE, CLUSTER_VERSION_SHOW } from './commands/cluster-version.ts';
import { COMPLETION } from './commands/completion.ts';
import { CONSUME, CONSUME_DELETE, CONSUME_LIST, CONSUME_SEEK } from './commands/consume.ts';
import { DOCTOR } from './commands/doctor.ts';
import { ELECT } from './commands/elect.ts';
import { FAILOVER_ENABLE } from './commands/failover.ts';
import {
  FOLDER_DELETE,
  FOLDER_EXPORT,
  FOLDER_HISTORY,
  FOLDER_INIT,
  FOLDER_RENAME,
  FOLDER_RESTORE,
} from './commands/folder.ts';
import { KEY_DERIVE, KEY_NEW } from './commands/key.ts';
import { KV_GET, KV_HISTORY, KV_LIST, KV_TTL, KV_WATCH } from './commands/kv.ts';
import { KV_EXPORT, KV_IMPORT } from './commands/kv-transfer.ts';
import { KV_WRITES } from './commands/kv-writes.ts';
import { LEASE_ACQUIRE, LEASE_RELEASE, LEASE_RENEW } from './commands/lease.ts';
import { LOCK, LOCK_LIST, LOCK_RELEASE } from './commands/lock.ts';
import { LOG_CREATE, LOG_DELETE, LOG_KEEP, LOG_LIST, LOG_TRIM } from './commands/log.ts';
import { MEMBERS_ADD, MEMBERS_LIST, MEMBERS_REMOVE, TRANSFER_LEADER } from './commands/members.ts';
import { MOVE } from './commands/move.ts';
import { ONCE, ONCE_DELETE, ONCE_LIST } from './commands/once.ts';
import { READ, TAIL } from './commands/records.ts';
import { SERVER } from './commands/server.ts';
import { SERVICE_LIST, SERVICE_REGISTER, SERVICE_WATCH } from './commands/service.ts';
import { FINISH_MOVE, FOLLOW_MEMBERS, INIT, INVENTORY, INVITE, JOIN } from './commands/setup.ts';
import { UNIT_COMMANDS } from './commands/units.ts';
import { VERSION } from './commands/version.ts';
import { VIP, VIP_ENABLE } from './commands/vip.ts';
import { WORK_COMMANDS } from './commands/work.ts';
import { WRITE } from './commands/writes.ts';

export const COMMANDS: readonly Command[] = [
  SERVER,
  INIT,
  INVITE,
  JOIN,
  INVENTORY,
  FINISH_MOVE,
  FOLLOW_MEMBERS,
  PING,
  STATUS,
  LOCK,
  LOCK_LIST,
  LOCK_RELEASE,
  ELECT,
  ONCE,
  ONCE_LIST,
  ONCE_DELETE,
  LEASE_ACQUIRE,
  LEASE_RENEW,
  LEASE_RELEASE,
  SERVICE_REGISTER,
  SERVICE_LIST,
  SERVICE_WATCH,
  VIP,
  VIP_ENABLE,
  FAILOVER_ENABLE,
  ...BY_HAND_COMMANDS,
  ...UNIT_COMMANDS,
  MOVE,
  FOLDER_INIT,
  FOLDER_HISTORY,
  FOLDER_EXPORT,
  FOLDER_RESTORE,
  FOLDER_RENAME,
  FOLDER_DELETE,
  CHECK_HEALTH,
  RUN_CHECK,
  APPEND,
  READ,
  TAIL,
  CONSUME,
  CONSUME_LIST,
  CONSUME_SEEK,
  CONSUME_DELETE,
  ...WORK_COMMANDS,
  LOG_LIST,
  LOG_CREATE,
  LOG_DELETE,
  LOG_TRIM,
  LOG_KEEP,
  KV_GET,
  ...KV_WRITES,
  KV_TTL,
  KV_HISTORY,
  KV_LIST,
  KV_WATCH,
  KV_EXPORT,
  KV_IMPORT,
  WRITE,
  BACKUP,
  RESTORE,
  AUTO_BACKUP_ENABLE,
  AUTO_BACKUP_DISABLE,
  AUTO_BACKUP_RUN,
  CLUSTER_VERSION_SHOW,
  CLUSTER_VERSION_RAISE,
  MEMBERS_LIST,
  MEMBERS_ADD,
  MEMBERS_REMOVE,
  TRANSFER_LEADER,
  CHECK_DISKS,
  KEY_NEW,
  KEY_DERIVE,
  DOCTOR,
  BENCH,
  COMPLETION,
  VERSION,
];
