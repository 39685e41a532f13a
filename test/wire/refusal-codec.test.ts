import test from 'ava';
import { Reader } from '#core/base/bytes.ts';
import { REASONS } from '#core/base/codes.ts';
import { decodeResponse, encodeResponse } from '#core/wire/client-codec.ts';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import { decodeReason } from '#core/wire/result-codec.ts';

type Refusal = Extract<ResponseBody, { type: 'refused' }>;

const encoded = (body: Refusal): Uint8Array => encodeResponse({ request: 1, attempt: 2, body });

const NO_LEADER: Refusal = { type: 'refused', code: 5, reason: 'no-leader', leader: '' };

test('a refusal carries a retry delay in its text', (t) => {
  const bytes = encoded({ ...NO_LEADER, retryAfterMs: 250 });
  const decoded = decodeResponse(bytes);
  t.deepEqual(decoded.ok && decoded.value.body, { ...NO_LEADER, retryAfterMs: 250 });
  const reader = new Reader(bytes);
  // Family, request, attempt, tag and code, one byte each.
  for (let count = 0; count < 5; count++) reader.u8();
  t.is(decodeReason(reader), 'no-leader');
  t.is(reader.text(100), '+250');
  reader.end();
});

test('a refusal carries no retry delay if it names a leader or makes the client look for one', (t) => {
  for (const body of [
    { ...NO_LEADER, leader: '10.0.0.1:7700' },
    { ...NO_LEADER, reason: 'not-leader' } as const,
    NO_LEADER,
  ]) {
    const decoded = decodeResponse(encoded({ ...body, retryAfterMs: body === NO_LEADER ? 0 : 250 }));
    t.deepEqual(decoded.ok && decoded.value.body, body);
  }
});

test('a reason is sent as itself, and also decoded where a server sends it in the text', (t) => {
  const cases = [
    [9, 'internal-error', 4, 'none'],
    [5, 'release-pending', 5, 'queue-full'],
    [5, 'session-ending', 5, 'queue-full'],
    [5, 'lease-expiring', 5, 'queue-full'],
    [4, 'too-many-faults', 4, 'queue-full'],
    [4, 'too-many-leases', 4, 'too-many-sessions'],
    [4, 'lease-of-another-mode', 4, 'lease-of-another-lock'],
  ] as const;
  for (const [code, reason, olderCode, olderReason] of cases) {
    const body = { ...NO_LEADER, code, reason };
    const bytes = encoded(body);
    const decoded = decodeResponse(bytes);
    t.deepEqual(decoded.ok && decoded.value.body, body);
    t.deepEqual([bytes[4], REASONS[bytes[5] as number]], [code, reason]);
    const wrapped = { ...body, code: olderCode, reason: olderReason, leader: `=${REASONS.indexOf(reason)}` };
    t.like(decodeResponse(encoded(wrapped)), { value: { body } });
  }
});
