// The retries of `bramble append --lines`.

import test from 'ava';
import { retryThroughOutages } from '#cli/outages.ts';
import { RefusedError, UnknownOutcomeError, UnreachableError } from '#core/base/errors.ts';
import { CACHED_RESULT_TTL_MS } from '#core/base/limits.ts';
import { exitForError } from '#host/process/exit.ts';

const UNKNOWN = new UnknownOutcomeError('no answer');
const UNREACHABLE = new UnreachableError('no answer; nothing was begun');
const FULL = new RefusedError('the disk is full', 5, 'disk-full');

/** Each attempt takes `attemptMs` and throws the next error. The one after the last error succeeds. */
function retry(errors: Error[], { hasIdempotencyKey = true, attemptMs = 10_000 } = {}) {
  let now = 0;
  const write = async (): Promise<string> => {
    now += attemptMs;
    if (errors.length > 0) throw errors.shift();
    return 'done';
  };
  return retryThroughOutages(write, {
    clock: { now: () => now },
    hasIdempotencyKey,
    onOutage: () => {},
  }).catch((error: unknown) => exitForError(error)?.exit);
}

test('outages: a refusal after an unknown outcome exits with 3, and otherwise with 4', async (t) => {
  t.is(await retry([UNKNOWN, UNREACHABLE, FULL]), 3);
  t.is(await retry([UNREACHABLE, FULL]), 4);
});

test('outages: an unknown outcome is retried only with an idempotency key', async (t) => {
  t.deepEqual(await retry([UNKNOWN]), { result: 'done', mayBeDuplicate: false });
  t.is(await retry([UNKNOWN], { hasIdempotencyKey: false }), 3);
});

test('outages: a success reports a possible duplicate if an indefinite attempt has outlived its idempotency key', async (t) => {
  const attemptMs = CACHED_RESULT_TTL_MS / 2;
  t.like(await retry([UNKNOWN, UNREACHABLE], { attemptMs }), { mayBeDuplicate: true });
  t.like(await retry([UNREACHABLE, UNREACHABLE], { attemptMs }), { mayBeDuplicate: false });
});
