/**
 * The replicated state machine. It applies committed commands in order and returns the effects of each.
 *
 * Invariants:
 * - The same commands at the same indexes produce the same state and effects, on every replica and in every process.
 *   Nothing depends on a clock, a random number or unsorted iteration.
 * - A request is executed at most once.
 * - Every command that the log can hold produces a result, even an invalid one. Only a bug makes the machine throw.
 */

import { assert, unreachable } from '../base/assert.ts';
import { CODES } from '../base/codes.ts';
import {
  CLIENT_IDS_MAX,
  FILES_LOCK,
  HOLDERS_MAX,
  IDEMPOTENCY_TABLE_BYTES_MAX,
  KEYS_MAX,
  LEASES_MAX,
  LOGS_MAX,
  SESSIONS_MAX,
  VALUES_BYTES_MAX,
} from '../base/limits.ts';
import { atOnce, drain, each, eachBatch, type Steps } from '../base/steps.ts';
import { ClientIds } from './client-ids.ts';
import type {
  Command,
  Effects,
  Grant,
  Holder,
  LogInfo,
  Operation,
  OperationResult,
  RequestState,
  SessionProfile,
  SharingMode,
  Waiter,
} from './commands.ts';
import { done, type EffectsDraft, emptyEffects, refused } from './effects.ts';
import { IdempotencyTable } from './idempotency-table.ts';
import {
  type LockImage,
  type MachineImage,
  type MachineView,
  type SessionImage,
  type TimeBoundImage,
  WEIGHTS,
} from './image.ts';
import { checkImageInSteps } from './invariants.ts';
import { KeyExpiries } from './key-expiries.ts';
import { Kv } from './kv.ts';
import { groupByLock, type UnresponsiveByLock } from './lock-records.ts';
import { type LockState, Locks } from './locks.ts';
import { Logs } from './logs.ts';
import type { RecordTimes } from './record-times.ts';
import { replayCostOf } from './replay-cost.ts';
import type { RetentionTable } from './retention.ts';
import { Sessions } from './sessions.ts';
import { NONCE_PATTERN, validateOperation } from './validate.ts';
import { Writes } from './writes.ts';

type Request = Extract<Command, { type: 'request' }>;
type Once = Extract<Operation, { type: 'once' }>;
type CancelAcquire = Extract<Operation, { type: 'cancel-acquire' }>;

export interface MachineCounts {
  readonly sessions: number;
  readonly locks: number;
  readonly grants: number;
  readonly waiters: number;
  readonly logs: number;
  readonly keys: number;
  readonly cachedResults: number;
}

/** `values` and `idempotency-keys` count bytes. `grants` counts holders and waiters. */
const LIMITS = {
  sessions: SESSIONS_MAX,
  leases: LEASES_MAX,
  grants: HOLDERS_MAX,
  keys: KEYS_MAX,
  values: VALUES_BYTES_MAX,
  logs: LOGS_MAX,
  'idempotency-keys': IDEMPOTENCY_TABLE_BYTES_MAX,
  'client-ids': CLIENT_IDS_MAX,
} as const;

export type Table = keyof typeof LIMITS;

export interface TableUsage {
  readonly table: Table;
  readonly used: number;
  readonly limit: number;
}

/** How much of each limited table is in use. The status, the metrics and the alerts show this. */
function usageOf(used: Readonly<Record<Table, number>>): TableUsage[] {
  return (Object.keys(LIMITS) as Table[]).map((table) => ({
    table,
    used: used[table],
    limit: LIMITS[table],
  }));
}

export class Machine {
  #index = 0;
  /** The work of the commands that this instance has applied (replay-cost.ts). It is not part of the state. */
  replayCost = 0;
  readonly #sessions = new Sessions();
  readonly #locks = new Locks();
  readonly #logs = new Logs();
  readonly #kv = new Kv();
  readonly #idempotencyTable = new IdempotencyTable();
  readonly #clientIds = new ClientIds();
  readonly #expiries = new KeyExpiries();
  readonly #writes = new Writes(this.#kv, this.#logs, this.#locks, this.#expiries);

  /** Restores the machine from an image. Fails an assertion if the image violates an invariant. */
  static fromImage(image: MachineImage): Machine {
    return atOnce(Machine.load({ ...image, locks: [...image.locks] }));
  }

  /** An incremental `fromImage`. Drains `image.locks`, so that the locks are never in memory twice. */
  static *load(image: MachineImage): Steps<Machine> {
    yield* checkImageInSteps(image);
    const machine = new Machine();
    const { nextSession, revision, timeMs } = image;
    const keys = { revision, entries: [], changes: [], ephemeralKeys: [] };
    machine.#index = image.index;
    yield* eachBatch(image.sessions, (batch) => machine.#sessions.load(nextSession, batch), WEIGHTS.session);
    yield* machine.#locks.load(image.nextToken, drain(image.locks as LockImage[]));
    machine.#logs.load(image.nextLog, image.logs, image.keeps);
    machine.#logs.timeMs = timeMs;
    machine.#logs.times.load(image.recordTimes);
    for (const bound of image.timeBounds) machine.#logs.timeBounds.set(bound.log, bound);
    yield* eachBatch(image.entries, (entries) => machine.#kv.load({ ...keys, entries }), WEIGHTS.value);
    yield* eachBatch(image.ephemeralKeys, (ephemeralKeys) => machine.#kv.load({ ...keys, ephemeralKeys }));
    machine.#kv.load({ ...keys, changes: image.changes });
    yield* eachBatch(image.cachedResults, (batch) => machine.#idempotencyTable.load(timeMs, batch));
    yield* eachBatch(image.clientIds, (batch) => machine.#clientIds.load(batch));
    yield* each(image.keyExpiries, (expiry) => machine.#expiries.set(expiry));
    return machine;
  }

  image(): MachineImage {
    const view = this.view();
    return {
      ...view,
      sessions: [...view.sessions],
      locks: [...view.locks],
      keyExpiries: [...view.keyExpiries],
    };
  }

  view(): MachineView {
    return {
      index: this.#index,
      nextSession: this.#sessions.next,
      nextToken: this.#locks.nextToken,
      nextLog: this.#logs.nextId,
      revision: this.#kv.revision,
      sessions: this.#sessions.image(),
      locks: this.#locks.image(),
      logs: this.#logs.image(),
      keeps: this.#logs.retention.image(),
      ...this.#kv.image(),
      timeMs: this.#idempotencyTable.timeMs,
      cachedResults: this.#idempotencyTable.image(),
      clientIds: this.#clientIds.image(),
      keyExpiries: this.#expiries.image(),
      recordTimes: this.#logs.times.image(),
      timeBounds: [...this.#logs.timeBounds.values()].sort((a, b) => (a.log < b.log ? -1 : 1)),
    };
  }

  /** Executes one committed command. `term` is the term of its entry. */
  apply(entry: { readonly index: number; readonly term: number; readonly command: Command }): Effects {
    const { index, term, command } = entry;
    assert(index > this.#index, () => `command ${index} applied after command ${this.#index}`);
    this.#index = index;
    const draft = emptyEffects();
    switch (command.type) {
      case 'bootstrap':
        this.#bootstrap(command.files, draft);
        break;
      case 'open-session':
        this.#openSession(command, draft);
        break;
      case 'request':
        this.#request(command, index, draft);
        break;
      case 'end-session':
        if (this.#sessions.has(command.session)) {
          draft.executed = true;
          this.#endSession(command.session, groupByLock(command.unresponsive), draft);
        }
        break;
      case 'expire':
        // If n1 proposed this and then lost leadership to n2, n2 has restarted all lease timers. The grants that n1
        // found expired may then be valid again.
        if (command.term === term) {
          this.#locks.expire(command.grants, groupByLock(command.unresponsive), draft);
          draft.executed = draft.ended.length > 0;
        }
        break;
      case 'expire-keys':
        this.#advanceTime(command.timeMs);
        for (const key of this.#expiries.expiredKeys(this.timeMs)) this.#kv.delete(key, draft);
        draft.executed = draft.kvChanges.length > 0;
        break;
      case 'compact':
        draft.executed = this.#kv.compact();
        break;
      case 'trim':
        this.#logs.enforceRetention(command.log, command.before, draft);
        draft.executed = draft.files.length > 0;
        break;
      case 'bound-times':
        this.#advanceTime(command.timeMs);
        draft.executed = this.#logs.boundTimes(command.log, command.start, command.latestMs);
        break;
      case 'skip-waiters':
        this.#locks.skipUnresponsive(groupByLock(command.unresponsive), draft);
        draft.executed = draft.dequeued.length > 0;
        break;
      default:
        unreachable(command);
    }
    for (const { token, session } of draft.ended) {
      this.#kv.deleteEphemeralKeys(token, draft);
      this.#recordEndedLease(session, draft);
    }
    this.#expiries.clearChanged(draft.kvChanges);
    for (const { session, sequence, answer } of draft.answers)
      this.#sessions.settle(session, sequence, answer);
    this.replayCost += replayCostOf(command, draft);
    return draft;
  }

  // --- queries for the leader and the server -------------------------------------------------------------------------

  /** The index of the last command that was applied. */
  get index(): number {
    return this.#index;
  }

  /**
   * The deduplication state of a request. The server checks it before proposing, and the machine again when applying.
   */
  requestState(session: number, sequence: number, answeredBelow: number, slot?: number): RequestState {
    const numbers = slot === undefined ? { sequence, answeredBelow } : { sequence, answeredBelow, slot };
    return this.#sessions.requestState(session, numbers);
  }

  /** Whether a session has a table of open requests. */
  hasTable(session: number): boolean {
    return this.#sessions.hasTable(session);
  }

  /** The live session that was opened with this nonce, or null. */
  openedBy(nonce: string): number | null {
    return this.#sessions.openedBy(nonce);
  }

  hasSession(session: number): boolean {
    return this.#sessions.has(session);
  }

  /** All live sessions, in ascending order. */
  sessions(): number[] {
    return [...this.#sessions.ids()];
  }

  profileOf(session: number): SessionProfile | null {
    return this.#sessions.profile(session);
  }

  session(session: number): (SessionImage & { grants: Grant[]; waiters: Waiter[] }) | null {
    const image = this.#sessions.get(session);
    return image === null ? null : { ...image, ...this.#locks.sessionState(session) };
  }

  /** Returns null if the lock has no holder. Then it has no waiter either. */
  lock(name: string): LockState | null {
    return this.#locks.get(name);
  }

  /** The current grants of a lock. They are not copied, so the caller must not retain them. */
  grants(lock: string): Iterable<Grant> {
    return this.#locks.grants(lock);
  }

  /** Whether a request in this mode is compatible with the lock's current holders. */
  couldJoin(lock: string, requested: SharingMode): boolean {
    return this.#locks.couldJoin(lock, requested);
  }

  /** The waiters of a lock, in arrival order. The caller must not retain them. */
  waiters(lock: string): Iterable<Waiter> {
    return this.#locks.waiters(lock);
  }

  /** The current grants of a session. The caller must not retain them. */
  grantsOf(session: number): Iterable<Grant> {
    return this.#locks.grantsOf(session);
  }

  /** Omits the grants for which `isReleased` is true, and the locks that have no others. */
  locksAfter(
    name: string,
    limit: number,
    isReleased?: (token: number) => boolean,
  ): { locks: LockState[]; more: boolean } {
    const { items, more } = page(this.#locks.after(name, isReleased), limit);
    return { locks: items, more };
  }

  /** All locks that are held, by name. */
  locks(): Iterable<LockState> {
    return this.#locks.after('');
  }

  /** The number of waiters of each lock that has any. */
  queueLengths(): Iterable<readonly [string, number]> {
    return this.#locks.queueLengths();
  }

  /** The current grant with this token, or null. */
  grant(token: number): Grant | null {
    return this.#locks.grant(token);
  }

  /** The exclusive grant of a lock, or null if the lock is free or shared. */
  holderOf(lock: string): Grant | null {
    return this.#locks.grant(this.#locks.exclusiveToken(lock));
  }

  log(name: string): LogInfo | null {
    return this.#logs.get(name);
  }

  /** In the order of code units: file_10 comes before file_2. */
  logsAfter(name: string, limit: number): { logs: LogInfo[]; more: boolean } {
    const { items, more } = page(this.#logs.after(name), limit);
    return { logs: items, more };
  }

  /** Read access to the logs' retention. */
  get keeps(): Pick<RetentionTable, 'has' | 'nextAgedAtMs' | 'get' | 'names' | 'agedBefore' | 'arrivedByMs'> {
    return this.#logs.retention;
  }

  /** Read access to the index of the records' times. */
  get recordTimes(): Pick<RecordTimes, 'spans' | 'firstOffset' | 'lastMs' | 'earlierMs'> {
    return this.#logs.times;
  }

  timeBound(log: string): TimeBoundImage | undefined {
    return this.#logs.timeBounds.get(log);
  }

  /** Read access to the keys and values. */
  get kv(): Pick<
    Kv,
    | 'get'
    | 'list'
    | 'view'
    | 'changesSince'
    | 'revision'
    | 'size'
    | 'bytes'
    | 'changesBytes'
    | 'ephemeralKeyTokens'
    | 'hasEphemeralKeys'
    | 'ownerToken'
  > {
    return this.#kv;
  }

  /** The cluster time (total time with a leader), as of the last entry that carried it. */
  get timeMs(): number {
    return this.#idempotencyTable.timeMs;
  }

  /** The table of idempotency keys. */
  get cachedResults(): Pick<IdempotencyTable, 'bytes' | 'dueAtMs' | 'digestOf'> {
    return this.#idempotencyTable;
  }

  get clientIds(): Pick<ClientIds, 'size' | 'dueAtMs'> {
    return this.#clientIds;
  }

  get keyExpiries(): Pick<KeyExpiries, 'dueAtMs' | 'atMs'> {
    return this.#expiries;
  }

  get usage(): TableUsage[] {
    const { grants, waiters } = this.#locks.counts;
    const { size, namedLeases } = this.#sessions;
    return usageOf({
      sessions: size - namedLeases,
      leases: namedLeases,
      grants: grants + waiters,
      keys: this.#kv.size,
      values: this.#kv.bytes,
      logs: this.#logs.size,
      'idempotency-keys': this.#idempotencyTable.bytes,
      'client-ids': this.#clientIds.size,
    });
  }

  /** How many fencing tokens were issued so far. */
  get tokensIssued(): number {
    return this.#locks.nextToken - 1;
  }

  get counts(): MachineCounts {
    const { locks, grants, waiters } = this.#locks.counts;
    return {
      sessions: this.#sessions.size,
      logs: this.#logs.size,
      keys: this.#kv.size,
      cachedResults: this.#idempotencyTable.size,
      locks,
      grants,
      waiters,
    };
  }

  // --- commands ------------------------------------------------------------------------------------------------------

  #bootstrap(files: number, draft: EffectsDraft): void {
    if (this.#logs.nextId > 1 || files > LOGS_MAX) return;
    draft.executed = true;
    for (let number = 0; number < files; number++) {
      const answer = this.#logs.create(`file_${number}`, FILES_LOCK, draft);
      assert(answer.code === CODES.done, () => `file_${number} could not be created`);
    }
  }

  #openSession(command: Extract<Command, { type: 'open-session' }>, draft: EffectsDraft): void {
    const { nonce, profile, hasTable = false } = command;
    if (!NONCE_PATTERN.test(nonce)) {
      draft.openRefused = 'malformed';
      return;
    }
    const existing = this.#sessions.openedBy(nonce);
    const session = existing ?? this.#sessions.open(nonce, profile, hasTable);
    if (session === null) {
      draft.openRefused = profile === 'named-lease' ? 'too-many-leases' : 'too-many-sessions';
      return;
    }
    draft.executed = existing === null;
    draft.opened = { nonce, session };
  }

  #endSession(session: number, unresponsive: UnresponsiveByLock, draft: EffectsDraft): void {
    this.#locks.endSession(session, unresponsive, draft);
    if (draft.ended.length > 0) this.#recordEndedLease(session, draft);
    this.#sessions.end(session);
    draft.endedSessions.push(session);
  }

  #recordEndedLease(session: number, draft: EffectsDraft): void {
    const lease = this.#sessions.leaseName(session);
    if (lease !== null) draft.endedLeases.push(lease);
  }

  #advanceTime(timeMs: number): void {
    this.#idempotencyTable.advanceTime(timeMs);
    this.#logs.timeMs = this.timeMs;
    this.#clientIds.expire(this.timeMs);
  }

  #request(request: Request, index: number, draft: EffectsDraft): void {
    const { session, sequence, timeMs = 0 } = request;
    if (timeMs > 0) this.#advanceTime(timeMs);
    if (this.#sessions.requestState(session, request).type !== 'unseen') return;
    this.#sessions.begin(session, request);
    draft.executed = true;
    this.#logs.wallMs = request.wallMs;
    const invalidReason = validateOperation(request.operation);
    const answer =
      invalidReason === null
        ? this.#execute(request, index, draft)
        : refused(CODES.badRequest, invalidReason);
    if (answer !== null) draft.answers.push({ session, sequence, answer });
  }

  /** Returns null if the request was queued. */
  #execute(request: Request, index: number, draft: EffectsDraft): OperationResult | null {
    const { session, sequence, operation } = request;
    switch (operation.type) {
      case 'acquire':
        return this.#locks.acquire({ session, sequence, index, operation }, draft);
      case 'cancel': {
        const holder: Holder = { session, owner: operation.owner };
        return this.#locks.cancel(operation.lock, holder, groupByLock(request.unresponsive), draft);
      }
      case 'cancel-acquire':
        return this.#cancelAcquire(operation, session, groupByLock(request.unresponsive), draft);
      case 'release':
        return this.#locks.release(operation, session, groupByLock(request.unresponsive), draft);
      case 'force-release':
        return this.#locks.forceRelease(operation, groupByLock(request.unresponsive), draft);
      case 'once':
        return this.#once(operation, draft);
      case 'new-client-id':
        return this.#clientIds.issue(operation.sender, this.timeMs, () => this.#sessions.allocateId());
      case 'administer':
        return refused(CODES.inProgress, 'change-under-way');
      case 'close-session':
        this.#endSession(session, groupByLock(request.unresponsive), draft);
        return done();
      default:
        return this.#writes.execute(operation, draft);
    }
  }

  #once({ key, digest, operation }: Once, draft: EffectsDraft): OperationResult {
    const execute = (): OperationResult => this.#writes.execute(operation, draft);
    return typeof key === 'string'
      ? this.#idempotencyTable.once({ key, digest, operation }, execute)
      : this.#clientIds.once(key, digest, this.timeMs, execute);
  }

  #cancelAcquire(
    operation: CancelAcquire,
    session: number,
    unresponsive: UnresponsiveByLock,
    draft: EffectsDraft,
  ): OperationResult {
    const { lock, owner, sequence, slot } = operation;
    const acquire = { sequence, slot, answeredBelow: 0 };
    const state = this.#sessions.requestState(session, acquire);
    if (state.type === 'answered') return state.answer;
    if (state.type === 'unseen') {
      this.#sessions.begin(session, acquire);
      const answer = refused(CODES.notHolder, 'wait-cancelled');
      draft.answers.push({ session, sequence, answer });
      return answer;
    }
    const isWaiting = state.type === 'pending' && this.#locks.isWaiting(lock, { session, owner }, sequence);
    if (!isWaiting) return refused(CODES.badRequest, 'malformed');
    this.#locks.cancel(lock, { session, owner }, unresponsive, draft);
    return refused(CODES.notHolder, 'wait-cancelled');
  }
}

/** Returns the first `limit` items, but at least one if there is one, and whether there are more. */
function page<T>(items: Iterable<T>, limit: number): { items: T[]; more: boolean } {
  const pageItems: T[] = [];
  for (const item of items) {
    if (pageItems.length > 0 && pageItems.length >= limit) return { items: pageItems, more: true };
    pageItems.push(item);
  }
  return { items: pageItems, more: false };
}
