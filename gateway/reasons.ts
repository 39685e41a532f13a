/** What a user should do about each of the gateway's own reasons (problem.ts), for the manual's error reference. */

import type { GatewayReason } from './problem.ts';

export const OWN_REASON_ADVICE: Readonly<Record<GatewayReason, string>> = {
  'bad-request': 'Correct the parameter, header or field that `detail` names.',
  'token-missing': 'Send an API token as `Authorization: Bearer TOKEN`.',
  'token-unknown': 'Check that this gateway’s token file has the API token. It may have been revoked.',
  'not-allowed': 'Use an API token with the right and the prefix that `detail` names.',
  'foreign-origin': 'Start the gateway with `--allow-origin`.',
  'no-such-route': 'Check the path. `GET /` lists the routes.',
  'no-such-method': 'Use a method from the `Allow` header.',
  'not-acceptable': 'Change the `Accept` header, or select a form with `?as=`.',
  'too-slow': 'Retry, and send the whole request without pauses.',
  'too-large': 'Split the data into several records or keys.',
  'unsupported-content': 'Send the body uncompressed, not as multipart, and values as UTF-8.',
  'expectation-failed': 'Send no `Expect` header other than `100-continue`.',
  'head-too-large': 'Shorten the URL or the headers.',
  'other-host': 'Use the gateway’s IP address, or add the name to `--host-names`.',
  'too-busy': 'Retry after `Retry-After`, or at another gateway.',
  unreachable:
    'Retry at another gateway. If it lasts, check `bramble status` and the gateway’s encryption key.',
  'outcome-unknown': 'Retry with the same idempotency key or sequence number, or read the state first.',
  'not-supported': 'Use no `Transfer-Encoding` other than `chunked`.',
  internal: 'Treat the outcome as unknown, and report the error with the gateway’s log.',
};
