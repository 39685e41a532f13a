/**
 * Converts the outcome of an exchange into the caller's error, and each reason into a message. An error is definite
 * only if the request cannot have taken effect.
 */

import { CODES, type Code, codeRow, type Reason } from '../../base/codes.ts';
import {
  type BrambleError,
  type LostRecords,
  lateUseError,
  notExecuted,
  RefusedError,
  UnavailableError,
  UnknownOutcomeError,
  UnreachableError,
} from '../../base/errors.ts';
import { KEYS_MAX, LOGS_MAX, RECORD_BYTES_MAX, RECORD_BYTES_MIN } from '../../base/limits.ts';
import { isNumeric } from '../../transport/address.ts';
import type { Address, Endpoint } from '../../transport/interface.ts';
import type { ResponseBody } from '../../wire/client-messages.ts';
import type { LeaderTracker } from './leader-tracker.ts';

type ResultBody = Exclude<ResponseBody, { type: 'ack' | 'refused' }>;

/** How an exchange ended. */
export type Outcome =
  | { readonly type: 'response'; readonly body: ResultBody; readonly attempt: number }
  /** A server refused the request. `isIndefinite` is true if another attempt may have been started. */
  | {
      readonly type: 'refused';
      readonly code: Code;
      readonly reason: Reason;
      readonly isIndefinite: boolean;
      readonly lost?: LostRecords;
    }
  /**
   * The client gave up. `sent` is the number of attempts, `to` the last server tried, and `refusal` the reason of the
   * last refusal, if any. For `hint`, see `connectivityHint`.
   */
  | {
      readonly type: 'timed-out';
      readonly sent: number;
      readonly to: Address;
      readonly isIndefinite: boolean;
      readonly refusal: Reason | null;
      readonly hint: string;
    }
  /** The session ended or the client was closed. */
  | { readonly type: 'withdrawn'; readonly isIndefinite: boolean };

/** The context of a request, for error messages. */
export interface RequestContext {
  /** The action and its object, such as `Cannot append to "file_7"`. */
  readonly action: string;
  readonly lock?: string;
  readonly log?: string;
  readonly key?: string;
  readonly token?: number;
  /** The token of the lock's current exclusive holder, as reported by a refusal; 0 if there is no such holder. */
  readonly currentToken?: number;
}

type Description = string | ((errorContext: RequestContext) => string);

const describeHolder = (errorContext: RequestContext): string => {
  if (errorContext.currentToken === undefined) return '';
  return errorContext.currentToken === 0
    ? ' (there is no holder)'
    : ` (the current token is ${errorContext.currentToken})`;
};

const DESCRIPTIONS: Readonly<Partial<Record<Reason, Description>>> = {
  malformed:
    'the server does not understand the request and may run an older release; upgrade all servers, then run `bramble cluster-version raise`',
  'no-such-log': 'there is no such log; `bramble log list` shows the existing logs',
  'no-such-lock': 'no client holds it or waits for it',
  'no-such-key': 'there is no such key',
  'not-guarded-by-this-lock': ({ lock }) => `it is not guarded by lock "${lock}"`,
  'token-required': 'it is guarded, and no fencing token was given; acquire its lock first',
  'token-not-current': (errorContext) =>
    `token ${errorContext.token} is no longer the holder of lock "${errorContext.lock}"${describeHolder(errorContext)}; acquire it again`,
  'token-is-shared': ({ token, lock }) => `token ${token} holds lock "${lock}" in shared mode only`,
  'not-this-owner': ({ lock, token }) => `token ${token} of lock "${lock}" belongs to another owner`,
  'lock-is-held': 'it is held',
  'wait-cancelled': 'timed out waiting for it',
  'waiter-not-heard': 'this waiter was unresponsive for too long and was removed from the queue',
  'already-waiting': 'this owner is already waiting for it',
  'shared-holder-asks-exclusive': 'a shared holder cannot upgrade to exclusive mode; release it first',
  'too-many-waiters': 'it has too many waiters',
  'log-exists': 'a log of this name already exists',
  'value-differs': 'the key has a different value or does not exist',
  'key-exists': 'the key already exists',
  'session-unknown': 'the session has ended, and all its locks with it',
  'too-many-sessions': 'the cluster has reached its session limit',
  'no-leader': 'the servers have no leader',
  'no-cluster':
    'the cluster has not formed yet: start all servers listed in --peers; each server logs which peers it is waiting for',
  'not-leader': 'no server that responded is the leader',
  'disk-full': 'the disk is full; releases, renewals and reads still work',
  'disk-stalled': 'the disk is stalled; retry later',
  'queue-full': 'too many requests are pending; retry later',
  'shutting-down': 'the server is shutting down',
  'not-allowed-for-this-key': 'the role of the key file does not permit this request',
  'trimmed-away': 'these records have been trimmed; `bramble log list` shows where the log begins',
  'history-trimmed': 'the requested history has been compacted',
  'server-not-heard': 'no server of that name is requesting to join; start it with --join',
  'no-such-member': 'there is no voter of that name',
  'last-voter': 'it is the last voter',
  'too-few-left':
    'the remaining responsive servers would not form a majority; start or replace the unresponsive servers first, or let them catch up',
  'version-not-supported':
    'a member is unreachable or supports no higher version; see `bramble cluster-version`',
  'version-too-low':
    'the cluster version is too low for this feature; once all servers run the new release, run `bramble cluster-version raise`',
  'change-under-way': 'another membership change or leadership transfer is in progress',
  'no-successor': 'no other server could take over',
  'lease-ended': 'the lease has ended or never existed',
  'lease-of-another-lock': ({ lock }) => `the lease belongs to lock "${lock}"`,
  'bad-size': `a record has ${RECORD_BYTES_MIN} to ${RECORD_BYTES_MAX} bytes`,
  'bad-range': 'the offset is beyond the end of the log',
  'bad-time': 'a record’s time is more than an hour ahead of the leader’s clock',
  'too-many-logs': `the limit of ${LOGS_MAX} logs is reached; delete one first`,
  'too-many-keys': `the limit of ${KEYS_MAX} keys is reached; delete one first`,
  'too-many-grants': 'too many locks are held or waited for',
  'key-of-another-request':
    'its idempotency key or sequence number belongs to another request; use a new one for each request',
  'too-many-idempotency-keys':
    'the idempotency table is full for this sender; each key expires after ten minutes, and a client id with sequence numbers needs none',
  'revision-differs': 'the key has a different revision or does not exist',
  'not-a-number': 'its value is not an integer',
  'number-too-large': 'the sum is beyond ±9,007,199,254,740,991',
  'values-full': 'the total size of all values has reached the limit of 205 MB; delete some first',
  damaged: 'the records are damaged on the server that responded, and not yet repaired; see `bramble status`',
  'internal-error':
    'the server failed while it handled this request; its log has the cause, please report it',
  'release-pending': 'a new leader has yet to write an earlier release of this lock; retry later',
  'session-ending': 'the session is ending; retry later',
  'lease-expiring': 'the lease of the last holder is expiring; retry later',
  'too-many-faults': 'too many faults are active; clear one first',
  'too-many-leases': 'the cluster has as many leases as it allows; release one first',
  'lease-of-another-mode':
    'the lease holds or awaits the lock in another mode; release it first, or use a new lease',
  'client-id-unknown': 'its client id has expired, or belongs to another sender; get a new one',
  'sequence-too-old':
    'its sequence number is too far below the latest one of its client id, so its result is no longer cached',
  'too-many-client-ids':
    'the cluster has no room for another client id; each expires after ten minutes without use',
  'faults-not-allowed': 'this server was started without --allow-fault-injection',
};

/**
 * Refusals caused by the request's content. Every server refuses every attempt for the same reason, so they are
 * definite. Any other refusal may come from a server that does not know the outcome of an earlier attempt.
 */
const CONTENT_REASONS: readonly Reason[] = [
  ...(['bad-name', 'bad-key', 'bad-value', 'bad-size', 'bad-range', 'bad-ttl'] as const),
  'bad-idempotency-key',
  'not-allowed-for-this-key',
];

export function describeReason(reason: Reason, errorContext: RequestContext): string {
  const description = DESCRIPTIONS[reason];
  if (description === undefined) return reason.replaceAll('-', ' ');
  return typeof description === 'string' ? description : description(errorContext);
}

export function refusal(errorContext: RequestContext, code: Code, reason: Reason): RefusedError {
  const description = reason === 'none' ? codeRow(code).meaning : describeReason(reason, errorContext);
  return new RefusedError(`${errorContext.action}: ${description}`, code, reason);
}

export const describeLost = ({ from, to }: LostRecords): string =>
  `${to - from === 1 ? `record ${from} is` : `records ${from} to ${to - 1} are`} damaged on every server`;

function lostError({ action }: RequestContext, lost: LostRecords): RefusedError {
  const message = `${action}: ${describeLost(lost)}; the log continues at ${lost.to}, and \`bramble status\` gives the remedy`;
  return Object.assign(new RefusedError(message, CODES.trimmed, 'records-lost'), { lost });
}

/** The records that a read could not return because they are lost, if that is what the error says. */
export const lostOf = (error: unknown): LostRecords | undefined =>
  error instanceof RefusedError ? error.lost : undefined;

export function isRefusal(error: unknown, ...reasons: readonly Reason[]): boolean {
  return error instanceof RefusedError && reasons.some((reason) => reason === error.reason);
}

/**
 * Whether the cluster refused a request because it needs the next cluster version. The request was not executed.
 *
 * A leader that supports that version refuses it with `version-too-low` until the raise. One that does not cannot decode
 * it and calls it `malformed`, which has no other cause because the client validates its requests.
 */
export function needsNextVersion(error: unknown): boolean {
  return isRefusal(error, 'version-too-low', 'malformed');
}

/**
 * Advice for the caller about servers that do not respond. A network error, if known, is reported as the cause. Servers
 * ignore a client with a wrong key, so that an attacker learns nothing; the client sees only a timeout.
 */
export function connectivityHint(
  { endpoint, tracker }: { readonly endpoint: Endpoint; readonly tracker: LeaderTracker },
  servers = tracker.servers,
): string {
  const names = nameHint(tracker);
  return servers.some(isNumeric) || names === '' ? names + addressHint(endpoint, servers) : names;
}

export function nameHint(tracker: LeaderTracker): string {
  return ['', ...tracker.nameProblems()].join('. ');
}

function addressHint(endpoint: Endpoint, servers: readonly Address[]): string {
  const addresses = new Map<string, Address[]>();
  for (const address of servers) {
    const networkError = endpoint.diagnose(address);
    if (networkError !== null) addresses.set(networkError, [...(addresses.get(networkError) ?? []), address]);
  }
  if (addresses.size > 0) {
    return Array.from(
      addresses,
      ([networkError, affected]) => `. ${affected.join(', ')}: ${networkError}`,
    ).join('');
  }
  const reachable = servers.find((address) => endpoint.pathInfo(address) !== null);
  if (reachable === undefined) return '. Is a server running there, and does it use this key?';
  return `. The server at ${reachable} accepts this key, but did not respond in time; its log may say why`;
}

/** The error for an exchange that ended without the expected response. */
export function failure(
  errorContext: RequestContext,
  outcome: Exclude<Outcome, { type: 'response' }>,
  timeoutMs: number,
): BrambleError {
  switch (outcome.type) {
    case 'refused': {
      if (!outcome.isIndefinite || CONTENT_REASONS.includes(outcome.reason)) {
        return refusal(errorContext, outcome.code, outcome.reason);
      }
      const description = describeReason(outcome.reason, errorContext);
      const error = new UnknownOutcomeError(
        `${errorContext.action}: ${description}, but an earlier attempt may have taken effect`,
      );
      error.cause = refusal(errorContext, outcome.code, outcome.reason);
      return error;
    }
    case 'timed-out': {
      const within = Number.isFinite(timeoutMs) ? ` within ${timeoutMs} ms` : '';
      const attempts =
        outcome.sent === 0
          ? 'it waited behind this client’s earlier requests'
          : `${outcome.sent} attempt${outcome.sent === 1 ? '' : 's'}, the last to ${outcome.to}`;
      const lastRefusal =
        outcome.refusal === null ? '' : `; last refusal: ${describeReason(outcome.refusal, errorContext)}`;
      const message = `${errorContext.action}: no response${within} (${attempts}${lastRefusal})`;
      return outcome.isIndefinite
        ? new UnknownOutcomeError(`${message}; it may or may not have happened`)
        : notExecuted(
            (text) => new UnreachableError(text),
            message,
            outcome.refusal === null ? outcome.hint : '',
          );
    }
    case 'withdrawn':
      return outcome.isIndefinite
        ? new UnknownOutcomeError(
            `${errorContext.action}: the session ended or was closed before the response arrived; it may or may not have happened`,
          )
        : notExecuted(
            (text) => new UnavailableError(text, { code: CODES.sessionEnded, definite: true }),
            `${errorContext.action}: the session ended or was closed`,
          );
  }
}

/** Like `failure`, for a read-only request. The error is always definite. */
export function readFailure(
  errorContext: RequestContext,
  outcome: Exclude<Outcome, { type: 'response' }>,
  timeoutMs: number,
): BrambleError {
  if (outcome.type === 'refused' && outcome.lost !== undefined) return lostError(errorContext, outcome.lost);
  if (outcome.type === 'refused') return refusal(errorContext, outcome.code, outcome.reason);
  if (outcome.type === 'withdrawn') return lateUseError(`${errorContext.action}: the client was closed`);
  return failure(errorContext, { ...outcome, isIndefinite: false }, timeoutMs);
}
