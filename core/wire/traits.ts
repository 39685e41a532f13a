/**
 * What servers and clients must know about each command, operation and transaction step, apart from its encoding and
 * its effect.
 *
 * Invariants:
 * - Every type has a row, and no field has a default, so an addition does not compile until each is decided.
 * - A server exits on an entry that it cannot decode, so `version` must exclude the previous release if that cannot
 *   decode and execute the item. test/compatibility/released-decoders.test.ts checks that with its own code.
 */

import type { Command, Fence, Operation, PlainWrite, TransactionWrite } from '../state-machine/commands.ts';

/** A constant, or a function of the item for a type whose items differ. */
type Trait<Item, Value> = Value | ((item: Item) => Value);

/** Whether the log of this name has a retention limit by age. */
type HasAgeLimit = (log: string) => boolean;

/** `while-held`: what it adds ends with a grant, so a full disk lends it part of the reserve. */
export type Growth = boolean | 'while-held';

/** The keys in which an election's leader and a service's instances publish their values. */
const RECIPE_KEY = /^_bramble\/(elections|services)\//;

interface Traits<Item> {
  /** The lowest cluster version at which a leader may write it. Anything new needs a version that no release has yet. */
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
  'kv-put': { version: 6, grows: true, sender: 'writer', needsTime: false },
  'kv-delete': { version: 6, grows: false, sender: 'writer', needsTime: false },
  'kv-cas': { version: 6, grows: true, sender: 'writer', needsTime: false },
  'kv-add': { version: 6, grows: true, sender: 'writer', needsTime: false },
  'kv-check': { version: 6, grows: false, sender: 'writer', needsTime: false },
  'kv-bind': { version: 6, grows: true, sender: 'writer', needsTime: false },
  'kv-expire': { version: 6, grows: true, sender: 'writer', needsTime: true },
  append: { version: appendVersion, grows: true, sender: 'writer', needsTime: logHasAgeLimit },
  'read-clock': { version: 7, grows: false, sender: 'writer', needsTime: false },
  'append-many': {
    version: ({ times }) => (times === undefined ? 6 : 7),
    grows: true,
    sender: 'writer',
    needsTime: logHasAgeLimit,
  },
};

export const OPERATION_TRAITS: Table<Operation, keyof Traits<Operation>> = {
  acquire: {
    version: 6,
    grows: 'while-held',
    sender: 'writer',
    needsTime: false,
    lock: ownLock,
    frees: 'none',
  },
  cancel: { version: 6, grows: false, sender: 'writer', needsTime: false, lock: ownLock, frees: 'lock' },
  'cancel-acquire': {
    version: 6,
    grows: false,
    sender: 'writer',
    needsTime: false,
    lock: ownLock,
    frees: 'lock',
  },
  release: { version: 6, grows: false, sender: 'writer', needsTime: false, lock: ownLock, frees: 'lock' },
  'force-release': {
    version: 6,
    grows: false,
    sender: 'writer',
    needsTime: false,
    lock: ownLock,
    frees: 'lock',
  },
  'close-session': {
    version: 6,
    grows: false,
    sender: 'writer',
    needsTime: false,
    lock: null,
    frees: 'session',
  },

  append: {
    version: appendVersion,
    grows: true,
    sender: 'writer',
    needsTime: logHasAgeLimit,
    lock: fenceLock,
    frees: 'none',
  },
  'create-log': {
    version: 6,
    grows: true,
    sender: 'writer',
    needsTime: ({ keep }) => keep?.ageMs !== undefined,
    lock: null,
    frees: 'none',
  },
  'keep-log': {
    version: 6,
    grows: false,
    sender: 'writer',
    needsTime: ({ log, keep, stays }, hasAgeLimit) =>
      stays === 'ageMs' ? hasAgeLimit(log) : keep.ageMs !== undefined,
    lock: null,
    frees: 'none',
  },
  'delete-log': { version: 6, grows: false, sender: 'writer', needsTime: false, lock: null, frees: 'none' },
  'trim-log': { version: 6, grows: false, sender: 'writer', needsTime: false, lock: null, frees: 'none' },

  'kv-put': { version: 6, grows: true, sender: 'writer', needsTime: false, lock: null, frees: 'none' },
  'kv-delete': { version: 6, grows: false, sender: 'writer', needsTime: false, lock: null, frees: 'none' },
  'kv-cas': { version: 6, grows: true, sender: 'writer', needsTime: false, lock: null, frees: 'none' },

  fenced: {
    version: ({ operation }) => operationVersion(operation),
    grows: ({ operation }) => growthOf(operation),
    sender: ({ operation }) => senderOf(operation),
    needsTime: ({ operation }, hasAgeLimit) => needsTime(operation, hasAgeLimit),
    lock: fenceLock,
    frees: 'none',
  },
  batch: {
    version: ({ writes }) => Math.max(6, ...writes.map((step) => read(stepRow(step).version, step))),
    grows: ({ writes }) =>
      isPublication(writes) ? 'while-held' : writes.some((step) => read(stepRow(step).grows, step)),
    sender: ({ writes }) =>
      writes.some((step) => read(stepRow(step).sender, step) === 'operator') ? 'operator' : 'writer',
    needsTime: ({ writes }, hasAgeLimit) => writes.some((step) => readTime(stepRow(step), step, hasAgeLimit)),
    lock: fenceLock,
    frees: 'none',
  },
  'if-held': {
    version: ({ operation }) => Math.max(7, operationVersion(operation)),
    grows: ({ operation }) => growthOf(operation),
    sender: ({ operation }) => senderOf(operation),
    needsTime: ({ operation }, hasAgeLimit) => needsTime(operation, hasAgeLimit),
    lock: ({ operation }) => lockOf(operation),
    frees: 'none',
  },
  once: {
    version: ({ operation }) => operationVersion(operation),
    grows: ({ operation }) => growthOf(operation),
    sender: ({ operation }) => senderOf(operation),
    needsTime: true,
    lock: ({ operation }) => lockOf(operation),
    frees: 'none',
  },

  // A client needs an id before it can delete anything, so a full disk must not refuse this operation.
  'new-client-id': { version: 6, grows: false, sender: 'writer', needsTime: true, lock: null, frees: 'none' },
  administer: { version: 6, grows: false, sender: 'operator', needsTime: false, lock: null, frees: 'none' },
};

/** The leader itself writes every command, with the time and the waiters that it needs. */
export const COMMAND_TRAITS: Table<Command, 'version' | 'grows'> = {
  bootstrap: { version: 6, grows: false },
  // A client needs a session before it can delete anything.
  'open-session': { version: 6, grows: false },
  request: {
    version: ({ operation }) => operationVersion(operation),
    grows: ({ operation }) => growthOf(operation),
  },
  'end-session': { version: 6, grows: false },
  expire: { version: 6, grows: false },
  'skip-waiters': { version: 6, grows: false },
  trim: { version: 6, grows: false },
  'expire-keys': { version: 6, grows: false },
  'bound-times': { version: 7, grows: false },
  compact: { version: 6, grows: false },
};

function appendVersion({ timeMs }: { readonly timeMs?: number }): number {
  return timeMs === undefined ? 6 : 7;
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
  return read(operationRow(operation).version, operation);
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

/** Whether an operation may append a record or read the clock. If so, the leader records its wall clock in the entry. */
export function needsWallClock(operation: Operation): boolean {
  if ('operation' in operation) return needsWallClock(operation.operation);
  return operation.type === 'batch' ? operation.writes.some(usesClock) : usesClock(operation);
}

const usesClock = ({ type }: Operation | TransactionWrite): boolean =>
  type === 'append' || type === 'append-many' || type === 'read-clock';

export function isPlainWrite(operation: Operation): operation is PlainWrite {
  return 'log' in operation || 'fence' in operation || operation.type.startsWith('kv-');
}

/** The fence of a write, or null if it has none. */
export function fenceOf(operation: Operation): Fence | null {
  if ('fence' in operation) return operation.fence;
  return 'operation' in operation ? fenceOf(operation.operation) : null;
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
