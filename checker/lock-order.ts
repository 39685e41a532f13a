/**
 * Tests one candidate explanation of a lock-and-log partition. Each operation that took effect becomes a node, and each
 * ordering rule an edge. `Precedence` decides whether every node can get a linearization point. If not, the violation
 * is reduced to operations that constrain each other directly.
 */

import { capitalize, describeOperation, formatSpan } from './describe.ts';
import { Facts } from './facts.ts';
import { compareByInvocation, type Finding, finding } from './findings.ts';
import { type Operation, READ_LIMIT_DEFAULT } from './history.ts';
import type { Ledger, LockLedger, LogLedger, OperationOf, TokenLedger } from './ledger.ts';
import { Precedence } from './precedence.ts';

/** A hypothesis about the operations with unknown outcome: which of them took effect, and with which results. */
export interface Assumption {
  /** By log and offset: the append that is assumed to have written the record. */
  readonly records: ReadonlyMap<string, ReadonlyMap<number, OperationOf<'append'>>>;
  /** By lock and token: the acquire assumed to have received the token. An acquire with line 0 is synthetic. */
  readonly grants: ReadonlyMap<string, ReadonlyMap<number, OperationOf<'acquire'>>>;
}

/** Returns the violation under this assumption, or null if all operations can be linearized. */
export function findViolation(ledger: Ledger, assumption: Assumption): Finding | null {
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
    const assumedUses = new Map<string, Map<number, OperationOf<'append'>[]>>();
    for (const log of ledger.logs.values()) this.#log(log, assumedUses);
    for (const lock of ledger.locks.values()) this.#lock(lock, assumedUses.get(lock.lock) ?? new Map());
  }

  finding(): Finding | null {
    if (this.#findings.length > 0) return this.#findings[0] as Finding;
    const placement = this.#precedence.assignPoints();
    if (placement.type === 'possible') return null;
    if (placement.type === 'late') {
      let best: Operation[] | null = null;
      for (const chain of placement.chains) {
        const path = this.#shortenChain(this.#toOperations(chain));
        if (best === null || path.length < best.length) best = path;
      }
      return this.#realTimeFinding(best as Operation[]);
    }
    let best: Operation[] | null = null;
    for (const cycle of placement.cycles) {
      const path = this.#shortenCycle(this.#toOperations(cycle));
      if (best === null || path.length < best.length) best = path;
    }
    return this.#cycleFinding(best as Operation[]);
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

  #addVirtualNode(): number {
    this.#operations.push(null);
    return this.#precedence.add();
  }

  #edge(first: Operation, second: Operation): void {
    if (first !== second) this.#precedence.edge(this.#node(first), this.#node(second));
  }

  #log(log: LogLedger, assumedUses: Map<string, Map<number, OperationOf<'append'>[]>>): void {
    const records = new Map<number, OperationOf<'append'>>(log.appends);
    for (const [offset, append] of this.#assumption.records.get(log.log) ?? []) {
      records.set(offset, append);
      const observed = log.observedRecords.get(offset);
      if (observed !== undefined) this.#evidence.set(append, observed.read);
      const { lock, token } = append.action;
      if (lock === null || token === null) continue;
      const uses = assumedUses.get(lock) ?? new Map<number, OperationOf<'append'>[]>();
      uses.set(token, [...(uses.get(token) ?? []), append]);
      assumedUses.set(lock, uses);
    }
    for (const [offset, append] of records) {
      this.#facts.add(append, { type: 'record', log: log.log, offset });
      const next = records.get(offset + 1);
      if (next !== undefined) this.#edge(append, next);
      else this.#node(append);
    }
    const addObservation = (operation: Operation, observedBelow: number, end: number): void => {
      this.#facts.add(operation, { type: 'view', log: log.log, observedBelow, end });
      const last = observedBelow > 0 ? records.get(observedBelow - 1) : undefined;
      if (last !== undefined) this.#edge(last, operation);
      const next = records.get(end);
      if (next !== undefined) this.#edge(operation, next);
    };
    for (const append of log.appendsToMissingLog) addObservation(append, 0, 0);
    for (const read of log.reads) {
      const { from, limit, records: observed } = read.action;
      if (read.outcome === 'refused') addObservation(read, 0, 0);
      else {
        const observedBelow = observed.length === 0 ? 0 : from + observed.length;
        addObservation(
          read,
          observedBelow,
          observed.length < (limit ?? READ_LIMIT_DEFAULT) ? from + observed.length : Number.POSITIVE_INFINITY,
        );
      }
    }
  }

  #lock(lock: LockLedger, assumedUses: ReadonlyMap<number, readonly OperationOf<'append'>[]>): void {
    const assumedGrants = this.#assumption.grants.get(lock.lock);
    const tokenNumbers = new Set([...lock.tokens.keys(), ...assumedUses.keys()]);
    const empty = { grant: null, reentries: [], releases: [], appends: [], refused: [] };
    const tokens = [...tokenNumbers]
      .sort((a, b) => a - b)
      .map((token) => {
        const ledger: TokenLedger = lock.tokens.get(token) ?? { token, ...empty };
        const grant = ledger.grant ?? assumedGrants?.get(token) ?? null;
        return { ledger, grant, appends: [...ledger.appends, ...(assumedUses.get(token) ?? [])] };
      })
      // A token that was neither granted nor accepted adds no constraint.
      .filter((each) => each.grant !== null);
    const endNodes: { node: number; shared: boolean }[] = [];
    let last: Operation | null = null;
    for (const { ledger, grant, appends } of tokens) {
      if (grant === null) continue;
      const use = appends[0] ?? ledger.releases[0];
      if (ledger.grant === null && use !== undefined) this.#evidence.set(grant, use);
      const shared = grant.action.shared;
      if (shared) this.#shared(lock, grant, [...appends, ...ledger.reentries]);
      const endNode = this.#token({ lock, ledger, grant, appends });
      if (last !== null) this.#edge(last, grant);
      last = grant;
      // Shared holds may overlap until the next exclusive grant.
      const conflicting = shared ? endNodes.filter((each) => !each.shared) : endNodes;
      for (const { node } of conflicting) this.#precedence.edge(node, this.#node(grant));
      const remaining = shared ? endNodes.filter((each) => each.shared) : [];
      endNodes.splice(0, endNodes.length, ...remaining, { node: endNode, shared });
    }
  }

  /** A shared holder can neither append nor re-enter in exclusive mode. */
  #shared(
    lock: LockLedger,
    grant: Operation,
    uses: readonly (OperationOf<'append'> | OperationOf<'acquire'>)[],
  ): void {
    const use = uses.find(({ action }) => action.type === 'append' || !action.shared);
    if (use === undefined) return;
    const [modeText, rule] =
      use.action.type === 'append'
        ? ['', 'Only an exclusive holder may append.']
        : [' exclusively', 'Only an exclusive holder may re-enter in exclusive mode.'];
    const sentence = `${capitalize(describeOperation(use))}${modeText}, but that token holds lock ${lock.lock} in shared mode. ${rule}`;
    this.#findings.push(this.#buildFinding([sentence], use, [grant, use]));
  }

  /** Orders all operations of one token. Returns the virtual node after which the token is invalid. */
  #token(context: {
    readonly lock: LockLedger;
    readonly ledger: TokenLedger;
    readonly grant: OperationOf<'acquire'>;
    readonly appends: readonly OperationOf<'append'>[];
  }): number {
    const { lock, ledger, grant, appends } = context;
    const { token, releases, refused } = ledger;
    const shared = grant.action.shared;
    const fact = { lock: lock.lock, token, shared };
    const endNode = this.#addVirtualNode();
    const end = this.#releases(context);
    this.#facts.add(grant, { type: 'grant', ...fact });
    this.#precedence.edge(this.#node(grant), endNode);
    for (const use of [...ledger.reentries, ...appends, ...releases]) {
      this.#facts.add(use, { type: use === end ? 'end' : 'use', ...fact });
      this.#edge(grant, use);
      this.#precedence.edge(this.#node(use), endNode);
      if (end !== null) this.#edge(use, end);
    }
    for (const refusal of refused) {
      this.#facts.add(refusal, { type: 'refusal', ...fact });
      this.#evidence.set(refusal, grant);
      this.#precedence.edge(endNode, this.#node(refusal));
    }
    return endNode;
  }

  /**
   * Orders a token's releases after the acquires that they undo. Returns the release that ended the grant, or null. A
   * grant ends when its token has as many releases as acquires.
   */
  #releases(context: {
    readonly lock: LockLedger;
    readonly ledger: TokenLedger;
    readonly grant: OperationOf<'acquire'>;
  }): OperationOf<'release'> | null {
    const { lock, ledger, grant } = context;
    const releases = [...ledger.releases].sort((a, b) => a.complete - b.complete || a.line - b.line);
    if (releases.length === 0) return null;
    const acquires = this.#acquiresUndoneBy(releases, context);
    if (releases.length > acquires.length) {
      const times = acquires.length === 1 ? 'once' : `${acquires.length} times`;
      const last = releases.at(-1) as Operation;
      this.#findings.push(
        finding(
          [
            `Token ${ledger.token} of lock ${lock.lock} was acquired ${times}, but released ${releases.length} times: ${describeOperation(last)} although the token was no longer valid.`,
          ],
          last,
          [...acquires, ...releases],
        ),
      );
      return null;
    }
    releases.forEach((release, index) => {
      const acquire = acquires[index + 1] ?? (acquires.at(-1) as Operation);
      if (acquire === grant) return;
      this.#edge(grant, acquire);
      this.#edge(acquire, release);
      this.#facts.addConstraint(acquire, release, 'a lock is acquired before it is released');
    });
    return releases.length === acquires.length ? (releases.at(-1) as OperationOf<'release'>) : null;
  }

  /**
   * Returns the acquires that the releases undo, in chronological order. If the token stays valid after n releases, at
   * least n + 1 acquires must precede them.
   *
   * The result includes as many re-entrant acquires with unknown outcome as were invoked early enough. They may keep
   * the token valid, which permits more orders.
   */
  #acquiresUndoneBy(
    releases: readonly OperationOf<'release'>[],
    context: {
      readonly lock: LockLedger;
      readonly ledger: TokenLedger;
      readonly grant: OperationOf<'acquire'>;
    },
  ): OperationOf<'acquire'>[] {
    const { lock, ledger, grant } = context;
    const acknowledged = [grant, ...ledger.reentries];
    const unknown = lock.unknownAcquires
      .filter(({ action }) => action.depth > 1 && action.owner === grant.action.owner)
      .sort(compareByInvocation);
    for (let count = unknown.length; count > 0; count--) {
      const acquires = [...acknowledged, ...unknown.slice(0, count)].sort(compareByInvocation);
      const hasPriorAcquire = (release: OperationOf<'release'>, index: number): boolean => {
        const acquire = acquires[index + 1] ?? acquires[releases.length - 1];
        return acquire !== undefined && acquire.invoke <= release.complete;
      };
      if (releases.every(hasPriorAcquire)) return acquires;
    }
    return acknowledged.sort(compareByInvocation);
  }

  // --- explanations -------------------------------------------------------------------------------------------------

  #toOperations(nodes: readonly number[]): Operation[] {
    return nodes.map((node) => this.#operations[node] ?? null).filter((each) => each !== null);
  }

  /**
   * Removes as many intermediate operations from a chain as possible, while one ordering rule still links each pair of
   * neighbours.
   */
  #shortenChain(chain: readonly Operation[]): Operation[] {
    const path = [chain[0] as Operation];
    for (let at = 0; at < chain.length - 1;) {
      let next = chain.length - 1;
      while (next > at + 1 && this.#facts.reason(chain[at] as Operation, chain[next] as Operation) === null) {
        next--;
      }
      path.push(chain[next] as Operation);
      at = next;
    }
    return path;
  }

  #shortenCycle(cycle: readonly Operation[]): Operation[] {
    let best = [...cycle];
    for (let start = 0; start < cycle.length; start++) {
      const rotated = [...cycle.slice(start), ...cycle.slice(0, start)];
      const path = this.#shortenChain([...rotated, rotated[0] as Operation]).slice(0, -1);
      if (path.length < best.length) best = path;
    }
    return best;
  }

  #realTimeFinding(path: readonly Operation[]): Finding {
    const first = path[0] as Operation;
    const last = path.at(-1) as Operation;
    const gap = formatSpan(first.invoke - last.complete);
    const sentences = [
      `${capitalize(describeOperation(last))}. That operation completed ${gap} before the following one began: ${describeOperation(first)}.`,
      `But they must have happened in the opposite order: ${this.#steps(path)}.`,
    ];
    return this.#buildFinding(sentences, first, path);
  }

  /** Builds a finding and adds the evidence for its operations. */
  #buildFinding(sentences: readonly string[], impossible: Operation, path: readonly Operation[]): Finding {
    const observed = [...sentences];
    const operations = [...path];
    for (const operation of operations) {
      const evidence = this.#evidence.get(operation);
      if (evidence === undefined || operations.includes(evidence)) continue;
      operations.push(evidence);
      if (operation.outcome !== 'unknown') continue;
      observed.push(
        `Client ${operation.client} got no response to its ${operation.action.type}, but it took effect: ${describeOperation(evidence)}.`,
      );
    }
    return finding(observed, impossible, operations);
  }

  #cycleFinding(path: readonly Operation[]): Finding {
    const last = path.reduce((a, b) => (compareByInvocation(a, b) < 0 ? b : a));
    const steps = path.map((from, index) =>
      this.#orderReason(from, path[(index + 1) % path.length] as Operation),
    );
    const order =
      path.length === 2
        ? `The first must have come before the second, since ${steps[0]}; and the second before the first, since ${steps[1]}.`
        : `Each must have come before the next, and the last before the first: ${steps.join('; ')}.`;
    const descriptions = path.map((each, index) => `(${index + 1}) ${describeOperation(each)}`);
    return this.#buildFinding([`${descriptions.join('; ')}.`, order], last, path);
  }

  #steps(path: readonly Operation[]): string {
    const steps = path.slice(1).map((next, index) => this.#orderReason(path[index] as Operation, next));
    return [...new Set(steps)].join('; ');
  }

  #orderReason(from: Operation, next: Operation): string {
    return this.#facts.reason(from, next) ?? 'the ordering rules imply this order';
  }
}
