/**
 * Indexes lock and log operations by name, fencing token and offset, and checks the rules that need no search:
 * - Each offset is assigned once.
 * - A read returns what was appended.
 * - An acquire that is not a re-entry gets a new token.
 * - On the history's global clock, two conflicting holders never rely on a lock at the same time.
 */

import { capitalize, describeOperation, formatSpan, quote } from './describe.ts';
import { compareByInvocation, type Finding, finding } from './findings.ts';
import type { LostHold, Operation } from './history.ts';

type ActionOf<T extends Operation['action']['type']> = Extract<Operation['action'], { type: T }>;
export type OperationOf<T extends Operation['action']['type']> = Operation & { readonly action: ActionOf<T> };

export interface LogLedger {
  readonly log: string;
  /** Acknowledged appends by offset. */
  readonly appends: Map<number, OperationOf<'append'>>;
  /** Appends whose outcome is unknown. */
  readonly unknown: OperationOf<'append'>[];
  readonly refused: OperationOf<'append'>[];
  /** Completed reads. A read that failed because the log did not exist counts as a read of an empty log. */
  readonly reads: OperationOf<'read'>[];
  /** Appends that failed because the log did not exist. Each observed an empty log. */
  readonly appendsToMissingLog: OperationOf<'append'>[];
  /** By offset: the record's data and the first read that returned it. */
  readonly observedRecords: Map<number, { readonly data: string; readonly read: OperationOf<'read'> }>;
}

export interface TokenLedger {
  readonly token: number;
  /** The acquire that first received this token, or null if the history has none. */
  grant: OperationOf<'acquire'> | null;
  /** The owner's re-entrant acquires. */
  readonly reentries: OperationOf<'acquire'>[];
  readonly releases: OperationOf<'release'>[];
  readonly appends: OperationOf<'append'>[];
  /** Appends that were refused because the token was not current, and refused releases by the token's own client. */
  readonly refused: Operation[];
}

export interface LockLedger {
  readonly lock: string;
  readonly tokens: Map<number, TokenLedger>;
  readonly unknownAcquires: OperationOf<'acquire'>[];
  readonly unknownReleases: OperationOf<'release'>[];
  readonly lost: LostHold[];
  /** True if the checker attributed a token to an acquire with unknown outcome. Another choice might also fit. */
  hasGuessedGrant: boolean;
}

export interface Ledger {
  readonly logs: ReadonlyMap<string, LogLedger>;
  readonly locks: ReadonlyMap<string, LockLedger>;
  /** Violations found during indexing. */
  readonly findings: readonly Finding[];
}

export function makeLedger(operations: readonly Operation[], lost: readonly LostHold[]): Ledger {
  const builder = new LedgerBuilder();
  for (const each of [...operations].sort(compareByInvocation)) builder.add(each);
  for (const each of lost) builder.lock(each.key).lost.push(each);
  builder.finish();
  return builder;
}

function ensureTokenLedger(lock: LockLedger, token: number): TokenLedger {
  let ledger = lock.tokens.get(token);
  if (ledger === undefined) {
    ledger = { token, grant: null, reentries: [], releases: [], appends: [], refused: [] };
    lock.tokens.set(token, ledger);
  }
  return ledger;
}

class LedgerBuilder implements Ledger {
  readonly logs = new Map<string, LogLedger>();
  readonly locks = new Map<string, LockLedger>();
  readonly findings: Finding[] = [];
  readonly #refused: { readonly lock: string; readonly token: number; readonly operation: Operation }[] = [];

  lock(name: string): LockLedger {
    let ledger = this.locks.get(name);
    if (ledger === undefined) {
      ledger = {
        lock: name,
        tokens: new Map(),
        unknownAcquires: [],
        unknownReleases: [],
        lost: [],
        hasGuessedGrant: false,
      };
      this.locks.set(name, ledger);
    }
    return ledger;
  }

  #log(name: string): LogLedger {
    let ledger = this.logs.get(name);
    if (ledger === undefined) {
      ledger = {
        log: name,
        appends: new Map(),
        unknown: [],
        refused: [],
        reads: [],
        appendsToMissingLog: [],
        observedRecords: new Map(),
      };
      this.logs.set(name, ledger);
    }
    return ledger;
  }

  add(operation: Operation): void {
    const { action } = operation;
    switch (action.type) {
      case 'acquire':
        return this.#acquire(operation as OperationOf<'acquire'>);
      case 'release':
        return this.#release(operation as OperationOf<'release'>);
      case 'append':
        return this.#append(operation as OperationOf<'append'>);
      case 'read':
        return this.#read(operation as OperationOf<'read'>);
      default:
    }
  }

  #acquire(acquire: OperationOf<'acquire'>): void {
    const { action } = acquire;
    const lock = this.lock(acquire.key);
    if (acquire.outcome === 'unknown') lock.unknownAcquires.push(acquire);
    if (action.token === null) return;
    const token = ensureTokenLedger(lock, action.token);
    const { grant } = token;
    if (grant === null) token.grant = acquire;
    else if (grant.action.owner !== action.owner || (action.depth === 1 && grant.action.depth === 1)) {
      this.findings.push(
        finding(
          [
            `Token ${action.token} of lock ${acquire.key} was issued twice: ${describeOperation(grant)}, and ${describeOperation(acquire)}. Every grant must have a unique token.`,
          ],
          acquire,
          [grant],
        ),
      );
    } else if (action.depth > 1) token.reentries.push(acquire);
    else {
      token.reentries.push(grant);
      token.grant = acquire;
    }
  }

  #release(release: OperationOf<'release'>): void {
    const lock = this.lock(release.key);
    if (release.outcome === 'unknown') lock.unknownReleases.push(release);
    else if (release.outcome === 'done') ensureTokenLedger(lock, release.action.token).releases.push(release);
    else if (release.code === 2) {
      this.#refused.push({ lock: release.key, token: release.action.token, operation: release });
    }
  }

  #append(append: OperationOf<'append'>): void {
    const log = this.#log(append.key);
    const { lock, token, offset } = append.action;
    if (append.outcome === 'unknown') {
      log.unknown.push(append);
      return;
    }
    if (append.outcome === 'refused') {
      log.refused.push(append);
      if (append.code === 1) log.appendsToMissingLog.push(append);
      if (append.code === 2 && lock !== null && token !== null) {
        this.#refused.push({ lock, token, operation: append });
      }
      return;
    }
    const other = log.appends.get(offset as number);
    if (other !== undefined) {
      this.findings.push(
        finding(
          [
            `Offset ${offset} of log ${append.key} was assigned twice: ${describeOperation(other)}, and ${describeOperation(append)}. One of the two records is lost.`,
          ],
          append,
          [other],
        ),
      );
      return;
    }
    log.appends.set(offset as number, append);
    if (lock !== null) ensureTokenLedger(this.lock(lock), token as number).appends.push(append);
  }

  #read(read: OperationOf<'read'>): void {
    const log = this.#log(read.key);
    if (read.outcome === 'unknown' || (read.outcome === 'refused' && read.code !== 1)) return;
    log.reads.push(read);
    const { from, limit, records } = read.action;
    if (limit !== null && records.length > limit) {
      this.findings.push(
        finding(
          [
            `${capitalize(describeOperation(read))}: ${records.length} records, although its limit was ${limit}.`,
          ],
          read,
          [],
        ),
      );
    }
    records.forEach(({ offset, data }, index) => {
      if (offset !== from + index) {
        this.findings.push(
          finding(
            [
              `${capitalize(describeOperation(read))}, but it returned offset ${offset} instead of offset ${from + index}: ${offset > from + index ? 'records are missing' : 'records are out of order or repeated'}.`,
            ],
            read,
            [log.appends.get(from + index)].filter((each) => each !== undefined),
          ),
        );
        return;
      }
      const earlier = log.observedRecords.get(offset);
      if (earlier === undefined) log.observedRecords.set(offset, { data, read });
      else if (earlier.data !== data) {
        this.findings.push(
          finding(
            [
              `Log ${read.key} changed at offset ${offset}: client ${earlier.read.client} found ${quote(earlier.data)} there, client ${read.client} found ${quote(data)}.`,
            ],
            read,
            [earlier.read],
          ),
        );
      }
    });
  }

  /** Runs the steps that require all grants to be indexed. */
  finish(): void {
    for (const lock of this.locks.values())
      for (const token of lock.tokens.values()) resolveInitialGrant(lock, token);
    for (const { lock, token, operation } of this.#refused) {
      const ledger = this.locks.get(lock)?.tokens.get(token);
      // A client learns its token from the response to its acquire. If a request with that token was rejected before
      // this response, the sender had guessed the token, and the rejection proves nothing.
      const priorGrants = [ledger?.grant ?? null, ...(ledger?.reentries ?? [])].filter(
        (each) => each !== null && each.complete < operation.invoke,
      );
      // A shared token can never append, and only the holder can release, so other rejections prove nothing.
      const isConclusive = priorGrants.some((each) =>
        operation.action.type === 'append'
          ? each?.action.shared === false
          : each?.client === operation.client,
      );
      // The client library rejects calls on a lost lock without contacting a server, so such a rejection proves
      // nothing.
      const { lost } = this.lock(lock);
      const wasLost = lost.some((each) => each.token === token && each.heldUntil <= operation.complete);
      if (isConclusive && !wasLost) ledger?.refused.push(operation);
    }
  }
}

/**
 * Finds the initial acquire of a token for which only re-entrant acquires completed. The initial one is an acquire with
 * unknown outcome by the same owner or, if there is none, a re-entrant acquire that found the lock free.
 *
 * An exclusive holder may re-enter in shared mode, but a shared holder may not re-enter in exclusive mode.
 */
function resolveInitialGrant(lock: LockLedger, token: TokenLedger): void {
  const { grant, reentries } = token;
  if (grant === null || grant.action.depth === 1) return;
  const completed = [grant, ...reentries];
  const exclusive = completed.find(({ action }) => !action.shared);
  const at = lock.unknownAcquires.findIndex(
    ({ action, invoke }) =>
      action.owner === grant.action.owner &&
      !(action.shared && exclusive !== undefined) &&
      completed.every(({ complete }) => invoke <= complete),
  );
  const [unknown] = at < 0 ? [] : lock.unknownAcquires.splice(at, 1);
  const first = unknown ?? exclusive ?? grant;
  token.grant = first;
  reentries.splice(0, reentries.length, ...completed.filter((each) => each !== first));
  if (unknown !== undefined) lock.hasGuessedGrant = true;
}

/** Returns the violations that involve only two or three operations of a partition. */
export function ledgerFindings(ledger: Ledger): Finding[] {
  const findings = [...ledger.findings];
  for (const log of ledger.logs.values()) findings.push(...contentFindings(log));
  for (const lock of ledger.locks.values()) findings.push(...overlapFindings(lock));
  return findings;
}

/** Finds reads that return a different record than the one acknowledged at that offset. */
function contentFindings(log: LogLedger): Finding[] {
  const findings: Finding[] = [];
  const appendsByData = new Map<string, OperationOf<'append'>>();
  for (const append of log.appends.values()) appendsByData.set(append.action.data, append);
  for (const [offset, { data, read }] of log.observedRecords) {
    const append = log.appends.get(offset);
    if (append === undefined || append.action.data === data) continue;
    const origin = appendsByData.get(data);
    const originNote =
      origin === undefined
        ? ''
        : ` ${capitalize(quote(data))} was acknowledged at offset ${origin.action.offset} (client ${origin.client}).`;
    findings.push(
      finding(
        [
          `${capitalize(describeOperation(append))}, but client ${read.client} found ${quote(data)} there.${originNote}`,
        ],
        read,
        origin === undefined ? [append] : [append, origin],
      ),
    );
  }
  return findings;
}

interface Hold {
  readonly grant: OperationOf<'acquire'>;
  readonly token: number;
  /** The end of the hold, or the completion time of the grant if the end is unknown. */
  readonly until: number;
  readonly endedBy: OperationOf<'release'> | LostHold | null;
}

/**
 * A hold begins when the acquire completes. It ends just before the release is invoked, or just before `heldUntilNs`.
 * Conflicting holds must not overlap.
 */
function overlapFindings(lock: LockLedger): Finding[] {
  const findings: Finding[] = [];
  const latestEnding: { exclusive: Hold | null; shared: Hold | null } = { exclusive: null, shared: null };
  for (const hold of knownHolds(lock)) {
    const { shared } = hold.grant.action;
    for (const other of shared ? [latestEnding.exclusive] : [latestEnding.exclusive, latestEnding.shared]) {
      if (other !== null && hold.grant.complete < other.until)
        findings.push(overlapFinding(lock.lock, other, hold));
    }
    const mode = shared ? 'shared' : 'exclusive';
    const current = latestEnding[mode];
    if (current === null || hold.until > current.until) latestEnding[mode] = hold;
  }
  return findings;
}

/**
 * Returns the holds of known duration, in grant order. A holder relies on the lock until it invokes the release or its
 * lease deadline passes.
 *
 * If the history shows neither, the holder crashed, and the hold covers only the instant of the grant. If its token was
 * also rejected, there is no hold: the client was paused, and its lease may have expired before it saw the grant.
 */
function knownHolds(lock: LockLedger): Hold[] {
  const holds: Hold[] = [];
  const unknown = Map.groupBy(lock.unknownReleases, ({ action }) => action.token);
  const lost = Map.groupBy(lock.lost, ({ token }) => token);
  for (const { token, grant: first, reentries, releases, refused } of lock.tokens.values()) {
    if (first === null) continue;
    // The first response that the holder received. The initial acquire may never have completed.
    const grant = reentries.reduce((a, b) => (b.complete < a.complete ? b : a), first);
    // Any client that knows the token can request a release, so only the holder's own requests count. A client whose
    // token was rejected still sends a release, although it no longer relies on the lock.
    const ownReleases =
      refused.length > 0 ? [] : (unknown.get(token) ?? []).filter(({ client }) => client === grant.client);
    const last = [...releases, ...ownReleases].sort(compareByInvocation)[reentries.length];
    const ends: (readonly [number, Hold['endedBy']])[] = last === undefined ? [] : [[last.invoke, last]];
    for (const each of lost.get(token) ?? []) ends.push([each.heldUntil, each]);
    const [end] = ends.sort(([a], [b]) => a - b);
    if (end === undefined) {
      if (refused.length === 0) holds.push({ grant, token, until: grant.complete, endedBy: null });
    } else if (end[0] > grant.complete) holds.push({ grant, token, until: end[0], endedBy: end[1] });
  }
  // If two grants completed at the same time, the holder of the lower token may have released the lock before the other
  // acquired it.
  return holds.sort((a, b) => a.grant.complete - b.grant.complete || a.token - b.token);
}

function overlapFinding(lock: string, first: Hold, second: Hold): Finding {
  const overlapNs = Math.min(first.until, second.until) - second.grant.complete;
  const durationText = overlapNs > 0 ? ` for ${formatSpan(overlapNs)}` : '';
  const isLost = (each: Hold['endedBy']): each is LostHold => each !== null && 'heldUntil' in each;
  const end = isLost(first.endedBy) ? 'until its deadline' : 'until it requested the release';
  const ends = [first.endedBy, second.endedBy];
  return finding(
    [
      `Lock ${lock} had two holders at once${durationText}: client ${first.grant.client} (token ${first.token}) relied on it ${end}, and client ${second.grant.client} was granted it with token ${second.token} before that.`,
    ],
    second.grant,
    [first.grant, ...ends.filter((each): each is OperationOf<'release'> => each !== null && !isLost(each))],
    ends.filter(isLost),
  );
}
