/**
 * The table of operations that the simulation draws from. A new library method or option needs a row here, or must be
 * used by an existing operation: test/sim/api/library.integration.ts fails until it is.
 */

import type { Feature, Plan } from '../plan.ts';
import type { User } from '../user.ts';
import { LOGS } from '../workload.ts';
import { useCoursework } from './coursework.ts';
import { makeInvalidCall, misuseSession, sendInvalidRequest } from './invalid.ts';
import { acquireAfterExpiry, acquireManyLeases, useLease } from './leases.ts';
import { acquire, acquireMany, forceRelease, listLocks, reconnect, reenter, release } from './locks.ts';
import {
  changeMembers,
  connectMany,
  injectFault,
  monitor,
  removeDuringOutage,
  useRestrictedKey,
} from './operator.ts';
import { get, list, listLogs, page, read, readByTime, snapshot, tail, watch } from './reads.ts';
import { appendTooLate, appendWithTimes, readBackwards, readMerged } from './record-times.ts';
import * as requests from './requests.ts';
import { readTrimmedPeriod } from './trimmed-periods.ts';
import * as writes from './writes.ts';

type Operation = (user: User) => Promise<unknown>;

const writeOperation =
  (draw: (user: User) => requests.Request): Operation =>
  (user) =>
    writes.write(user, draw(user));

function drawTrim({ prng, workload }: User): requests.Request {
  const log = prng.pick(LOGS);
  return requests.trimLog(log, prng.between(0, (workload.lastSeenOffsets.get(log) ?? 0) + 3));
}

/** Each row: the feature that enables the operation, its weight, and the operation. */
const OPERATIONS: readonly (readonly [Feature, number, Operation])[] = [
  ['keys', 8, writeOperation((user) => requests.singleWrite(user, requests.drawChange(user)))],
  ['keys', 3, get],
  ['keys', 1, list],
  ['keys', 1, snapshot],
  ['keys', 1, page],
  ['keys', 1, reconnect],
  ['transactions', 6, writeOperation(requests.drawTransaction)],
  ['transactions', 1, list],
  ['many-keys', 12, writeOperation(requests.drawManyKeys)],
  ['many-keys', 3, list],
  ['many-keys', 3, snapshot],
  ['many-keys', 1, writes.createManyLogs],
  ['watches', 3, watch],
  ['logs', 8, writeOperation((user) => requests.singleWrite(user, requests.drawAppend(user)))],
  ['logs', 1, writeOperation(requests.drawCreateLog)],
  ['logs', 1, writeOperation(({ prng }) => requests.deleteLog(prng.pick(LOGS)))],
  ['logs', 2, writeOperation(drawTrim)],
  ['logs', 3, read],
  ['logs', 1, tail],
  ['logs', 1, readByTime],
  ['logs', 2, readTrimmedPeriod],
  ['logs', 1, listLogs],
  ['record-times', 12, appendWithTimes],
  ['record-times', 1, appendTooLate],
  ['record-times', 4, readBackwards],
  ['record-times', 3, readMerged],
  ['record-times', 2, readByTime],
  ['record-times', 2, readTrimmedPeriod],
  ['retention', 1, writeOperation((user) => requests.keepLog(user.prng.pick(LOGS), requests.drawKeep(user)))],
  ['idempotency', 3, writes.retry],
  ['client-ids', 2, writes.newClientId],
  ['client-ids', 3, writes.retry],
  ['bursts', 3, writes.burst],
  ['concurrent-appends', 8, writes.appendConcurrently],
  ['locks', 6, acquire],
  ['locks', 4, release],
  ['locks', 1, reenter],
  ['locks', 1, forceRelease],
  ['locks', 1, listLocks],
  ['leases', 10, useLease],
  ['leases', 1, listLocks],
  ['leases', 1, acquireAfterExpiry],
  ['many-grants', 1, acquireMany],
  ['many-grants', 1, acquireManyLeases],
  ['many-grants', 1, reconnect],
  ['many-clients', 1, connectMany],
  ['coursework', 2, useCoursework],
  ['observers', 4, monitor],
  ['observers', 1, useRestrictedKey],
  ['observers', 1, injectFault],
  ['invalid-requests', 4, makeInvalidCall],
  ['invalid-requests', 3, sendInvalidRequest],
  ['invalid-requests', 1, misuseSession],
  ['members', 3, changeMembers],
  ['members', 1, removeDuringOutage],
  ['injected-faults', 3, (user) => Promise.all([injectFault(user), injectFault(user)])],
];

/** Returns the operations that a plan enables, each repeated according to its weight. */
export function weightedOperations({ features }: Plan): Operation[] {
  return OPERATIONS.flatMap(([feature, weight, operation]) =>
    features.includes(feature) ? Array<Operation>(weight).fill(operation) : [],
  );
}
