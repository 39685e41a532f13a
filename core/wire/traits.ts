/**
 * What servers and clients must know about each command, operation and transaction step, apart from its encoding and
 * its effect.
 *
 * Invariants:
 * - Every type has a row, and no field has a default, so an addition does not compile until each is decided.
 * - A server exits on an entry that it cannot decode, so `version` must exclude every release that cannot decode and
 *   execute the item. test/compatibility/released-decoders.test.ts checks that with their own code.
 */

import { utf8Bytes } from '../base/bytes.ts';
import { isVersion5LockName } from '../base/cluster-version.ts';
import { OLD_KEY_PATTERN, OLD_VALUE_BYTES_MAX } from '../base/limits.ts';
import type {
  ClusterChange,
  Command,
  Fence,
  KeyOperation,
  LifetimeChoice,
  Operation,
  SessionProfile,
  TransactionWrite,
} from '../state-machine/commands.ts';

/** A constant, or a function of the item for a type whose items differ. */
type Trait<Item, Value> = Value | ((item: Item) => Value);

/** Whether the log of this name has a retention limit by age. */
type HasAgeLimit = (log: string) => boolean;

/** `while-held`: what it adds ends with a grant, so a full disk lends it part of the reserve. */
export type Growth = boolean | 'while-held';

/** The keys in which an election's leader and a service's instances publish their values. */
const RECIPE_KEY = /^_bramble\/(elections|services)\//;

interface Traits<Item> {
  /** The cluster version that introduced it. Anything new needs a version that no release has yet. */
  readonly version: Trait<Item, number>;
  /** Whether it permanently grows the log, the record files or the tables. If so, a full disk refuses it. */
  readonly grows: Trait<Item, Growth>;
  /** Who may send it: any client that may write, or only an operator, which excludes a gateway's key. */
  readonly sender: Trait<Item, 'writer' | 'operator'>;
  /** Whether its effect depends on the cluster time. If so, the leader records the time in the entry. */
  readonly needsTime: boolean | ((item: Item, hasAgeLimit: HasAgeLimit) => boolean);
  /** The lock that it acquires, releases or is fenced by. */
  readonly lock: Trait<Item, string | null>;
  /** The locks that it may free for a waiter: none, `lock`, or all that its session holds. */
  readonly frees: 'none' | 'lock' | 'session';
}

type Table<Item extends { readonly type: string }, Field extends keyof Traits<Item>> = {
  readonly [Type in Item['type']]: Pick<Traits<Extract<Item, { readonly type: Type }>>, Field>;
};

// --- the tables ------------------------------------------------------------------------------------------------------

/** A step has no lock of its own: only its transaction is fenced. */
export const STEP_TRAITS: Table<TransactionWrite, 'version' | 'grows' | 'sender' | 'needsTime'> = {
  'kv-put': { version: valueStepVersion, grows: true, sender: 'writer', needsTime: false },
  'kv-delete': { version: 4, grows: false, sender: 'writer', needsTime: false },
  'kv-cas': { version: valueStepVersion, grows: true, sender: 'writer', needsTime: false },
  'kv-add': { version: valueStepVersion, grows: true, sender: 'writer', needsTime: false },
  'kv-check': { version: 4, grows: false, sender: 'writer', needsTime: false },
  'kv-bind': { version: 4, grows: true, sender: 'writer', needsTime: false },
  'kv-expire': { version: 5, grows: true, sender: 'writer', needsTime: true },
  append: { version: 4, grows: true, sender: 'writer', needsTime: logHasAgeLimit },
};

export const OPERATION_TRAITS: Table<Operation, keyof Traits<Operation>> = {
  acquire: {
    version: ({ slots }) => (slots === undefined ? 1 : 4),
    grows: 'while-held',
    sender: 'writer',
    needsTime: false,
    lock: ownLock,
    frees: 'none',
  },
  cancel: { version: 1, grows: false, sender: 'writer', needsTime: false, lock: ownLock, frees: 'lock' },
  'cancel-acquire': {
    version: 3,
    grows: false,
    sender: 'writer',
    needsTime: false,
    lock: ownLock,
    frees: 'lock',
  },
  release: { version: 1, grows: false, sender: 'writer', needsTime: false, lock: ownLock, frees: 'lock' },
  'force-release': {
    version: ({ upToToken }) => (upToToken === undefined ? 1 : 5),
    grows: false,
    sender: 'writer',
    needsTime: false,
    lock: ownLock,
    frees: 'lock',
  },
  'close-session': {
    version: 1,
    grows: false,
    sender: 'writer',
    needsTime: false,
    lock: null,
    frees: 'session',
  },

  append: {
    version: 1,
    grows: true,
    sender: 'writer',
    needsTime: logHasAgeLimit,
    lock: fenceLock,
    frees: 'none',
  },
  'create-log': {
    version: ({ guard, keep }) => (isVersion5LockName(guard) ? 5 : keep === undefined ? 1 : 4),
    grows: true,
    sender: 'writer',
    needsTime: ({ keep }) => keep?.ageMs !== undefined,
    lock: null,
    frees: 'none',
  },
  'keep-log': {
    version: ({ keepsAges }) => (keepsAges === true ? 5 : 4),
    grows: false,
    sender: 'writer',
    needsTime: ({ keep }) => keep.ageMs !== undefined,
    lock: null,
    frees: 'none',
  },
  'delete-log': { version: 1, grows: false, sender: 'writer', needsTime: false, lock: null, frees: 'none' },
  'trim-log': { version: 1, grows: false, sender: 'writer', needsTime: false, lock: null, frees: 'none' },

  'kv-put': {
    version: keyVersion,
    grows: true,
    sender: 'writer',
    needsTime: false,
    lock: null,
    frees: 'none',
  },
  'kv-delete': {
    version: keyVersion,
    grows: false,
    sender: 'writer',
    needsTime: false,
    lock: null,
    frees: 'none',
  },
  'kv-cas': {
    version: keyVersion,
    grows: true,
    sender: 'writer',
    needsTime: false,
    lock: null,
    frees: 'none',
  },

  fenced: {
    version: ({ operation }) => ('log' in operation ? 6 : Math.max(2, operationVersion(operation))),
    grows: ({ operation }) => growthOf(operation),
    sender: ({ operation }) => senderOf(operation),
    needsTime: ({ operation }, hasAgeLimit) => needsTime(operation, hasAgeLimit),
    lock: fenceLock,
    frees: 'none',
  },
  batch: {
    version: ({ writes }) => Math.max(4, ...writes.map((step) => read(stepRow(step).version, step))),
    grows: ({ writes }) =>
      isPublication(writes) ? 'while-held' : writes.some((step) => read(stepRow(step).grows, step)),
    sender: ({ writes }) =>
      writes.some((step) => read(stepRow(step).sender, step) === 'operator') ? 'operator' : 'writer',
    needsTime: ({ writes }, hasAgeLimit) => writes.some((step) => readTime(stepRow(step), step, hasAgeLimit)),
    lock: fenceLock,
    frees: 'none',
  },
  once: {
    version: ({ key, operation }) => Math.max(typeof key === 'string' ? 4 : 5, operationVersion(operation)),
    grows: ({ operation }) => growthOf(operation),
    sender: ({ operation }) => senderOf(operation),
    needsTime: true,
    lock: ({ operation }) => lockOf(operation),
    frees: 'none',
  },

  // A client needs an id before it can delete anything, so a full disk must not refuse this operation.
  'new-client-id': { version: 5, grows: false, sender: 'writer', needsTime: true, lock: null, frees: 'none' },
  administer: {
    version: ({ change }) => CHANGE_VERSIONS[change.type],
    grows: false,
    sender: 'operator',
    needsTime: false,
    lock: null,
    frees: 'none',
  },
};

const CHANGE_VERSIONS: Readonly<Record<ClusterChange['type'], number>> = {
  'member-add': 3,
  'member-remove': 3,
  'transfer-leader': 3,
  'raise-version': 3,
};

const PROFILE_VERSIONS: Readonly<Record<SessionProfile, number>> = {
  default: 1,
  coursework: 1,
  lease: 4,
  'named-lease': 5,
};

/** The leader itself writes every command, with the time and the waiters that it needs. */
export const COMMAND_TRAITS: Table<Command, 'version' | 'grows'> = {
  bootstrap: { version: 1, grows: false },
  // A client needs a session before it can delete anything.
  'open-session': {
    version: ({ profile, hasTable }) => Math.max(PROFILE_VERSIONS[profile], hasTable === true ? 3 : 1),
    grows: false,
  },
  request: {
    version: ({ operation, slot, timeMs }) =>
      Math.max(operationVersion(operation), slot === undefined ? 1 : 3, timeMs === undefined ? 1 : 4),
    grows: ({ operation }) => growthOf(operation),
  },
  'end-session': { version: 1, grows: false },
  expire: { version: 1, grows: false },
  'skip-waiters': { version: 2, grows: false },
  trim: { version: 4, grows: false },
  'expire-keys': { version: 5, grows: false },
  compact: { version: 5, grows: false },
};

function valueStepVersion({ keepsLifetime }: LifetimeChoice): number {
  return keepsLifetime === true ? 6 : 4;
}

function ownLock({ lock }: { readonly lock: string }): string {
  return lock;
}

function fenceLock({ fence }: { readonly fence: Fence | null }): string | null {
  return fence?.lock ?? null;
}

function logHasAgeLimit({ log }: { readonly log: string }, hasAgeLimit: HasAgeLimit): boolean {
  return hasAgeLimit(log);
}

/** Whether a transaction only writes one ephemeral key of a recipe, which completes a takeover. */
function isPublication([put, bind, ...rest]: readonly TransactionWrite[]): boolean {
  if (put?.type !== 'kv-put' || bind?.type !== 'kv-bind' || rest.length > 0) return false;
  return put.key === bind.key && RECIPE_KEY.test(put.key);
}

/** Version 4 allowed more characters in keys, and larger values. */
function keyVersion(operation: KeyOperation): number {
  const isOld =
    OLD_KEY_PATTERN.test(operation.key) &&
    !('value' in operation && exceedsOldLimit(operation.value)) &&
    !('expect' in operation && exceedsOldLimit(operation.expect ?? ''));
  return isOld ? 1 : 4;
}

function exceedsOldLimit(value: string): boolean {
  return 3 * value.length > OLD_VALUE_BYTES_MAX && utf8Bytes(value) > OLD_VALUE_BYTES_MAX;
}

// --- reading them ----------------------------------------------------------------------------------------------------

// The compiler cannot see that an item and the row of its type belong together.
const stepRow = ({ type }: TransactionWrite) =>
  STEP_TRAITS[type] as Omit<Traits<TransactionWrite>, 'lock' | 'frees'>;
const operationRow = ({ type }: Operation) => OPERATION_TRAITS[type] as Traits<Operation>;
const commandRow = ({ type }: Command) => COMMAND_TRAITS[type] as Pick<Traits<Command>, 'version' | 'grows'>;

function read<Item, Value extends string | number | boolean | null>(
  trait: Trait<Item, Value>,
  item: Item,
): Value {
  return typeof trait === 'function' ? trait(item) : trait;
}

function readTime<Item>(
  { needsTime }: Pick<Traits<Item>, 'needsTime'>,
  item: Item,
  hasAgeLimit: HasAgeLimit,
): boolean {
  return typeof needsTime === 'function' ? needsTime(item, hasAgeLimit) : needsTime;
}

function operationVersion(operation: Operation): number {
  return Math.max(
    read(operationRow(operation).version, operation),
    isVersion5LockName(lockOf(operation)) ? 5 : 1,
  );
}

/** The lowest cluster version that supports this command. */
export function requiredClusterVersion(command: Command): number {
  return read(commandRow(command).version, command);
}

export function commandGrowth(command: Command): Growth {
  return read(commandRow(command).grows, command);
}

function growthOf(operation: Operation): Growth {
  return read(operationRow(operation).grows, operation);
}

export function senderOf(operation: Operation): 'writer' | 'operator' {
  return read(operationRow(operation).sender, operation);
}

export function needsTime(operation: Operation, hasAgeLimit: HasAgeLimit): boolean {
  return readTime(operationRow(operation), operation, hasAgeLimit);
}

export function lockOf(operation: Operation): string | null {
  return read(operationRow(operation).lock, operation);
}

/** The locks that an operation may free for a waiter. `sessionLocks` lists those that its session holds. */
export function locksFreedBy(operation: Operation, sessionLocks: () => Iterable<string>): Iterable<string> {
  const { frees } = operationRow(operation);
  if (frees === 'session') return sessionLocks();
  const lock = frees === 'lock' ? lockOf(operation) : null;
  return lock === null ? [] : [lock];
}
