/**
 * Turns the outcome of an exchange into the error that the caller gets, and each reason into words. An error is
 * definite only if the request cannot have had an effect.
 */

import { CODES, type Code, codeRow, type Reason } from '../../base/codes.ts';
import {
  type BrambleError,
  RefusedError,
  UnavailableError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
} from '../../base/errors.ts';
import { KEYS_MAX, LOGS_MAX, RECORD_BYTES_MAX, RECORD_BYTES_MIN } from '../../base/limits.ts';
import type { Address, Endpoint } from '../../transport/interface.ts';
import type { ResponseBody } from '../../wire/client-messages.ts';

type AnswerBody = Exclude<ResponseBody, { type: 'ack' | 'refused' }>;

/** How an exchange ended. */
export type Outcome =
  | { readonly type: 'response'; readonly body: AnswerBody; readonly attempt: number }
  /** A server refused the request. `inDoubt`: an attempt other than the refused ones may have been begun. */
  | { readonly type: 'refused'; readonly code: Code; readonly reason: Reason; readonly inDoubt: boolean }
  /**
   * The client gave up. `sent`: the number of transmissions; `to`: the last server asked; `refusal`: the reason of the
   * last refusal, or null if no server refused; `hint`: see hintOf.
   */
  | {
      readonly type: 'silent';
      readonly sent: number;
      readonly to: Address;
      readonly inDoubt: boolean;
      readonly refusal: Reason | null;
      readonly hint: string;
    }
  /** The session ended or the client was closed. */
  | { readonly type: 'withdrawn'; readonly inDoubt: boolean };

/** What a request was about, for error messages. */
export interface About {
  /** The action and its object, such as `Cannot append to "file_7"`. */
  readonly action: string;
  readonly lock?: string;
  readonly log?: string;
  readonly key?: string;
  readonly token?: number;
  /**
   * The token of the lock's current exclusive holder, as the refusal of another token carries it; 0 if there is no such
   * holder.
   */
  readonly currentToken?: number;
}

type Words = string | ((about: About) => string);

const holderNow = (about: About): string => {
  if (about.currentToken === undefined) return '';
  return about.currentToken === 0 ? ' (there is no holder)' : ` (token ${about.currentToken} is)`;
};

const WORDS: Readonly<Partial<Record<Reason, Words>>> = {
  malformed:
    'the server does not understand this; it may run an older program: upgrade all servers, then `bramble cluster-version raise`',
  'no-such-log': 'there is no such log; `bramble log list` shows those that are there',
  'no-such-lock': 'no client holds it or waits for it',
  'no-such-key': 'there is no such key',
  'not-guarded-by-this-lock': ({ lock }) => `another lock than "${lock}" guards it`,
  'token-required': 'it is guarded, and no token was given; acquire its lock first',
  'token-not-current': (about) =>
    `token ${about.token} is no longer the holder of lock "${about.lock}"${holderNow(about)}; acquire it again`,
  'token-is-shared': ({ token, lock }) => `token ${token} holds lock "${lock}" only shared`,
  'not-this-owner': ({ lock, token }) => `token ${token} of lock "${lock}" is not this owner's`,
  'lock-is-held': 'it is held',
  'wait-cancelled': 'the time to wait for it was over',
  'waiter-not-heard': 'this waiter was not heard for too long and lost its place',
  'already-waiting': 'this owner waits for it already',
  'shared-holder-asks-exclusive': 'a shared holder cannot become the exclusive one; release it first',
  'too-many-waiters': 'too many wait for it',
  'log-exists': 'there is one of this name',
  'value-differs': 'it has another value, or none',
  'key-exists': 'the key is there',
  'session-unknown': 'the session has ended, and all its locks with it',
  'too-many-sessions': 'the service has no room for another session',
  'no-leader': 'the servers have no leader',
  'no-cluster':
    'the cluster has yet to form: start all servers that --peers names; the log of each says for which it waits',
  'not-leader': 'no server that answered is the leader',
  'disk-full': 'the disk is full; releases, renewals and reads go on',
  'disk-stalled': 'the disk does not keep up; try again later',
  'queue-full': 'too many requests wait; try again later',
  'shutting-down': 'the server is stopping',
  'not-allowed-for-this-key': 'the key file given is not for this',
  'trimmed-away': 'these records are trimmed away; `bramble log list` shows where the log begins',
  'history-trimmed': 'changes that old are not kept',
  'server-not-heard': 'no server of that name asks to join; start it with --join',
  'no-such-member': 'there is no voter of that name',
  'last-voter': 'it is the only one that votes',
  'too-few-left':
    'without it no majority would be left that answers; start or replace the silent servers first',
  'version-not-supported':
    'not every member supports a higher one, or is heard; `bramble cluster-version` shows them',
  'version-too-low':
    'the cluster is at a version that does not have it; once all servers run the new program, `bramble cluster-version raise`',
  'change-under-way': 'another change of members or leader is under way',
  'no-successor': 'no other server could take over',
  'lease-ended': 'it has ended, or never was',
  'lease-of-another-lock': ({ lock }) => `it is one of lock "${lock}"`,
  'bad-size': `a record has ${RECORD_BYTES_MIN} to ${RECORD_BYTES_MAX} bytes`,
  'bad-range': 'the log is not that long',
  'too-many-logs': `there are ${LOGS_MAX} logs, which is the most; delete one first`,
  'too-many-keys': `there are ${KEYS_MAX} keys, which is the most; delete one first`,
  'too-many-grants': 'too many locks are held or waited for',
  'key-of-another-request':
    'its idempotency key or sequence number belongs to another request; use a new one for each request',
  'too-many-idempotency-keys':
    'the table of idempotency keys has no room for this sender; each key expires after ten minutes, and a client id with sequence numbers needs none',
  'revision-differs': 'it has another revision, or none',
  'not-a-number': 'its value is no whole number',
  'number-too-large': 'the sum is beyond ±9,007,199,254,740,991',
  'values-full': 'all values together have 205 MB, which is the most; delete some first',
  damaged: 'the records are damaged, or cannot be read, on the server that was asked; its log says where',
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
    'its sequence number is below the window of its client id, so its first response is no longer kept',
  'too-many-client-ids':
    'the cluster has no room for another client id; each expires after ten minutes without use',
  'faults-not-allowed': 'this server was started without --allow-fault-injection',
};

/**
 * Refusals for what the request itself contains. Every server refuses every attempt for the same reason, so the refusal
 * is final. Any other refusal may come from a server that does not know what became of an earlier attempt.
 */
const FOR_ITS_BYTES: readonly Reason[] = [
  ...(['bad-name', 'bad-key', 'bad-value', 'bad-size', 'bad-range', 'bad-ttl'] as const),
  'bad-idempotency-key',
  'not-allowed-for-this-key',
];

/** Says a reason in words. */
export function inWords(reason: Reason, about: About): string {
  const words = WORDS[reason];
  if (words === undefined) return reason.replaceAll('-', ' ');
  return typeof words === 'string' ? words : words(about);
}

export function refusal(about: About, code: Code, reason: Reason): RefusedError {
  const words = reason === 'none' ? codeRow(code).meaning : inWords(reason, about);
  return new RefusedError(`${about.action}: ${words}`, code, reason);
}

/**
 * What the caller can do about servers that do not answer. Where the network says what is wrong, that is the reason.
 * Servers do not answer a client with a wrong key, so that an attacker learns nothing by trying. To the client this
 * looks like silence, hence the question.
 */
export function hintOf(endpoint: Endpoint, servers: readonly Address[]): string {
  const addresses = new Map<string, Address[]>();
  for (const address of servers) {
    const complaint = endpoint.complaint(address);
    if (complaint !== null) addresses.set(complaint, [...(addresses.get(complaint) ?? []), address]);
  }
  if (addresses.size > 0) {
    return Array.from(addresses, ([complaint, about]) => `. ${about.join(', ')}: ${complaint}`).join('');
  }
  const known = servers.find((address) => endpoint.way(address) !== null);
  if (known === undefined) return '. Does a server run there, and with this key?';
  return `. The server at ${known} has this key, but did not answer in time; its log may say why`;
}

/** The error for an exchange that ended without the answer that the caller asked for. */
export function failure(
  about: About,
  outcome: Exclude<Outcome, { type: 'response' }>,
  timeoutMs: number,
): BrambleError {
  switch (outcome.type) {
    case 'refused': {
      if (!outcome.inDoubt || FOR_ITS_BYTES.includes(outcome.reason)) {
        return refusal(about, outcome.code, outcome.reason);
      }
      const words = inWords(outcome.reason, about);
      return new UnknownOutcomeError(
        `${about.action} for certain: ${words}, but an earlier attempt may have had its effect`,
      );
    }
    case 'silent': {
      const within = Number.isFinite(timeoutMs) ? ` within ${timeoutMs} ms` : '';
      const attempts = `${outcome.sent} attempt${outcome.sent === 1 ? '' : 's'}, the last to ${outcome.to}`;
      const said = outcome.refusal === null ? '' : `; last heard: ${inWords(outcome.refusal, about)}`;
      const message = `${about.action}: no answer${within} (${attempts}${said})`;
      return outcome.inDoubt
        ? new UnknownOutcomeError(`${message}; it may or may not have happened`)
        : new UnreachableError(
            `${message}; nothing was begun${outcome.refusal === null ? outcome.hint : ''}`,
          );
    }
    case 'withdrawn':
      return outcome.inDoubt
        ? new UnknownOutcomeError(
            `${about.action}: the session ended or was closed before the answer came; it may or may not have happened`,
          )
        : new UnavailableError(`${about.action}: the session ended or was closed; nothing was begun`, {
            code: CODES.sessionEnded,
            definite: true,
          });
  }
}

/** The same for a request that changes nothing. Its failure is always definite. */
export function readFailure(
  about: About,
  outcome: Exclude<Outcome, { type: 'response' }>,
  timeoutMs: number,
): BrambleError {
  if (outcome.type === 'refused') return refusal(about, outcome.code, outcome.reason);
  if (outcome.type === 'withdrawn') return new UsageError(`${about.action}: the client was closed`);
  return failure(about, { ...outcome, inDoubt: false }, timeoutMs);
}
