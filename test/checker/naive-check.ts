// A checker that tries every order, for histories of a few operations. It shares only the line reader with the real
// checker. It has no partitions and no shortcuts, only one state machine in which leases may end at any moment.

import type { History } from '#checker/index.ts';

type Operation = History['operations'][number];

interface Grant {
  readonly token: number;
  readonly shared: boolean;
  readonly owner: string;
  readonly depth: number;
}

interface State {
  readonly registers: ReadonlyMap<string, string | null>;
  readonly logs: ReadonlyMap<string, readonly string[]>;
  readonly grants: ReadonlyMap<string, readonly Grant[]>;
  readonly tokens: ReadonlyMap<string, number>;
}

const BEGINNING: State = { registers: new Map(), logs: new Map(), grants: new Map(), tokens: new Map() };

export function naiveVerdict(history: History): boolean {
  return !hasOverlap(history) && hasOrder(history.operations.filter((each) => !isOwnRefusal(each, history)));
}

/** A handle that has lost its lock rejects calls locally, which proves nothing about the servers. */
function isOwnRefusal({ action, key, code, complete }: Operation, { lost }: History): boolean {
  if (code !== 2 || (action.type !== 'append' && action.type !== 'release')) return false;
  const lock = action.type === 'append' ? action.lock : key;
  return lost.some((each) => each.key === lock && each.token === action.token && each.heldUntil <= complete);
}

function hasOrder(operations: readonly Operation[]): boolean {
  const seen = new Set<string>();
  const search = (left: readonly Operation[], state: State): boolean => {
    if (left.every(({ outcome }) => outcome === 'unknown')) return true;
    const key = `${left.map(({ line }) => line).join()} ${shown(state)}`;
    if (seen.has(key)) return false;
    seen.add(key);
    const earliestEnd = Math.min(...left.map(({ complete }) => complete));
    return left
      .filter(({ invoke }) => invoke <= earliestEnd)
      .some((operation) =>
        next(state, operation, operations).some((after) =>
          search(
            left.filter((each) => each !== operation),
            after,
          ),
        ),
      );
  };
  return search(operations, BEGINNING);
}

function shown(state: State): string {
  return JSON.stringify(Object.values(state).map((map: ReadonlyMap<string, unknown>) => [...map].sort()));
}

function put<T>(map: ReadonlyMap<string, T>, key: string, value: T): ReadonlyMap<string, T> {
  return new Map(map).set(key, value);
}

/** The possible states after an operation with the recorded result. Empty if that result is impossible. */
function next(state: State, operation: Operation, all: readonly Operation[]): State[] {
  const { action, key, outcome, code } = operation;
  const done = outcome === 'done';
  const refused = outcome === 'refused';
  const value = state.registers.get(key) ?? null;
  const log = state.logs.get(key) ?? [];
  const same = [state];
  const set = (to: string | null): State[] => [{ ...state, registers: put(state.registers, key, to) }];
  switch (action.type) {
    case 'get':
      if (refused) return code !== 1 || value === null ? same : [];
      return !done || action.value === value ? same : [];
    case 'put':
      return refused ? same : set(action.value);
    case 'delete':
      if (refused) return code !== 1 || value === null ? same : [];
      return set(null);
    case 'cas':
      if (refused) return code !== 6 || value !== action.expect ? same : [];
      if (value === action.expect) return set(action.value);
      return done ? [] : same;
    case 'read': {
      if (refused) return code !== 1 || log.length === 0 ? same : [];
      const records = log.slice(action.from, action.from + (action.limit ?? 4_096));
      const expected = records.map((data, index) => ({ offset: action.from + index, data }));
      return !done || JSON.stringify(expected) === JSON.stringify(action.records) ? same : [];
    }
    case 'append': {
      if (!refused && action.lock !== null && !isRecorded(action.lock, all)) {
        const used = usedUntold(state, action.lock, action.token as number);
        return used.flatMap((after) =>
          !done || log.length === action.offset
            ? [{ ...after, logs: put(state.logs, key, [...log, action.data]) }]
            : [],
        );
      }
      const grown = [{ ...state, logs: put(state.logs, key, [...log, action.data]) }];
      const current =
        action.lock === null ||
        (state.grants.get(action.lock) ?? []).some(({ token, shared }) => token === action.token && !shared);
      if (done) return current && log.length === action.offset ? grown : [];
      if (!refused) return current ? grown : same;
      if (code === 1) return log.length === 0 ? same : [];
      if (code !== 2 || action.lock === null || action.token === null) return same;
      return statesAfterRefusal(state, operation, { lock: action.lock, token: action.token }, all);
    }
    case 'acquire':
      return refused ? same : acquired(state, operation, all);
    case 'release': {
      if (!done && !refused) return [state, ...released(state, key, action.token)];
      if (done) return released(state, key, action.token);
      return code === 2
        ? statesAfterRefusal(state, operation, { lock: key, token: action.token }, all)
        : same;
    }
  }
}

/** Whether the history records grants of this lock. A program that records only the logs does not see them. */
function isRecorded(lock: string, all: readonly Operation[]): boolean {
  return all.some(
    ({ action: { type }, key, outcome }) =>
      key === lock && outcome === 'done' && (type === 'acquire' || type === 'release'),
  );
}

/** If the history does not record the grants, the only rule is that tokens never decrease. */
function usedUntold(state: State, lock: string, token: number): State[] {
  return token < (state.tokens.get(lock) ?? 0) ? [] : [{ ...state, tokens: put(state.tokens, lock, token) }];
}

function released(state: State, lock: string, token: number): State[] {
  const grants = state.grants.get(lock) ?? [];
  const grant = grants.find((each) => each.token === token);
  if (grant === undefined) return [];
  const left = grants.flatMap((each) =>
    each !== grant ? [each] : each.depth > 1 ? [{ ...each, depth: each.depth - 1 }] : [],
  );
  return [{ ...state, grants: put(state.grants, lock, left) }];
}

interface Token {
  readonly lock: string;
  readonly token: number;
}

/** A refusal proves that a token has ended only if the client could know the token and the request was valid. */
function provesTokenEnded(
  { action: refused, code, key, invoke, client }: Operation,
  of: Token,
  all: readonly Operation[],
): boolean {
  if (code !== 2 || (refused.type !== 'append' && refused.type !== 'release')) return false;
  if ((refused.type === 'append' ? refused.lock : key) !== of.lock || refused.token !== of.token)
    return false;
  return all.some(
    (grant) =>
      grant.action.type === 'acquire' &&
      grant.key === of.lock &&
      grant.action.token === of.token &&
      grant.complete < invoke &&
      (refused.type === 'release' ? grant.client === client : !grant.action.shared),
  );
}

function statesAfterRefusal(state: State, refusal: Operation, of: Token, all: readonly Operation[]): State[] {
  if (!provesTokenEnded(refusal, of, all)) return [state];
  const { lock, token } = of;
  const left = (state.grants.get(lock) ?? []).filter((each) => each.token !== token);
  return [{ ...state, grants: put(state.grants, lock, left) }];
}

function acquired(state: State, operation: Operation, all: readonly Operation[]): State[] {
  const { action, key, outcome } = operation;
  if (action.type !== 'acquire') return [];
  const grants = state.grants.get(key) ?? [];
  const states: State[] = [];
  const unknown = outcome === 'unknown';
  const reentry = grants.find(
    ({ token, owner }) => owner === action.owner && (unknown || token === action.token),
  );
  if (reentry !== undefined && action.depth > 1 && (action.shared || !reentry.shared)) {
    const deeper = grants.map((each) => (each === reentry ? { ...each, depth: each.depth + 1 } : each));
    states.push({ ...state, grants: put(state.grants, key, deeper) });
  }
  const highest = state.tokens.get(key) ?? -1;
  const tokens = unknown ? tokensOf(key, all) : [action.token as number];
  for (const token of tokens) {
    if (token <= highest) continue;
    const grant = { token, shared: action.shared, owner: action.owner, depth: 1 };
    // The leases of conflicting holders have ended. Compatible holders stay.
    const beside = action.shared ? grants.filter(({ shared }) => shared) : [];
    states.push({
      ...state,
      tokens: put(state.tokens, key, token),
      grants: put(state.grants, key, [...beside, grant]),
    });
  }
  return unknown ? [...states, state] : states;
}

function tokensOf(lock: string, all: readonly Operation[]): number[] {
  const tokens = new Set<number>();
  for (const { action, key } of all) {
    if ((action.type === 'acquire' || action.type === 'release') && key === lock && action.token !== null) {
      tokens.add(action.token);
    }
    if (action.type === 'append' && action.lock === lock && action.token !== null) tokens.add(action.token);
  }
  return [...tokens];
}

const isMoment = ({ from, until }: { from: number; until: number }): boolean => until - from <= 0.5;

/** Whether two conflicting holders rely on a lock at the same time. Follows the rule word for word. */
function hasOverlap(history: History): boolean {
  const { operations, lost } = history;
  const holds: { lock: string; token: number; shared: boolean; from: number; until: number }[] = [];
  for (const grant of operations) {
    const { action, key, complete } = grant;
    if (action.type !== 'acquire' || action.token === null) continue;
    const first = operations.find(
      (each) =>
        each.action.type === 'acquire' &&
        each.key === key &&
        each.action.token === action.token &&
        each.action.depth === 1,
    );
    if (first !== undefined && first !== grant) continue;
    const { token, shared } = action;
    const entries = operations.filter(
      (each) => each.action.type === 'acquire' && each.key === key && each.action.token === token,
    ).length;
    const isRefused = operations.some(
      (each) => provesTokenEnded(each, { lock: key, token }, operations) && !isOwnRefusal(each, history),
    );
    const releases = operations
      .filter((each) => each.action.type === 'release' && each.key === key && each.action.token === token)
      .filter(
        ({ outcome, client }) =>
          outcome === 'done' || (outcome === 'unknown' && client === grant.client && !isRefused),
      )
      .sort((a, b) => a.invoke - b.invoke);
    const ends = [releases[entries - 1]?.invoke];
    for (const each of lost) if (each.key === key && each.token === token) ends.push(each.heldUntil);
    const known = ends.filter((each) => each !== undefined);
    if (known.length === 0 && isRefused) continue;
    // If no end is known, the client held the lock at least at the moment of the response.
    const until = known.length === 0 ? complete + 0.5 : Math.min(...known);
    if (until > complete) holds.push({ lock: key, token, shared, from: complete, until });
  }
  return holds.some((a, index) =>
    holds.slice(index + 1).some(
      (b) =>
        a.lock === b.lock &&
        a.token !== b.token &&
        // If two clients received their grants at the same instant, the first may have held the lock only for that
        // instant.
        !(a.from === b.from && isMoment(a.token < b.token ? a : b)) &&
        !(a.shared && b.shared) &&
        a.from < b.until &&
        b.from < a.until,
    ),
  );
}
