/**
 * The server's return codes. The server, the client, the command line and the checker all use this table.
 *
 * `definite` says whether the outcome is certain. With code 0 the request took effect; with any other definite code
 * it had none. Only code 3 is indefinite: the request is still in progress. A client that gets no response knows
 * nothing, and there is no code for that.
 */

/** The return codes by name. */
export const CODES = {
  done: 0,
  notFound: 1,
  notHolder: 2,
  inProgress: 3,
  badRequest: 4,
  unavailable: 5,
  comparisonFailed: 6,
  sessionEnded: 7,
  trimmed: 8,
  internalError: 9,
} as const;

/** A return code, from 0 to 9. */
export type Code = (typeof CODES)[keyof typeof CODES];

/** The description of one return code. */
export interface CodeRow {
  /** The numeric code. */
  readonly code: Code;
  /** The code's key in CODES. */
  readonly name: keyof typeof CODES;
  /** False only if the request is still in progress. */
  readonly definite: boolean;
  /** A short description for messages. */
  readonly meaning: string;
}

/** All return codes, indexed by code. */
export const CODE_TABLE: readonly CodeRow[] = [
  { code: 0, name: 'done', definite: true, meaning: 'done' },
  { code: 1, name: 'notFound', definite: true, meaning: 'not found' },
  { code: 2, name: 'notHolder', definite: true, meaning: 'not, or no longer, the lock holder' },
  { code: 3, name: 'inProgress', definite: false, meaning: 'in progress' },
  { code: 4, name: 'badRequest', definite: true, meaning: 'bad request' },
  { code: 5, name: 'unavailable', definite: true, meaning: 'unavailable, and never begun' },
  { code: 6, name: 'comparisonFailed', definite: true, meaning: 'the comparison failed' },
  { code: 7, name: 'sessionEnded', definite: true, meaning: 'the session has ended' },
  { code: 8, name: 'trimmed', definite: true, meaning: 'trimmed away' },
  { code: 9, name: 'internalError', definite: true, meaning: 'internal error of the server' },
];

export function isCode(value: number): value is Code {
  return Number.isInteger(value) && value >= 0 && value < CODE_TABLE.length;
}

/** Returns the table's row for a code. */
export function codeRow(code: Code): CodeRow {
  return CODE_TABLE[code] as CodeRow;
}

/**
 * The reasons that refine a refusal's code. On the wire a reason is its index in this list. Whether a request took
 * effect follows from the code alone. reasons.ts explains each reason.
 */
export const REASONS = [
  'none',
  'no-such-log',
  'no-such-lock',
  'no-such-key',
  'not-guarded-by-this-lock',
  'token-required',
  'token-not-current',
  'token-is-shared',
  'not-this-owner',
  'lock-is-held',
  'wait-cancelled',
  'waiter-not-heard',
  'already-waiting',
  'shared-holder-asks-exclusive',
  'too-many-waiters',
  'log-exists',
  'too-many-logs',
  'too-many-keys',
  'key-exists',
  'value-differs',
  'session-unknown',
  'too-many-sessions',
  'above-window',
  'below-window',
  'not-leader',
  'no-leader',
  'disk-full',
  'disk-stalled',
  'queue-full',
  'shutting-down',
  'not-allowed-for-this-key',
  'malformed',
  'bad-name',
  'bad-key',
  'bad-value',
  'bad-size',
  'bad-range',
  'bad-ttl',
  'trimmed-away',
  'history-trimmed',
  'lease-ended',
  'damaged',
  'too-many-grants',
  'server-not-heard',
  'no-such-member',
  'last-voter',
  'change-under-way',
  'no-successor',
  'faults-not-allowed',
  'too-few-left',
  'version-not-supported',
  'version-too-low',
  'bad-idempotency-key',
  'key-of-another-request',
  'too-many-idempotency-keys',
  'no-cluster',
  'revision-differs',
  'not-a-number',
  'number-too-large',
  'lease-of-another-lock',
  'values-full',
  'bad-slots',
  'bad-keep',
  'internal-error',
  'release-pending',
  'session-ending',
  'lease-expiring',
  'too-many-faults',
  'too-many-leases',
  'lease-of-another-mode',
  'lease-used',
  'client-id-unknown',
  'sequence-too-old',
  'too-many-client-ids',
  'records-lost',
  'bad-time',
] as const;

/** Why a request was refused; one of REASONS. */
export type Reason = (typeof REASONS)[number];
