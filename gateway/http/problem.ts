/**
 * Error responses: problem details (RFC 9457) with the codes and reasons of the servers.
 *
 * Invariant: `mayHaveHappened` is false only if the request certainly had no effect. A client may then send it again
 * as it is.
 */

import {
  BrambleError,
  CODES,
  type Code,
  codeRow,
  LockLostError,
  REASONS,
  RefusedError,
  UnavailableError,
  UnknownOutcomeError,
} from 'bramble';
import type * as z from 'zod';
import type { Headers } from './messages.ts';
import type { ProblemDetails, ProblemTable } from './schemas.ts';

/** The gateway's own reasons, besides those of the servers. */
const GATEWAY_REASONS = {
  'bad-request': { status: 400, title: 'The request cannot be understood' },
  'token-missing': { status: 401, title: 'A token is needed' },
  'token-unknown': { status: 401, title: 'The token is unknown' },
  'not-allowed': { status: 403, title: 'The token does not allow this' },
  'over-limit': { status: 403, title: 'The request would exceed a limit of the token' },
  'foreign-origin': { status: 403, title: 'The request comes from a web page of another origin' },
  'no-such-route': { status: 404, title: 'The route does not exist' },
  'no-such-method': { status: 405, title: 'The route does not support this method' },
  'not-acceptable': { status: 406, title: 'The response is not available in the requested form' },
  'too-slow': { status: 408, title: 'The request took too long to arrive' },
  'too-large': { status: 413, title: 'The body is too large' },
  'unsupported-content': { status: 415, title: 'The body’s encoding or charset is not supported' },
  'expectation-failed': { status: 417, title: 'The Expect header cannot be met' },
  'too-many-requests': { status: 429, title: 'The token has exceeded its request rate' },
  'head-too-large': { status: 431, title: 'The head of the request is too large' },
  'other-host': { status: 421, title: 'The gateway does not accept this host name' },
  'too-busy': { status: 503, title: 'The gateway is overloaded' },
  unreachable: { status: 503, title: 'No server could be reached' },
  'outcome-unknown': { status: 504, title: 'The outcome of the request is unknown' },
  'not-supported': { status: 501, title: 'The gateway does not implement this' },
  internal: { status: 500, title: 'Internal gateway error' },
} as const satisfies Readonly<Record<string, { readonly status: number; readonly title: string }>>;

export type GatewayReason = keyof typeof GATEWAY_REASONS;

const STATUS_OF_CODE: Readonly<Record<Code, number>> = {
  [CODES.done]: 200,
  [CODES.notFound]: 404,
  [CODES.notHolder]: 409,
  [CODES.inProgress]: 504,
  [CODES.badRequest]: 400,
  [CODES.unavailable]: 503,
  [CODES.comparisonFailed]: 412,
  [CODES.sessionEnded]: 503,
  [CODES.trimmed]: 410,
  [CODES.internalError]: 500,
};

/** Reasons with a more specific HTTP status than that of their code. */
const STATUS_OF_REASON: Readonly<Record<string, number>> = {
  'log-exists': 409,
  'bad-size': 413,
  'key-of-another-request': 422,
  'values-full': 507,
  'token-required': 428,
  'sequence-too-old': 409,
  'client-id-unknown': 409,
};

type ProblemBody = Readonly<z.output<typeof ProblemDetails>>;

/** What a user should do about each of the gateway's own reasons, for the manual's error reference. */
export const OWN_REASON_ADVICE: Readonly<Record<GatewayReason, string>> = {
  'bad-request': 'Correct the parameter, header or field that `detail` names.',
  'token-missing': 'Send an API token as `Authorization: Bearer TOKEN`.',
  'token-unknown': 'Check that this gateway’s token file has the API token. It may have been revoked.',
  'not-allowed': 'Use an API token with the right and the prefix that `detail` names.',
  'over-limit': 'Delete or release what you no longer need, or raise the limit with `bramble gateway limit`.',
  'foreign-origin': 'Start the gateway with `--allow-origin`.',
  'no-such-route': 'Check the path. `GET /` lists the routes.',
  'no-such-method': 'Use a method from the `Allow` header.',
  'not-acceptable': 'Change the `Accept` header, or select a form with `?as=`.',
  'too-slow': 'Retry, and send the whole request without pauses.',
  'too-large': 'Split the data into several records or keys.',
  'unsupported-content': 'Send the body uncompressed, not as multipart, and values as UTF-8.',
  'expectation-failed': 'Send no `Expect` header other than `100-continue`.',
  'too-many-requests': 'Retry after `Retry-After`, and send fewer requests.',
  'head-too-large': 'Shorten the URL or the headers.',
  'other-host': 'Use the gateway’s IP address, or add the name to `--host-names`.',
  'too-busy': 'Retry after `Retry-After`, or at another gateway.',
  unreachable:
    'Retry at another gateway. If it lasts, check `bramble status` and the gateway’s encryption key.',
  'outcome-unknown': 'Retry with the same idempotency key or sequence number, or read the state first.',
  'not-supported': 'Use no `Transfer-Encoding` other than `chunked`.',
  internal: 'Treat the outcome as unknown, and report the error with the gateway’s log.',
};

export class Problem extends Error {
  override readonly name = 'Problem';
  readonly body: ProblemBody;
  readonly headers: Headers;

  constructor(body: Omit<ProblemBody, 'type'>, headers: Headers = {}) {
    super(body.detail);
    this.body = { type: `/v1/problems#${body.reason}`, ...body };
    this.headers = body.status === 503 ? { 'retry-after': '1', ...headers } : headers;
  }
}

/** A refusal of the gateway itself: nothing was sent to the servers. */
export function problem(reason: GatewayReason, detail: string, headers: Headers = {}): Problem {
  const mayHaveHappened = reason === 'outcome-unknown' || reason === 'internal';
  return new Problem({ ...GATEWAY_REASONS[reason], detail, code: null, reason, mayHaveHappened }, headers);
}

export const badRequest = (detail: string): Problem => problem('bad-request', detail);

/** A refusal by the gateway with the code and reason that a server would give for the same request. */
export function refused(
  code: Code,
  reason: string,
  detail: string,
  status = STATUS_OF_REASON[reason] ?? STATUS_OF_CODE[code],
): Problem {
  const { meaning: title } = codeRow(code);
  return new Problem({ title, status, detail, code, reason, mayHaveHappened: false });
}

/** Converts a client library error to a problem. Any other error is an internal error of the gateway. */
export function problemOf(error: unknown): Problem {
  if (error instanceof Problem) return error;
  if (!(error instanceof BrambleError)) {
    return problem('internal', error instanceof Error ? error.message : String(error));
  }
  const { code, message: detail } = error;
  if (error instanceof UnknownOutcomeError) return problem('outcome-unknown', detail);
  if (error instanceof UnavailableError && !(error instanceof RefusedError) && error.definite) {
    return problem('unreachable', detail);
  }
  const effectiveCode = code ?? CODES.unavailable;
  const reason = error instanceof LockLostError && error.reason === 'none' ? 'lease-ended' : error.reason;
  return new Problem({
    title: codeRow(effectiveCode).meaning,
    status: STATUS_OF_REASON[reason] ?? STATUS_OF_CODE[effectiveCode],
    detail,
    code,
    reason,
    mayHaveHappened: !error.definite,
    ...(error instanceof RefusedError && error.lost !== undefined && { lost: error.lost }),
  });
}

/** Marks a problem as indefinite, because an earlier step of the request had an effect or may have had one. */
export function asIndefinite(error: unknown): Problem {
  const { body, headers } = problemOf(error);
  return new Problem({ ...body, mayHaveHappened: true }, headers);
}

/** The body of `GET /v1/problems`: every reason that a problem can have. */
export function problemTable(): z.output<typeof ProblemTable> {
  const gatewayReasons = Object.entries(GATEWAY_REASONS).map(([reason, row]) => ({ reason, ...row }));
  const codes = Object.values(CODES).map((code) => ({ ...codeRow(code), status: STATUS_OF_CODE[code] }));
  const reasons = REASONS.filter((reason) => reason !== 'none');
  return { ofTheGateway: gatewayReasons, codesOfTheServers: codes, reasonsOfTheServers: reasons };
}
