/**
 * Tests one candidate explanation of a lock-and-log partition. Each operation that took effect becomes a node, and each
 * ordering rule an edge. `Precedence` decides whether every node can get a linearization point. If not, the violation
 * is reduced to operations that constrain each other directly.
 */

import { READ_RECORDS_DEFAULT } from '../core/base/limits.ts';
import { capital, deed, span } from './describe.ts';
import { Facts } from './facts.ts';
import { type Finding, finding, inTime } from './findings.ts';
import type { Operation } from './history.ts';
import type { Ledger, LockLedger, LogLedger, Of, TokenLedger } from './ledger.ts';
import { Precedence } from './precedence.ts';

/** A hypothesis about the operations with unknown outcome: which of them took effect, and with which results. */
export interface Assumption {
  /** By log and offset: the append that is assumed to have written the record. */
  readonly records: ReadonlyMap<string, ReadonlyMap<number, Of<'append'>>>;
  /** By lock and token: the acquire assumed to have received the token. An acquire with line 0 is synthetic. */
  readonly grants: ReadonlyMap<string, ReadonlyMap<number, Of<'acquire'>>>;
}

/** Returns the violation under this assumption, or null if all operations can be linearized. */
export function contradiction(ledger: Ledger, assumption: Assumption): Finding | null {
  return new LockOrder(ledger, assumption).finding();
}

class LockOrder {
  readonly #precedence = new Precedence();
  readonly #nodes = new Map<Operation, number>();
  readonly #operations: (Operation | null)[] = [];
  readonly #facts = new Facts();
  readonly #assumption: Assumption;
  readonly #findings: Finding[] = [];
  /**
   * Maps an operation to the operation that a report must include as evidence. An operation with unknown outcome took
   * effect if a read returns its record or its token was used. A rejection shows that a grant ended, so its evidence is
   * the grant.
   */
  readonly #evidence = new Map<Operation, Operation>();

  constructor(ledger: Ledger, assumption: Assumption) {
    this.#assumption = assumption;
    const assumedUses = new Map<string, Map<number, Of<'append'>[]>>();
    for (const log of ledger.logs.values()) this.#log(log, assumedUses);
    for (const lock of ledger.locks.values()) this.#lock(lock, assumedUses.get(lock.lock) ?? new Map());
  }

  finding(): Finding | null {
    if (this.#findings.length > 0) return this.#findings[0] as Finding;
    const placement = this.#precedence.place();
    if (placement.type === 'possible') return null;
    if (placement.type === 'late') {
      let best: Operation[] | null = null;
      for (const chain of placement.chains) {
        const way = this.#direct(this.#named(chain));
        if (best === null || way.length < best.length) best = way;
      }
      return this.#lateFinding(best as Operation[]);
    }
    let best: Operation[] | null = null;
    for (const circle of placement.circles) {
      const way = this.#directCircle(this.#named(circle));
      if (best === null || way.length < best.length) best = way;
    }
    return this.#circleFinding(best as Operation[]);
  }

  // --- nodes and edges ----------------------------------------------------------------------------------------------

  #node(operation: Operation): number {
    let node = this.#nodes.get(operation);
    if (node === undefined) {
      node = this.#precedence.add(operation.invoke, operation.complete);
      this.#nodes.set(operation, node);
      this.#operations.push(operation.line === 0 ? null : operation);
    }
    return node;
  }

  #joint(): number {
    this.#operations.push(null);
    return this.#precedence.add();
  }

  #edge(first: Operation, second: Operation): void {
    if (first !== second) this.#precedence.edge(this.#node(first), this.#node(second));
  }

  #log(log: LogLedger, assumedUses: Map<string, Map<number, Of<'append'>[]>>): void {
    const records = new Map<number, Of<'append'>>(log.appends);
    for (const [offset, append] of this.#assumption.records.get(log.log) ?? []) {
      records.set(offset, append);
      const shown = log.seen.get(offset);
      if (shown !== undefined) this.#evidence.set(append, shown.read);
      const { lock, token } = append.action;
      if (lock === null || token === null) continue;
      const uses = assumedUses.get(lock) ?? new Map<number, Of<'append'>[]>();
      uses.set(token, [...(uses.get(token) ?? []), append]);
      assumedUses.set(lock, uses);
    }
    for (const [offset, append] of records) {
      this.#facts.add(append, { type: 'record', log: log.log, offset });
      const next = records.get(offset + 1);
      if (next !== undefined) this.#edge(append, next);
      else this.#node(append);
    }
    const view = (operation: Operation, seen: number, end: number): void => {
      this.#facts.add(operation, { type: 'view', log: log.log, seen, end });
      const last = seen > 0 ? records.get(seen - 1) : undefined;
      if (last !== undefined) this.#edge(last, operation);
      const next = records.get(end);
      if (next !== undefined) this.#edge(operation, next);
    };
    for (const append of log.absent) view(append, 0, 0);
    for (const read of log.reads) {
      const { from, limit, records: shown } = read.action;
      if (read.outcome === 'refused') view(read, 0, 0);
      else {
        const seen = shown.length === 0 ? 0 : from + shown.length;
        view(
          read,
          seen,
          shown.length < (limit ?? READ_RECORDS_DEFAULT) ? from + shown.length : Number.POSITIVE_INFINITY,
        );
      }
    }
  }

  #lock(lock: LockLedger, assumedUses: ReadonlyMap<number, readonly Of<'append'>[]>): void {
    const assumedGrants = this.#assumption.grants.get(lock.lock);
    const numbers = new Set([...lock.tokens.keys(), ...assumedUses.keys()]);
    const empty = { grant: null, entries: [], releases: [], appends: [], refused: [] };
    const tokens = [...numbers]
      .sort((a, b) => a - b)
      .map((token) => {
        const ledger: TokenLedger = lock.tokens.get(token) ?? { token, ...empty };
        const grant = ledger.grant ?? assumedGrants?.get(token) ?? null;
        return { ledger, grant, appends: [...ledger.appends, ...(assumedUses.get(token) ?? [])] };
      })
      // A token that was neither granted nor accepted adds no constraint.
      .filter((each) => each.grant !== null);
    const overs: { node: number; shared: boolean }[] = [];
    let last: Operation | null = null;
    for (const { ledger, grant, appends } of tokens) {
      if (grant === null) continue;
      const use = appends[0] ?? ledger.releases[0];
      if (ledger.grant === null && use !== undefined) this.#evidence.set(grant, use);
      const shared = grant.action.shared;
      if (shared) this.#shared(lock, grant, [...appends, ...ledger.entries]);
      const over = this.#token({ lock, ledger, grant, appends });
      if (last !== null) this.#edge(last, grant);
      last = grant;
      // Shared holds may overlap until the next exclusive grant.
      const conflicting = shared ? overs.filter((each) => !each.shared) : overs;
      for (const { node } of conflicting) this.#precedence.edge(node, this.#node(grant));
      const left = shared ? overs.filter((each) => each.shared) : [];
      overs.splice(0, overs.length, ...left, { node: over, shared });
    }
  }

  /** A shared holder can neither append nor re-enter in exclusive mode. */
  #shared(lock: LockLedger, grant: Operation, uses: readonly (Of<'append'> | Of<'acquire'>)[]): void {
    const use = uses.find(({ action }) => action.type === 'append' || !action.shared);
    if (use === undefined) return;
    const [how, rule] =
      use.action.type === 'append'
        ? ['', 'Only an exclusive token may append.']
        : [' exclusively', 'Only an exclusive holder may do that.'];
    const sentence = `${capital(deed(use))}${how}, but that token holds lock ${lock.lock} shared. ${rule}`;
    this.#findings.push(this.#made([sentence], use, [grant, use]));
  }

  /** Orders all operations of one token. Returns the virtual node after which the token is invalid. */
  #token(of: {
    readonly lock: LockLedger;
    readonly ledger: TokenLedger;
    readonly grant: Of<'acquire'>;
    readonly appends: readonly Of<'append'>[];
  }): number {
    const { lock, ledger, grant, appends } = of;
    const { token, releases, refused } = ledger;
    const shared = grant.action.shared;
    const fact = { lock: lock.lock, token, shared };
    const over = this.#joint();
    const end = this.#releases(of);
    this.#facts.add(grant, { type: 'grant', ...fact });
    this.#precedence.edge(this.#node(grant), over);
    for (const use of [...ledger.entries, ...appends, ...releases]) {
      this.#facts.add(use, { type: use === end ? 'end' : 'use', ...fact });
      this.#edge(grant, use);
      this.#precedence.edge(this.#node(use), over);
      if (end !== null) this.#edge(use, end);
    }
    for (const refusal of refused) {
      this.#facts.add(refusal, { type: 'refusal', ...fact });
      this.#evidence.set(refusal, grant);
      this.#precedence.edge(over, this.#node(refusal));
    }
    return over;
  }

  /**
   * Returns the release that ended a token, or null. A token ends when it has as many releases as acquires. Each
   * acquire precedes its release.
   */
  #releases(of: {
    readonly lock: LockLedger;
    readonly ledger: TokenLedger;
    readonly grant: Of<'acquire'>;
  }): Of<'release'> | null {
    const { lock, ledger, grant } = of;
    const releases = [...ledger.releases].sort((a, b) => a.complete - b.complete || a.line - b.line);
    if (releases.length === 0) return null;
    const entries = this.#entriesFor(releases, of);
    if (releases.length > entries.length) {
      const times = entries.length === 1 ? 'once' : `${entries.length} times`;
      const last = releases.at(-1) as Operation;
      this.#findings.push(
        finding(
          [
            `Token ${ledger.token} of lock ${lock.lock} was acquired ${times}, but released ${releases.length} times: ${deed(last)} although the token was no longer valid.`,
          ],
          last,
          [...entries, ...releases],
        ),
      );
      return null;
    }
    releases.forEach((release, index) => {
      const entry = entries[index + 1] ?? (entries.at(-1) as Operation);
      if (entry === grant) return;
      this.#edge(grant, entry);
      this.#edge(entry, release);
      this.#facts.pair(entry, release, 'a lock is acquired before it is released');
    });
    return releases.length === entries.length ? (releases.at(-1) as Of<'release'>) : null;
  }

  /**
   * Returns the acquires that the releases undo, in chronological order. A release that does not end the token must be
   * preceded by one more acquire.
   *
   * Includes as many re-entries with unknown outcome as were invoked early enough. They may keep the token valid, which
   * permits more orders.
   */
  #entriesFor(
    releases: readonly Of<'release'>[],
    of: { readonly lock: LockLedger; readonly ledger: TokenLedger; readonly grant: Of<'acquire'> },
  ): Of<'acquire'>[] {
    const { lock, ledger, grant } = of;
    const known = [grant, ...ledger.entries];
    const unknown = lock.unknownAcquires
      .filter(({ action }) => action.depth > 1 && action.owner === grant.action.owner)
      .sort(inTime);
    for (let count = unknown.length; count > 0; count--) {
      const entries = [...known, ...unknown.slice(0, count)].sort(inTime);
      const inTimeFor = (release: Of<'release'>, index: number): boolean => {
        const entry = entries[index + 1] ?? entries[releases.length - 1];
        return entry !== undefined && entry.invoke <= release.complete;
      };
      if (releases.every(inTimeFor)) return entries;
    }
    return known.sort(inTime);
  }

  // --- explanations -------------------------------------------------------------------------------------------------

  #named(nodes: readonly number[]): Operation[] {
    return nodes.map((node) => this.#operations[node] ?? null).filter((each) => each !== null);
  }

  /** Shortens a chain to the fewest steps such that each step follows from one rule. */
  #direct(chain: readonly Operation[]): Operation[] {
    const way = [chain[0] as Operation];
    for (let at = 0; at < chain.length - 1; ) {
      let next = chain.length - 1;
      while (next > at + 1 && this.#facts.reason(chain[at] as Operation, chain[next] as Operation) === null) {
        next--;
      }
      way.push(chain[next] as Operation);
      at = next;
    }
    return way;
  }

  #directCircle(circle: readonly Operation[]): Operation[] {
    let best = [...circle];
    for (let start = 0; start < circle.length; start++) {
      const turned = [...circle.slice(start), ...circle.slice(0, start)];
      const way = this.#direct([...turned, turned[0] as Operation]).slice(0, -1);
      if (way.length < best.length) best = way;
    }
    return best;
  }

  #lateFinding(way: readonly Operation[]): Finding {
    const first = way[0] as Operation;
    const last = way.at(-1) as Operation;
    const gap = span(first.invoke - last.complete);
    const sentences = [
      `${capital(deed(last))}. That ended ${gap} before this began: ${deed(first)}.`,
      `But they must have happened in the opposite order: ${this.#steps(way)}.`,
    ];
    return this.#made(sentences, first, way);
  }

  /** Builds a finding and adds the evidence for its operations. */
  #made(sentences: readonly string[], impossible: Operation, way: readonly Operation[]): Finding {
    const shown = [...sentences];
    const operations = [...way];
    for (const operation of operations) {
      const evidence = this.#evidence.get(operation);
      if (evidence === undefined || operations.includes(evidence)) continue;
      operations.push(evidence);
      if (operation.outcome !== 'unknown') continue;
      shown.push(
        `Client ${operation.client} got no response to its ${operation.action.type}, but it took effect: ${deed(evidence)}.`,
      );
    }
    return finding(shown, impossible, operations);
  }

  #circleFinding(way: readonly Operation[]): Finding {
    const last = way.reduce((a, b) => (inTime(a, b) < 0 ? b : a));
    const steps = way.map((from, index) => this.#step(from, way[(index + 1) % way.length] as Operation));
    const order =
      way.length === 2
        ? `The first must have come before the second, since ${steps[0]}; and the second before the first, since ${steps[1]}.`
        : `Each must have come before the next, and the last before the first: ${steps.join('; ')}.`;
    const deeds = way.map((each, index) => `(${index + 1}) ${deed(each)}`);
    return this.#made([`${deeds.join('; ')}.`, order], last, way);
  }

  #steps(way: readonly Operation[]): string {
    const steps = way.slice(1).map((next, index) => this.#step(way[index] as Operation, next));
    return [...new Set(steps)].join('; ');
  }

  #step(from: Operation, next: Operation): string {
    return this.#facts.reason(from, next) ?? 'the one follows from the other';
  }
}
