/**
 * Checks the state machine's invariants on its image. Tests call this after every step, and a machine calls it before
 * it loads a snapshot. A failed check means that no sequence of commands can have produced the state.
 */

import { assert } from '../base/assert.ts';
import { utf8Bytes } from '../base/bytes.ts';
import {
  CACHED_RESULT_TTL_MS,
  CLIENT_IDS_MAX,
  GRANTS_PER_SESSION_MAX,
  IDEMPOTENCY_TABLE_BYTES_MAX,
  KEYS_MAX,
  KV_CHANGES_BYTES_MAX,
  KV_CHANGES_KEPT,
  LEASES_MAX,
  LOG_MARKS_MAX,
  LOGS_MAX,
  SESSION_SLOTS_MAX,
  SESSION_WINDOW,
  SESSIONS_MAX,
  VALUES_BYTES_MAX,
  WAITERS_PER_LOCK_MAX,
} from '../base/limits.ts';
import { atOnce, each, type Steps } from '../base/steps.ts';
import type { Grant, KvChange, LogInfo, Waiter } from './commands.ts';
import { cachedResultBytes } from './idempotency-table.ts';
import { type LockImage, type MachineImage, type SessionImage, WEIGHTS } from './image.ts';
import { type HolderKey, holderKey, isCompatibleWith, lowestHolderLimit } from './lock-records.ts';

/** Checks the image, and that the machine's own indexes agree with it. */
export function checkMachine(machine: {
  image(): MachineImage;
  grant(token: number): Grant | null;
  session(session: number): { grants: Grant[]; waiters: Waiter[] } | null;
  readonly counts: { readonly grants: number; readonly waiters: number; readonly locks: number };
}): void {
  const image = machine.image();
  checkImage(image);
  let grants = 0;
  let waiters = 0;
  for (const lock of image.locks) {
    for (const grant of lock.grants) {
      const indexed = machine.grant(grant.token);
      assert(
        indexed?.lock === lock.lock,
        () => `token ${grant.token} of lock ${lock.lock} is missing from the token index`,
      );
      assert(indexed.owner === grant.owner, () => `token ${grant.token} is indexed under another owner`);
    }
    grants += lock.grants.length;
    waiters += lock.waiters.length;
  }
  assert(machine.counts.grants === grants, 'the grant count differs from the number of grants in the image');
  assert(
    machine.counts.waiters === waiters,
    'the waiter count differs from the number of waiters in the image',
  );
  assert(
    machine.counts.locks === image.locks.length,
    'the lock count differs from the number of locks in the image',
  );
  for (const { session } of image.sessions) {
    const sessionState = machine.session(session);
    assert(sessionState !== null, () => `session ${session} is in the image but not in the session table`);
    grants -= sessionState.grants.length;
    waiters -= sessionState.waiters.length;
  }
  assert(grants === 0, 'the sessions and the locks disagree about the grants');
  assert(waiters === 0, 'the sessions and the locks disagree about the waiters');
}

function checkImage(image: MachineImage): void {
  atOnce(checkImageInSteps(image));
}

export function* checkImageInSteps(image: MachineImage): Steps {
  const pending = yield* checkSessions(image);
  const tokens = yield* checkLocks(image, pending);
  yield* checkLogs(image);
  yield* checkKv(image);
  yield* checkEphemeralKeys(image, tokens);
  yield* checkIdempotencyTable(image);
  checkClientIds(image);
  yield* checkKeyExpiries(image);
}

/** Returns the pending requests as "session/sequence". Each of them must belong to a waiter. */
function* checkSessions(image: MachineImage): Steps<Set<string>> {
  const leases = image.sessions.filter(({ profile }) => profile === 'named-lease').length;
  assert(leases <= LEASES_MAX, 'too many leases');
  assert(image.sessions.length - leases <= SESSIONS_MAX, 'too many sessions');
  const pending = new Set<string>();
  const nonces = new Set<string>();
  let previous = 0;
  const check = (session: SessionImage): void => {
    assert(session.session > previous, () => `session ${session.session} is out of order`);
    assert(
      session.session < image.nextSession,
      () => `session id ${session.session} is not below the next session id, ${image.nextSession}`,
    );
    assert(!nonces.has(session.nonce), () => `session ${session.session} has a duplicate nonce`);
    nonces.add(session.nonce);
    previous = session.session;
    if (session.answeredBelow === null) checkTable(session);
    else checkWindow(session, session.answeredBelow);
    for (const { sequence, answer } of session.requests) {
      if (answer !== null) continue;
      const request = `${session.session}/${sequence}`;
      assert(!pending.has(request), () => `request ${request} is pending twice`);
      pending.add(request);
    }
  };
  yield* each(image.sessions, check, WEIGHTS.session);
  return pending;
}

function checkTable(session: SessionImage): void {
  let previous = -1;
  for (const { slot = -1, sequence } of session.requests) {
    assert(slot > previous, () => `slot ${slot} of session ${session.session} is out of order`);
    assert(slot < SESSION_SLOTS_MAX, () => `slot ${slot} of session ${session.session} is out of range`);
    assert(sequence >= 1, () => `slot ${slot} of session ${session.session} has no sequence number`);
    previous = slot;
  }
}

function checkWindow(session: SessionImage, answeredBelow: number): void {
  let previous = answeredBelow - 1;
  for (const { sequence } of session.requests) {
    assert(sequence > previous, () => `request ${sequence} of session ${session.session} is out of order`);
    assert(
      sequence < answeredBelow + SESSION_WINDOW,
      () => `request ${sequence} of session ${session.session} is above its window`,
    );
    previous = sequence;
  }
}

/** Returns the tokens of all grants. */
function* checkLocks(image: MachineImage, pending: Set<string>): Steps<ReadonlySet<number>> {
  const sessions = new Set(image.sessions.map(({ session }) => session));
  const tokens = new Set<number>();
  const positions = new Set<number>();
  const countsBySession = new Map<number, number>();
  let previous = '';
  const check = (lock: LockImage): void => {
    assert(lock.lock > previous, () => `lock ${lock.lock} is out of order`);
    previous = lock.lock;
    checkLock(lock);
    for (const grant of lock.grants) {
      assert(sessions.has(grant.session), () => `token ${grant.token} is held by an ended session`);
      assert(!tokens.has(grant.token), () => `token ${grant.token} was granted twice`);
      assert(
        grant.token < image.nextToken,
        () => `token ${grant.token} is not below the next fencing token, ${image.nextToken}`,
      );
      tokens.add(grant.token);
      countsBySession.set(grant.session, (countsBySession.get(grant.session) ?? 0) + 1);
    }
    for (const waiter of lock.waiters) {
      const request = `${waiter.session}/${waiter.sequence}`;
      assert(pending.delete(request), () => `waiter ${request} for ${lock.lock} has no pending request`);
      assert(!positions.has(waiter.place), () => `queue position ${waiter.place} is taken twice`);
      assert(
        waiter.place <= image.index,
        () => `queue position ${waiter.place} is above the last applied index`,
      );
      positions.add(waiter.place);
      countsBySession.set(waiter.session, (countsBySession.get(waiter.session) ?? 0) + 1);
    }
  };
  yield* each(image.locks, check, WEIGHTS.lock);
  assert(pending.size === 0, () => `request ${[...pending][0]} is pending but has no waiter`);
  for (const [session, count] of countsBySession) {
    assert(count <= GRANTS_PER_SESSION_MAX, () => `session ${session} has too many grants and waiters`);
  }
  return tokens;
}

function checkLock(lock: LockImage): void {
  assert(lock.grants.length > 0, () => `lock ${lock.lock} is free but was not removed`);
  assert(lock.waiters.length <= WAITERS_PER_LOCK_MAX, () => `lock ${lock.lock} has too many waiters`);
  const exclusive = lock.grants.some(({ mode }) => mode === 'exclusive');
  assert(
    !exclusive || lock.grants.length === 1,
    () => `lock ${lock.lock} has other holders besides its exclusive holder`,
  );
  assert(
    lock.grants.length <= lowestHolderLimit(lock.grants),
    () => `lock ${lock.lock} has more holders than slots`,
  );
  const head = lock.waiters[0];
  if (head !== undefined) {
    assert(
      !isCompatibleWith(lock.grants, head),
      () => `lock ${lock.lock} has a waiter that could be granted`,
    );
  }
  if (lock.grants.length + lock.waiters.length > 1) checkHoldersUnique(lock);
  let previous = 0;
  for (const { token, depth } of lock.grants) {
    assert(token > previous, () => `token ${token} of ${lock.lock} is out of order`);
    assert(depth >= 1, () => `token ${token} of ${lock.lock} has depth ${depth}`);
    previous = token;
  }
  previous = 0;
  for (const { place } of lock.waiters) {
    assert(place > previous, () => `queue of ${lock.lock} is out of order at ${place}`);
    previous = place;
  }
}

function checkHoldersUnique({ lock, grants, waiters }: LockImage): void {
  const keys = new Set<HolderKey>();
  for (const holder of [...grants, ...waiters]) {
    assert(
      !keys.has(holderKey(holder)),
      () => `owner ${holder.session}/${holder.owner} appears twice in lock ${lock}`,
    );
    keys.add(holderKey(holder));
  }
}

function* checkLogs(image: MachineImage): Steps {
  assert(image.logs.length <= LOGS_MAX, 'too many logs');
  const ids = new Set<number>();
  let previous = '';
  yield* each(image.logs, (log) => {
    assert(log.name > previous, () => `log ${log.name} is out of order`);
    assert(!ids.has(log.id), () => `log ${log.name} has a duplicate id`);
    assert(
      log.id < image.nextLog,
      () => `log ${log.name} has id ${log.id}, which is not below the next log id, ${image.nextLog}`,
    );
    previous = log.name;
    ids.add(log.id);
    checkLog(log);
  });
  checkRetention(image);
  yield* checkRecordTimes(image);
}

function* checkRecordTimes({ recordTimes, timeBounds, logs }: MachineImage): Steps {
  const counts = new Map(logs.map(({ name, count }) => [name, count]));
  let previous = '';
  yield* each(recordTimes, ({ log, spans, writers }) => {
    assert(log > previous, () => `the times of log ${log} are out of order`);
    const hasLastTime = writers === undefined ? spans.at(-1)?.isSorted === true : spans.length > 0;
    assert(hasLastTime, () => `the times of log ${log} do not end with a sorted span`);
    for (const [at, { from, minMs, maxMs }] of spans.entries()) {
      const end = spans[at + 1]?.from ?? counts.get(log) ?? 0;
      assert(from < end && minMs <= maxMs, () => `log ${log} has an empty span of times at ${from}`);
    }
    previous = log;
  });
  previous = '';
  yield* each(timeBounds, ({ log }) => {
    assert(log > previous && counts.has(log), () => `the time bound of log ${log} is out of place`);
    previous = log;
  });
}

function checkRetention({ keeps, logs, timeMs }: MachineImage): void {
  const counts = new Map(logs.map(({ name, count }) => [name, count]));
  let previous = '';
  for (const { log, newest, marks } of keeps) {
    assert(log > previous, () => `the retention of log ${log} is out of order`);
    assert(newest.before <= (counts.get(log) ?? -1), () => `log ${log} has a retention mark beyond its end`);
    assert(newest.timeMs <= timeMs, () => `log ${log} has a record that is newer than the cluster time`);
    assert(marks.length <= LOG_MARKS_MAX, () => `log ${log} has too many age marks`);
    previous = log;
  }
}

function checkLog(log: LogInfo): void {
  assert(log.start <= log.count, () => `log ${log.name} is trimmed beyond its end`);
  assert(log.bytes >= log.count, () => `log ${log.name} has an empty record`);
  assert(log.count > 0 || log.chain === 0, () => `log ${log.name} has a chain checksum but no records`);
}

function* checkKv(image: MachineImage): Steps {
  assert(image.entries.length <= KEYS_MAX, 'too many keys');
  assert(image.changes.length <= KV_CHANGES_KEPT, 'the history of key changes has too many entries');
  let previous = '';
  yield* each(image.entries, ({ key, revision }) => {
    assert(key > previous, () => `key ${key} is out of order`);
    assert(revision >= 1, () => `key ${key} has no revision`);
    assert(
      revision <= image.revision,
      () => `key ${key} has revision ${revision}, which is above the store's revision, ${image.revision}`,
    );
    previous = key;
  });
  assert(
    (yield* totalValueBytes(image.entries)) <= VALUES_BYTES_MAX,
    'the values exceed their total size limit',
  );
  assert(
    (yield* totalValueBytes(image.changes)) <= KV_CHANGES_BYTES_MAX,
    'the change history exceeds its size limit',
  );
  let revision = image.revision - image.changes.length;
  assert(revision >= 0, 'the change history has more entries than there are revisions');
  for (const change of image.changes) {
    revision++;
    assert(change.revision === revision, () => `the change at revision ${change.revision} is out of order`);
  }
}

function* totalValueBytes(values: readonly Pick<KvChange, 'value'>[]): Steps<number> {
  let bytes = 0;
  const add = ({ value }: Pick<KvChange, 'value'>): void => {
    bytes += utf8Bytes(value ?? '');
  };
  yield* each(values, add, WEIGHTS.value);
  return bytes;
}

function* checkEphemeralKeys({ ephemeralKeys, entries }: MachineImage, tokens: ReadonlySet<number>): Steps {
  if (ephemeralKeys.length === 0) return;
  const keys = new Set<string>();
  yield* each(entries, ({ key }) => keys.add(key));
  let previous = '';
  yield* each(ephemeralKeys, ({ key, token }) => {
    assert(key > previous, () => `ephemeral key ${key} is out of order`);
    assert(keys.has(key), () => `ephemeral key ${key} does not exist`);
    assert(tokens.has(token), () => `ephemeral key ${key} belongs to token ${token}, whose grant has ended`);
    previous = key;
  });
}

function checkClientIds({ clientIds, nextSession, timeMs }: MachineImage): void {
  assert(clientIds.length <= CLIENT_IDS_MAX, 'too many client ids');
  let previous = 0;
  for (const { clientId, usedAtMs } of clientIds) {
    assert(
      clientId < nextSession,
      () => `client id ${clientId} is not below the next id to be issued, ${nextSession}`,
    );
    assert(usedAtMs >= previous && usedAtMs <= timeMs, () => `client id ${clientId} is out of order`);
    previous = usedAtMs;
  }
}

function* checkKeyExpiries({ keyExpiries, entries }: MachineImage): Steps {
  if (keyExpiries.length === 0) return;
  const revisions = new Map<string, number>();
  yield* each(entries, ({ key, revision }) => revisions.set(key, revision));
  yield* each(keyExpiries, ({ key, revision }) =>
    assert(revisions.get(key) === revision, () => `key ${key} has changed since it got its TTL`),
  );
}

function* checkIdempotencyTable({ timeMs, cachedResults }: MachineImage): Steps {
  const keys = new Set<string>();
  let bytes = 0;
  let previous = Math.max(0, timeMs - CACHED_RESULT_TTL_MS + 1);
  yield* each(cachedResults, (answer) => {
    assert(!keys.has(answer.key), () => `idempotency key ${answer.key} has two cached results`);
    assert(answer.timeMs >= previous, () => `the result for idempotency key ${answer.key} is out of order`);
    assert(
      answer.timeMs <= timeMs,
      () => `the result for idempotency key ${answer.key} is newer than the cluster time`,
    );
    keys.add(answer.key);
    bytes += cachedResultBytes(answer);
    previous = answer.timeMs;
  });
  assert(bytes <= IDEMPOTENCY_TABLE_BYTES_MAX, 'the idempotency table exceeds its size limit');
}
