/**
 * Puts the operations on locks and logs in order by name, token and offset. Also checks the rules that need no search:
 * - An offset is given out once.
 * - A read shows what was appended.
 * - A first acquire gets a new token.
 * - On the one clock of a history, no two conflicting holders rely on a lock at the same time.
 */

import { capital, deed, quoted, soWas, span } from './describe.ts';
import { type Finding, finding, inTime } from './findings.ts';
import type { LostHold, Operation } from './history.ts';

type ActionOf<T extends Operation['action']['type']> = Extract<Operation['action'], { type: T }>;
export type Of<T extends Operation['action']['type']> = Operation & { readonly action: ActionOf<T> };

export interface LogLedger {
  readonly log: string;
  /** Acknowledged appends by offset. */
  readonly appends: Map<number, Of<'append'>>;
  readonly unknown: Of<'append'>[];
  readonly refused: Of<'append'>[];
  /** Reads that were answered. If a read was told that there is no such log, it found the log empty. */
  readonly reads: Of<'read'>[];
  /** Appends that were told that there is no such log. The log was empty then. */
  readonly absent: Of<'append'>[];
  /** By offset: the record, and the first read that shows it. */
  readonly seen: Map<number, { readonly data: string; readonly read: Of<'read'> }>;
}

export interface TokenLedger {
  readonly token: number;
  /** The acquire that was given this token first; null: none is known. */
  grant: Of<'acquire'> | null;
  /** Acquires by which the owner entered the lock again. */
  readonly entries: Of<'acquire'>[];
  readonly releases: Of<'release'>[];
  readonly appends: Of<'append'>[];
  /** Appends that were refused because the token was not current, and refused releases by the token's own client. */
  readonly refused: Operation[];
}

export interface LockLedger {
  readonly lock: string;
  readonly tokens: Map<number, TokenLedger>;
  readonly unknownAcquires: Of<'acquire'>[];
  readonly unknownReleases: Of<'release'>[];
  readonly lost: LostHold[];
  /** True if the checker chose an unanswered acquire as the grant of some token. Another choice might fit, too. */
  guessed: boolean;
}

export interface Ledger {
  readonly logs: ReadonlyMap<string, LogLedger>;
  readonly locks: ReadonlyMap<string, LockLedger>;
  /** Contradictions that were found while the operations were put in order. */
  readonly findings: readonly Finding[];
}

export function makeLedger(operations: readonly Operation[], lost: readonly LostHold[]): Ledger {
  const builder = new LedgerBuilder();
  for (const each of [...operations].sort(inTime)) builder.add(each);
  for (const each of lost) builder.lock(each.key).lost.push(each);
  builder.finish();
  return builder;
}

function tokenOf(lock: LockLedger, token: number): TokenLedger {
  let ledger = lock.tokens.get(token);
  if (ledger === undefined) {
    ledger = { token, grant: null, entries: [], releases: [], appends: [], refused: [] };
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
        guessed: false,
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
        absent: [],
        seen: new Map(),
      };
      this.logs.set(name, ledger);
    }
    return ledger;
  }

  add(operation: Operation): void {
    const { action } = operation;
    switch (action.type) {
      case 'acquire':
        return this.#acquire(operation as Of<'acquire'>);
      case 'release':
        return this.#release(operation as Of<'release'>);
      case 'append':
        return this.#append(operation as Of<'append'>);
      case 'read':
        return this.#read(operation as Of<'read'>);
      default:
    }
  }

  #acquire(acquire: Of<'acquire'>): void {
    const { action } = acquire;
    const lock = this.lock(acquire.key);
    if (acquire.outcome === 'unknown') lock.unknownAcquires.push(acquire);
    if (action.token === null) return;
    const token = tokenOf(lock, action.token);
    const { grant } = token;
    if (grant === null) token.grant = acquire;
    else if (grant.action.owner !== action.owner || (action.depth === 1 && grant.action.depth === 1)) {
      this.findings.push(
        finding(
          [
            `Token ${action.token} of lock ${acquire.key} was given out twice: ${deed(grant)}, and ${soWas(acquire, grant)}. Every grant has a token of its own.`,
          ],
          acquire,
          [grant],
        ),
      );
    } else if (action.depth > 1) token.entries.push(acquire);
    else {
      token.entries.push(grant);
      token.grant = acquire;
    }
  }

  #release(release: Of<'release'>): void {
    const lock = this.lock(release.key);
    if (release.outcome === 'unknown') lock.unknownReleases.push(release);
    else if (release.outcome === 'done') tokenOf(lock, release.action.token).releases.push(release);
    else if (release.code === 2) {
      this.#refused.push({ lock: release.key, token: release.action.token, operation: release });
    }
  }

  #append(append: Of<'append'>): void {
    const log = this.#log(append.key);
    const { lock, token, offset } = append.action;
    if (append.outcome === 'unknown') {
      log.unknown.push(append);
      return;
    }
    if (append.outcome === 'refused') {
      log.refused.push(append);
      if (append.code === 1) log.absent.push(append);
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
            `Offset ${offset} of log ${append.key} was given out twice: ${deed(other)}, and ${soWas(append, other)} with ${quoted(append.action.data)}. One of the two records is lost.`,
          ],
          append,
          [other],
        ),
      );
      return;
    }
    log.appends.set(offset as number, append);
    if (lock !== null) tokenOf(this.lock(lock), token as number).appends.push(append);
  }

  #read(read: Of<'read'>): void {
    const log = this.#log(read.key);
    if (read.outcome === 'unknown' || (read.outcome === 'refused' && read.code !== 1)) return;
    log.reads.push(read);
    const { from, limit, records } = read.action;
    if (limit !== null && records.length > limit) {
      this.findings.push(
        finding([`${capital(deed(read))}: ${records.length} records, but it asked for ${limit}.`], read, []),
      );
    }
    records.forEach(({ offset, data }, index) => {
      if (offset !== from + index) {
        this.findings.push(
          finding(
            [
              `${capital(deed(read))}, but offset ${offset} stands where offset ${from + index} must: ${offset > from + index ? 'records are missing between' : 'records are out of order or repeated'}.`,
            ],
            read,
            [log.appends.get(from + index)].filter((each) => each !== undefined),
          ),
        );
        return;
      }
      const earlier = log.seen.get(offset);
      if (earlier === undefined) log.seen.set(offset, { data, read });
      else if (earlier.data !== data) {
        this.findings.push(
          finding(
            [
              `Log ${read.key} changed at offset ${offset}: client ${earlier.read.client} found ${quoted(earlier.data)} there, client ${read.client} found ${quoted(data)}.`,
            ],
            read,
            [earlier.read],
          ),
        );
      }
    });
  }

  /** Does what is possible only once all grants are known. */
  finish(): void {
    for (const lock of this.locks.values()) for (const token of lock.tokens.values()) firstGrant(lock, token);
    for (const { lock, token, operation } of this.#refused) {
      const ledger = this.locks.get(lock)?.tokens.get(token);
      // A client does not know a token before its grant is answered. If the refusal came earlier, the client had
      // guessed the token.
      const known = [ledger?.grant ?? null, ...(ledger?.entries ?? [])].filter(
        (each) => each !== null && each.complete < operation.invoke,
      );
      // A shared token never appends. And a release is refused to every client but the holder.
      const says = known.some((each) =>
        operation.action.type === 'append'
          ? each?.action.shared === false
          : each?.client === operation.client,
      );
      // A handle that has given up its lock refuses by itself, without asking a server. So this says nothing about the
      // servers.
      const { lost } = this.lock(lock);
      const gaveUp = lost.some((each) => each.token === token && each.heldUntil <= operation.complete);
      if (says && !gaveUp) ledger?.refused.push(operation);
    }
  }
}

/**
 * Finds the first acquire of a token of which only re-entries were answered. It was an acquire of the same owner with
 * unknown outcome. If there is none, it was one of the re-entries, which found the lock free.
 *
 * An exclusive holder may enter the lock again shared, but a shared holder may not enter it again exclusively.
 */
function firstGrant(lock: LockLedger, token: TokenLedger): void {
  const { grant, entries } = token;
  if (grant === null || grant.action.depth === 1) return;
  const answered = [grant, ...entries];
  const exclusive = answered.find(({ action }) => !action.shared);
  const at = lock.unknownAcquires.findIndex(
    ({ action, invoke }) =>
      action.owner === grant.action.owner &&
      !(action.shared && exclusive !== undefined) &&
      answered.every(({ complete }) => invoke <= complete),
  );
  const [unknown] = at < 0 ? [] : lock.unknownAcquires.splice(at, 1);
  const first = unknown ?? exclusive ?? grant;
  token.grant = first;
  entries.splice(0, entries.length, ...answered.filter((each) => each !== first));
  if (unknown !== undefined) lock.guessed = true;
}

/** Returns the contradictions between two or three operations of one partition. */
export function ledgerFindings(ledger: Ledger): Finding[] {
  const findings = [...ledger.findings];
  for (const log of ledger.logs.values()) findings.push(...contentFindings(log));
  for (const lock of ledger.locks.values()) findings.push(...overlapFindings(lock));
  return findings;
}

/** Finds reads that show another record at an offset than the one that was acknowledged there. */
function contentFindings(log: LogLedger): Finding[] {
  const findings: Finding[] = [];
  const offsets = new Map<string, Of<'append'>>();
  for (const append of log.appends.values()) offsets.set(append.action.data, append);
  for (const [offset, { data, read }] of log.seen) {
    const append = log.appends.get(offset);
    if (append === undefined || append.action.data === data) continue;
    const origin = offsets.get(data);
    const moved =
      origin === undefined
        ? ''
        : ` ${capital(quoted(data))} was acknowledged at offset ${origin.action.offset} (client ${origin.client}).`;
    findings.push(
      finding(
        [`${capital(deed(append))}, but client ${read.client} found ${quoted(data)} there.${moved}`],
        read,
        origin === undefined ? [append] : [append, origin],
      ),
    );
  }
  return findings;
}

interface Hold {
  readonly grant: Of<'acquire'>;
  readonly token: number;
  /** If no end is known, this is the time at which the grant was answered. */
  readonly until: number;
  readonly ended: Of<'release'> | LostHold | null;
}

/**
 * A hold begins when the acquire completes. It ends just before the release is invoked, or just before `heldUntilNs`.
 * Conflicting holds must not overlap.
 */
function overlapFindings(lock: LockLedger): Finding[] {
  const findings: Finding[] = [];
  const longest: { exclusive: Hold | null; shared: Hold | null } = { exclusive: null, shared: null };
  for (const hold of holdsOf(lock)) {
    const { shared } = hold.grant.action;
    for (const other of shared ? [longest.exclusive] : [longest.exclusive, longest.shared]) {
      if (other !== null && hold.grant.complete < other.until) findings.push(overlap(lock.lock, other, hold));
    }
    const mode = shared ? 'shared' : 'exclusive';
    const so = longest[mode];
    if (so === null || hold.until > so.until) longest[mode] = hold;
  }
  return findings;
}

/**
 * Returns the holds whose duration is known, in the order of their grants. A holder relies on the lock until it asks
 * for the release, or until the deadline at which it gives up.
 *
 * If a holder did neither, its program died, and it claims only the moment of its grant. If its token was also refused,
 * it claims nothing: it was paused, and its lease may have been over when it heard of its grant.
 */
function holdsOf(lock: LockLedger): Hold[] {
  const holds: Hold[] = [];
  const unknown = Map.groupBy(lock.unknownReleases, ({ action }) => action.token);
  const lost = Map.groupBy(lock.lost, ({ token }) => token);
  for (const { token, grant: first, entries, releases, refused } of lock.tokens.values()) {
    if (first === null) continue;
    // The answer that the holder heard first. The first acquire itself may never have been answered.
    const grant = entries.reduce((a, b) => (b.complete < a.complete ? b : a), first);
    // Any client that knows the token can ask for a release, so only the holder's own requests count. And a client that
    // was refused asks for the release although it no longer relies on the lock.
    const own =
      refused.length > 0 ? [] : (unknown.get(token) ?? []).filter(({ client }) => client === grant.client);
    const last = [...releases, ...own].sort(inTime)[entries.length];
    const ends: (readonly [number, Hold['ended']])[] = last === undefined ? [] : [[last.invoke, last]];
    for (const each of lost.get(token) ?? []) ends.push([each.heldUntil, each]);
    const [end] = ends.sort(([a], [b]) => a - b);
    if (end === undefined) {
      if (refused.length === 0) holds.push({ grant, token, until: grant.complete, ended: null });
    } else if (end[0] > grant.complete) holds.push({ grant, token, until: end[0], ended: end[1] });
  }
  // If two clients heard of their grants at the same moment, the one with the lower token may have released the lock
  // before the other got it.
  return holds.sort((a, b) => a.grant.complete - b.grant.complete || a.token - b.token);
}

function overlap(lock: string, first: Hold, second: Hold): Finding {
  const togetherNs = Math.min(first.until, second.until) - second.grant.complete;
  const lasted = togetherNs > 0 ? ` for ${span(togetherNs)}` : '';
  const isLost = (each: Hold['ended']): each is LostHold => each !== null && 'heldUntil' in each;
  const end = isLost(first.ended) ? 'until its deadline' : 'until it asked for its release';
  const ends = [first.ended, second.ended];
  return finding(
    [
      `Lock ${lock} had two holders at once${lasted}: client ${first.grant.client} (token ${first.token}) counted on it ${end}, and client ${second.grant.client} was granted it with token ${second.token} before that.`,
    ],
    second.grant,
    [first.grant, ...ends.filter((each): each is Of<'release'> => each !== null && !isLost(each))],
    ends.filter(isLost),
  );
}
