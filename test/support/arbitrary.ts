// Random commands, operations, requests and responses of every variant, within what the codecs accept.

import { hex } from '#core/base/bytes.ts';
import { CODE_TABLE, REASONS } from '#core/base/codes.ts';
import { FAULT_DIRECTIONS, SERVER_FAULT_KINDS, type ServerFault } from '#core/base/faults.ts';
import { COUNTER_MAX } from '#core/base/limits.ts';
import type { Prng } from '#core/base/prng.ts';
import type {
  ClusterChange,
  Command,
  KeyOperation,
  LockMode,
  LogMaintenance,
  Operation,
  OperationResult,
  PlainWrite,
  Retention,
  SessionProfile,
  TransactionWrite,
  WriteOperation,
} from '#core/state-machine/commands.ts';
import type {
  ClientRequest,
  ClientResponse,
  LockInfo,
  RequestBody,
  ResponseBody,
} from '#core/wire/client-messages.ts';
import { type RaftNote, type RaftNotes, TRACED_MESSAGES } from '#core/wire/raft-trace.ts';
import { COMMAND_TRAITS, OPERATION_TRAITS, STEP_TRAITS } from '#core/wire/traits.ts';

/** Requires the optional fields too, so that a generator does not compile until it produces a new field. */
type EveryField<T> = T extends unknown ? { readonly [Name in keyof Required<T>]: T[Name] } : never;

const withoutUndefined = <T>(fields: EveryField<T>): T =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T;

/** The members of a union, from a table that the compiler checks for completeness. */
const keysOf = <Key extends string>(table: Readonly<Record<Key, unknown>>): readonly Key[] =>
  Object.keys(table) as Key[];

/** 0, 1, the largest, and numbers of every length between. */
function counter(prng: Prng): number {
  if (prng.chance(0.1)) return prng.pick([0, 1, 127, 128, 2 ** 32, COUNTER_MAX]);
  return Math.floor(2 ** (prng.fraction() * 53));
}

/** Text of up to `charactersMax` characters, of one to four bytes each. */
function text(prng: Prng, charactersMax = 64): string {
  let made = '';
  for (let left = prng.between(0, charactersMax + 1); left > 0; left--)
    made += prng.pick(['a', '-', 'Z', '0', 'ä', '漢', '😀', '\u0000']);
  return made;
}

/** Mostly a valid name. Some have characters that only later cluster versions allow. */
const name = (prng: Prng): string =>
  prng.chance(0.3) ? text(prng) : prng.pick(['a', 'job-7', 'file_0.x', 'a/b', 'a:b', 'a b', 'a'.repeat(64)]);
const value = (prng: Prng): string =>
  prng.chance(0.1) ? 'v'.repeat(2_048 + prng.between(0, 2)) : text(prng, 500);

const mode = (prng: Prng): LockMode => prng.pick(keysOf<LockMode>({ exclusive: 0, shared: 0 }));
const optional = <T>(prng: Prng, value: T): T | undefined => (prng.chance(0.5) ? value : undefined);
const maybe = <T>(prng: Prng, make: () => T): T | null => (prng.chance(0.3) ? null : make());
const list = <T>(prng: Prng, countMax: number, make: () => T): T[] =>
  Array.from({ length: prng.between(0, countMax + 1) }, make);
const recordTime = (prng: Prng): number => counter(prng) % 2 ** 47;
const measured = (prng: Prng) => (prng.fraction() - 0.5) * 1e6;

/** A refusal with a newer reason carries no leader (refusal-codec.ts). */
const OLDER_REASONS = REASONS.slice(0, REASONS.indexOf('internal-error'));

export const OPERATION_TYPES = keysOf(OPERATION_TRAITS);
export const STEP_TYPES = keysOf(STEP_TRAITS);
export const COMMAND_TYPES = keysOf(COMMAND_TRAITS);
type Fenceable = KeyOperation | LogMaintenance;
const FENCEABLE = { 'kv-put': 0, 'kv-delete': 0, 'kv-cas': 0, 'keep-log': 0, 'delete-log': 0, 'trim-log': 0 };
const FENCEABLE_TYPES = keysOf<Fenceable['type']>(FENCEABLE);
const PLAIN_WRITE_TYPES = keysOf<PlainWrite['type']>({
  ...FENCEABLE,
  append: 0,
  'create-log': 0,
  fenced: 0,
  batch: 0,
});
const WRITE_TYPES: readonly WriteOperation['type'][] = [...PLAIN_WRITE_TYPES, 'if-held'];
const CHANGE_TYPES = keysOf<ClusterChange['type']>({
  'member-add': 0,
  'member-remove': 0,
  'transfer-leader': 0,
  'raise-version': 0,
});
const PROFILES = keysOf<SessionProfile>({ default: 0, coursework: 0, lease: 0, 'named-lease': 0 });

const fence = (prng: Prng) => ({ lock: name(prng), token: counter(prng) });
const keep = (prng: Prng) =>
  withoutUndefined<Retention>({
    bytes: optional(prng, 1 + Math.floor(counter(prng) / 2)),
    ageMs: optional(prng, 7),
  });
const signed = (prng: Prng): number => (prng.chance(0.3) ? -1 - counter(prng) / 2 : counter(prng));
/** Often small enough to be a valid TTL or number of slots. */
const amount = (prng: Prng): number => (prng.chance(0.5) ? prng.between(1, 1000) : counter(prng));

export const command = (prng: Prng, type: Command['type'] = prng.pick(COMMAND_TYPES)): Command =>
  withoutUndefined<Command>(commandFields(prng, type));

function commandFields(prng: Prng, type: Command['type']): EveryField<Command> {
  const unresponsive = list(prng, 2, () => ({
    lock: name(prng),
    session: counter(prng),
    owner: counter(prng),
  }));
  switch (type) {
    case 'bootstrap':
      return { type, files: counter(prng) };
    case 'open-session':
      return {
        type,
        nonce: hex(prng.bytes(16)),
        profile: prng.pick(PROFILES),
        hasTable: optional(prng, true),
      };
    case 'request': {
      const slot = optional(prng, counter(prng));
      const numbers = {
        session: counter(prng),
        sequence: counter(prng),
        slot,
        answeredBelow: slot === undefined ? counter(prng) : 0,
      };
      return {
        type,
        ...numbers,
        operation: operation(prng),
        unresponsive,
        timeMs: optional(prng, counter(prng)),
        wallMs: optional(prng, recordTime(prng)),
      };
    }
    case 'end-session':
      return { type, session: counter(prng), unresponsive };
    case 'expire':
      return { type, term: counter(prng), grants: list(prng, 3, () => fence(prng)), unresponsive };
    case 'skip-waiters':
      return { type, unresponsive };
    case 'trim':
      return { type, log: counter(prng), before: counter(prng) };
    case 'expire-keys':
      return { type, timeMs: counter(prng) };
    case 'bound-times':
      return {
        type,
        log: counter(prng),
        start: counter(prng),
        latestMs: counter(prng),
        timeMs: counter(prng),
      };
    case 'compact':
      return { type };
  }
}

export const operation = (prng: Prng, type: Operation['type'] = prng.pick(OPERATION_TYPES)): Operation =>
  withoutUndefined<Operation>(operationFields(prng, type));

function operationFields(prng: Prng, type: Operation['type']): EveryField<Operation> {
  const target = name(prng);
  const owner = counter(prng);
  switch (type) {
    case 'acquire':
      return {
        type,
        lock: target,
        owner,
        mode: mode(prng),
        slots: optional(prng, amount(prng)),
        ttlMs: amount(prng),
        resendMs: amount(prng),
        wait: prng.chance(0.5),
      };
    case 'cancel':
      return { type, lock: target, owner };
    case 'cancel-acquire':
      return { type, lock: target, owner, slot: counter(prng), sequence: counter(prng) };
    case 'release':
      return { type, lock: target, owner, token: counter(prng) };
    case 'force-release':
      return { type, lock: target, upToToken: optional(prng, counter(prng)) };
    case 'append':
      return {
        type,
        log: target,
        data: prng.bytes(prng.between(0, 300)),
        fence: maybe(prng, () => fence(prng)),
        timeMs: optional(prng, recordTime(prng)),
      };
    case 'create-log':
      return { type, log: target, guard: maybe(prng, () => name(prng)), keep: optional(prng, keep(prng)) };
    case 'keep-log':
      return prng.chance(0.3)
        ? { type, log: target, keep: keep(prng), keepsAges: true, stays: prng.pick(['bytes', 'ageMs']) }
        : { type, log: target, keep: keep(prng), keepsAges: optional(prng, true), stays: undefined };
    case 'new-client-id':
      return { type, sender: counter(prng) };
    case 'delete-log':
      return { type, log: target };
    case 'trim-log':
      return { type, log: target, before: counter(prng) };
    case 'kv-put':
    case 'kv-delete':
    case 'kv-cas':
      return keyOperationFields(prng, type);
    case 'fenced':
      return {
        type,
        fence: fence(prng),
        operation: operation(prng, prng.pick(FENCEABLE_TYPES)) as Fenceable,
      };
    case 'if-held':
      return {
        type,
        tokens: list(prng, 3, () => fence(prng)),
        operation: operation(prng, prng.pick(PLAIN_WRITE_TYPES)) as PlainWrite,
      };
    case 'administer':
      return { type, change: change(prng, prng.pick(CHANGE_TYPES)) };
    case 'close-session':
      return { type };
    case 'once':
      return {
        type,
        key: prng.chance(0.5)
          ? target
          : { clientId: counter(prng), sequence: counter(prng), sender: counter(prng) },
        digest: prng.chance(0.5) ? '' : hex(prng.bytes(16)),
        operation: operation(prng, prng.pick(WRITE_TYPES)) as WriteOperation,
      };
    case 'batch':
      return { type, fence: maybe(prng, () => fence(prng)), writes: list(prng, 4, () => step(prng)) };
  }
}

function keyOperationFields(prng: Prng, type: KeyOperation['type']): EveryField<KeyOperation> {
  const key = name(prng);
  switch (type) {
    case 'kv-put':
      return { type, key, value: value(prng) };
    case 'kv-delete':
      return { type, key };
    case 'kv-cas':
      return { type, key, expect: maybe(prng, () => value(prng)), value: value(prng) };
  }
}

export const step = (prng: Prng, type: TransactionWrite['type'] = prng.pick(STEP_TYPES)): TransactionWrite =>
  withoutUndefined<TransactionWrite>(stepFields(prng, type));

function stepFields(prng: Prng, type: TransactionWrite['type']): EveryField<TransactionWrite> {
  const key = name(prng);
  const keepsLifetime = optional(prng, true as const);
  switch (type) {
    case 'kv-put':
    case 'kv-delete':
    case 'kv-cas': {
      const fields = keyOperationFields(prng, type);
      return fields.type === 'kv-delete' ? fields : { ...fields, keepsLifetime };
    }
    case 'kv-add':
      return { type, key, by: Math.floor(signed(prng)), keepsLifetime };
    case 'kv-check':
      return { type, key, revision: counter(prng) };
    case 'kv-bind':
      return { type, key };
    case 'kv-expire':
      return { type, key, ttlMs: amount(prng) };
    case 'append':
      return {
        type,
        log: key,
        data: prng.bytes(prng.between(0, 50)),
        timeMs: optional(prng, recordTime(prng)),
      };
    case 'append-many': {
      const records = list(prng, 5, () => prng.bytes(prng.between(0, 50)));
      const times = optional(
        prng,
        records.map(() => maybe(prng, () => recordTime(prng))),
      );
      return { type, log: key, records, times, areReadTimes: times && optional(prng, true) };
    }
    case 'read-clock':
      return { type };
  }
}

function change(prng: Prng, type: ClusterChange['type']): ClusterChange {
  if (type === 'raise-version') return { type };
  return type === 'member-add' ? { type, node: text(prng), address: text(prng) } : { type, node: text(prng) };
}

export function answer(prng: Prng): OperationResult {
  return {
    code: prng.pick(CODE_TABLE).code,
    reason: prng.pick(REASONS),
    value: counter(prng),
    ttlMs: counter(prng),
    ...(prng.chance(0.3) ? { results: list(prng, 6, () => Math.floor(signed(prng))) } : {}),
  };
}

export const REQUEST_TYPES: readonly RequestBody['type'][] = [
  'ping',
  'status',
  'raft-notes',
  'check-disk',
  'open-session',
  'keep-alive',
  'operation',
  'renew',
  'renew-group',
  'lease',
  'read-log',
  'kv-get',
  'kv-list',
  'kv-changes',
  'lock-list',
  'introduce',
  'lock-incidents',
  'log-list',
  'member-add',
  'member-remove',
  'transfer-leader',
  'raise-version',
  'backup',
  'backup-records',
  'fault-add',
  'fault-clear',
  'fault-list',
];

const tokens = (prng: Prng): number[] => Array.from({ length: prng.between(0, 5) }, () => counter(prng));

function fault(prng: Prng): ServerFault {
  return {
    kind: prng.pick(SERVER_FAULT_KINDS),
    peer: maybe(prng, () => text(prng)),
    direction: prng.pick(FAULT_DIRECTIONS),
    delayMs: measured(prng),
    jitterMs: measured(prng),
    percent: measured(prng),
    kilobitsPerSecond: measured(prng),
  };
}

function requestBody(prng: Prng, type: RequestBody['type']): RequestBody {
  const stale = prng.chance(0.5);
  switch (type) {
    case 'ping':
    case 'status':
    case 'keep-alive':
    case 'fault-list':
    case 'check-disk':
      return { type };
    case 'backup':
      return { type, index: counter(prng), offset: counter(prng) };
    case 'backup-records':
      return { type, index: counter(prng), log: counter(prng), from: counter(prng), ...wantsTimes(prng) };
    case 'fault-add':
      return { type, id: text(prng), ttlMs: counter(prng), fault: fault(prng) };
    case 'fault-clear':
      return { type, id: text(prng) };
    case 'raise-version':
    case 'member-add':
    case 'member-remove':
    case 'transfer-leader':
      return change(prng, type);
    case 'open-session':
      return { type, nonce: text(prng), profile: prng.pick(['default', 'coursework', 'lease']) };
    case 'operation':
      return { type, operation: operation(prng), ...(prng.chance(0.5) && { slot: counter(prng) }) };
    case 'renew':
      return { type, lock: text(prng), owner: counter(prng), token: counter(prng) };
    case 'renew-group':
      return { type, add: tokens(prng), remove: tokens(prng) };
    case 'lease':
      return { type, lease: text(prng) };
    case 'read-log':
      return {
        type,
        log: text(prng),
        from: counter(prng),
        limit: counter(prng),
        waitMs: counter(prng),
        stale,
        ...wantsTimes(prng),
        ...(prng.chance(0.5) && {
          identity: text(prng),
          ...(prng.chance(0.5) && { sinceMs: counter(prng) }),
          ...(prng.chance(0.5) && { untilMs: counter(prng) }),
          ...(prng.chance(0.3) && { checksGap: true }),
          ...(prng.chance(0.3) && { order: prng.pick(['forward', 'reverse'] as const) }),
        }),
      };
    case 'kv-get':
      return { type, key: text(prng), stale };
    case 'kv-list':
      return { type, prefix: text(prng), after: text(prng), limit: counter(prng), stale };
    case 'kv-changes':
      return { type, prefix: text(prng), since: counter(prng), waitMs: counter(prng) };
    case 'lock-list':
      return {
        type,
        after: text(prng),
        limit: counter(prng),
        ...prng.pick([
          {},
          { addresses: true },
          { addresses: true, slots: true },
          { addresses: true, slots: true, names: true },
        ]),
      };
    case 'introduce':
      return { type, names: list(prng, 5, () => ({ owner: counter(prng), name: text(prng) })) };
    case 'raft-notes':
    case 'lock-incidents':
      return { type, since: counter(prng) };
    case 'log-list':
      return {
        type,
        after: text(prng),
        limit: counter(prng),
        ...(prng.chance(0.5) && { stale: true }),
        ...(prng.chance(0.5) && { keeps: true }),
        ...wantsTimes(prng),
      };
  }
}

const wantsTimes = (prng: Prng): { times?: true } => (prng.chance(0.5) ? { times: true } : {});

function hints(prng: Prng, body: RequestBody): Partial<ClientRequest> {
  if (['status', 'read-log', 'log-list', 'backup-records'].includes(body.type)) return { answeredBelow: 1 };
  if (body.type === 'open-session') return prng.pick([{ wantsTable: true }, { answeredBelow: 1 }]);
  if (body.type === 'lease' && body.action === 'end') return { unlessRenewedWithinMs: counter(prng) };
  if (body.type !== 'operation' || body.slot === undefined) return { answeredBelow: counter(prng) };
  return prng.pick([{ willRetry: prng.chance(0.5) }, { onlyInTerm: Math.max(1, counter(prng) - 1) }]);
}

export function request(prng: Prng, type: RequestBody['type'] = prng.pick(REQUEST_TYPES)): ClientRequest {
  const body = requestBody(prng, type);
  return {
    request: counter(prng),
    attempt: counter(prng),
    session: counter(prng),
    sequence: counter(prng),
    body,
    ...hints(prng, body),
  };
}

export const RESPONSE_TYPES: readonly ResponseBody['type'][] = [
  'pong',
  'status',
  'ack',
  'opened',
  'kept-alive',
  'answer',
  'renewed',
  'group-renewed',
  'leased',
  'records',
  'kv-value',
  'kv-entries',
  'kv-changes',
  'locks',
  'logs',
  'refused',
  'changed',
  'backup-part',
  'faults',
  'raft-notes',
  'lock-incidents',
  'release-deferred',
];

function lockInfo(prng: Prng): LockInfo {
  return {
    lock: text(prng),
    grants: list(prng, 5, () => ({
      session: counter(prng),
      owner: counter(prng),
      token: counter(prng),
      mode: mode(prng),
      depth: counter(prng),
      ttlMs: counter(prng),
      remainingMs: measured(prng),
    })),
    waiters: list(prng, 5, () => ({ session: counter(prng), owner: counter(prng), mode: mode(prng) })),
  };
}

function raftNotes(prng: Prng): RaftNotes {
  const note = (): RaftNote => {
    const head = { atMs: measured(prng), term: counter(prng) };
    const role = prng.pick(['follower', 'pre-candidate', 'candidate', 'leader', 'learner'] as const);
    if (prng.chance(0.3)) return { type: 'state', ...head, role, leader: text(prng), votedFor: text(prng) };
    const brief = { message: prng.pick(TRACED_MESSAGES), first: counter(prng), last: counter(prng) };
    return { type: prng.pick(['sent', 'received'] as const), ...head, peer: text(prng), ...brief };
  };
  const times = { startedAtMs: measured(prng), nowMs: measured(prng) };
  return {
    ...times,
    next: counter(prng),
    skipped: prng.chance(0.5),
    more: prng.chance(0.5),
    notes: list(prng, 5, note),
  };
}

function responseBody(prng: Prng, type: ResponseBody['type']): ResponseBody {
  const more = prng.chance(0.5);
  const revision = counter(prng);
  const entry = () => ({ key: text(prng), value: text(prng, 200), revision: counter(prng) });
  switch (type) {
    case 'pong':
      return { type, node: text(prng) };
    case 'ack':
    case 'kept-alive':
    case 'changed':
      return { type };
    case 'release-deferred':
      return { type, term: counter(prng) };
    case 'faults':
      return {
        type,
        faults: list(prng, 5, () => ({
          id: text(prng),
          fault: fault(prng),
          remainingMs: measured(prng),
          hits: counter(prng),
        })),
      };
    case 'raft-notes':
      return { type, page: raftNotes(prng) };
    case 'lock-incidents': {
      // An empty client name decodes as absent.
      const named = (): { client?: string } => (prng.chance(0.5) ? { client: `c${text(prng)}` } : {});
      return {
        type,
        incidents: list(prng, 5, () => ({
          number: counter(prng),
          type: prng.pick(['lease-expired', 'write-refused'] as const),
          lock: text(prng),
          token: counter(prng),
          ...named(),
          current: maybe(prng, () => ({ token: counter(prng), ...named() })),
          msAgo: measured(prng),
        })),
      };
    }
    case 'backup-part':
      return { type, index: counter(prng), sizeBytes: counter(prng), bytes: prng.bytes(50) };
    case 'opened':
      return { type, session: counter(prng), ...(prng.chance(0.5) && { hasTable: true }) };
    case 'answer':
      return { type, answer: answer(prng), grantAttempt: counter(prng) };
    case 'renewed':
      return { type, ttlMs: counter(prng), confirmedAttempt: counter(prng) };
    case 'group-renewed':
      return {
        type,
        term: counter(prng),
        group: counter(prng),
        rejected: tokens(prng),
        confirmedAttempt: counter(prng),
      };
    case 'leased':
      return {
        type,
        session: counter(prng),
        lock: text(prng),
        token: counter(prng),
        ttlMs: counter(prng),
        confirmedAttempt: counter(prng),
      };
    case 'records':
      return {
        type,
        from: counter(prng),
        count: counter(prng),
        records: list(prng, 20, () => prng.bytes(prng.between(0, 100))),
        ...(prng.chance(0.5) ? { identity: text(prng) } : {}),
      };
    case 'kv-value':
      return { type, entry: maybe(prng, entry), revision };
    case 'kv-entries':
      return { type, entries: list(prng, 10, entry), more, revision };
    case 'kv-changes':
      return {
        type,
        changes: list(prng, 10, () => ({
          key: text(prng),
          value: maybe(prng, () => text(prng)),
          revision: counter(prng),
        })),
        revision,
      };
    case 'locks':
      return {
        type,
        locks: list(prng, 5, () => lockInfo(prng)),
        more,
        ...(prng.chance(0.5) && {
          addresses: list(prng, 5, () => ({ session: counter(prng), address: text(prng) })),
          ...(prng.chance(0.5) && {
            slots: list(prng, 5, () => ({ token: counter(prng), slots: counter(prng) })),
            ...(prng.chance(0.5) && {
              names: list(prng, 5, () => ({
                session: counter(prng),
                owner: counter(prng),
                name: text(prng),
              })),
            }),
          }),
        }),
      };
    case 'logs':
      return {
        type,
        logs: list(prng, 10, () => ({
          id: counter(prng),
          name: text(prng, 16),
          guard: maybe(prng, () => text(prng, 16)),
          start: counter(prng),
          count: counter(prng),
          bytes: counter(prng),
          chain: prng.u32(),
        })),
        more,
        ...(prng.chance(0.5) && {
          keeps: list(prng, 5, () => ({ log: text(prng, 16), keep: { bytes: prng.between(1, 1e9) } })),
        }),
      };
    case 'refused':
      return { type, code: prng.pick(CODE_TABLE).code, reason: prng.pick(OLDER_REASONS), leader: text(prng) };
    case 'status':
      return {
        type,
        status: {
          node: text(prng),
          version: text(prng),
          cluster: text(prng),
          clusterId: text(prng),
          leader: maybe(prng, () => text(prng)),
          term: counter(prng),
          members: list(prng, 5, () => ({
            id: text(prng),
            address: text(prng),
            role: prng.pick(['leader', 'follower', 'candidate', 'learner', 'unknown'] as const),
            voter: prng.chance(0.5),
            commitIndex: counter(prng),
            appliedIndex: counter(prng),
            durableIndex: counter(prng),
            reachable: prng.chance(0.5),
          })),
          health: text(prng, 500),
          insecure: prng.chance(0.5),
          uptimeMs: measured(prng),
          metrics: list(prng, 20, () => ({ name: text(prng), value: measured(prng) })),
        },
      };
  }
}

export function response(prng: Prng, type: ResponseBody['type'] = prng.pick(RESPONSE_TYPES)): ClientResponse {
  return { request: counter(prng), attempt: counter(prng), body: responseBody(prng, type) };
}

/** Corrupts `bytes`: flips bits, truncates, inserts bytes or a large number, or randomizes everything. */
export function mutated(prng: Prng, bytes: Uint8Array): Uint8Array {
  const copy = bytes.slice();
  switch (prng.between(0, 5)) {
    case 0:
      for (let flips = prng.between(1, 5); flips > 0 && copy.length > 0; flips--) {
        const at = prng.between(0, copy.length);
        copy[at] = (copy[at] as number) ^ (1 << prng.between(0, 8));
      }
      return copy;
    case 1:
      return copy.slice(0, prng.between(0, copy.length + 1));
    case 2:
      return Uint8Array.of(...copy, ...prng.bytes(prng.between(1, 20)));
    case 3: {
      const at = prng.between(0, copy.length + 1);
      copy.set(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f).subarray(0, copy.length - at), at);
      return copy;
    }
    default:
      return prng.bytes(prng.between(0, 200));
  }
}
