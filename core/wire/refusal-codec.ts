/**
 * Encodes a refusal: code u8, reason varint, leader text.
 *
 * If there is no leader address, the text may carry a retry delay: `+` and milliseconds. Older clients do not
 * understand this. They read the text only for the reason `not-leader`, so the delay is never sent with that reason.
 *
 * A client drops a response with an unknown reason. A reason in FALLBACKS is therefore sent as an older one, with `=`
 * and the real reason's index in the text.
 */

import type { Reader, Writer } from '../base/bytes.ts';
import { CODES, isCode, REASONS, type Reason } from '../base/codes.ts';
import { DECODED_NAME_BYTES_MAX } from '../base/limits.ts';
import type { ResponseBody } from './client-messages.ts';
import { decodeReason, encodeReason } from './result-codec.ts';

type Refusal = Extract<ResponseBody, { type: 'refused' }>;

const RETRY_AFTER = /^\+(\d{1,6})$/;

const REAL_REASON = /^=(\d{1,4})$/;

/**
 * For each newer reason, the older one that clients of earlier releases see instead. Clients react to both in the same
 * way.
 */
const FALLBACKS: Readonly<Partial<Record<Reason, Reason>>> = {
  'internal-error': 'none',
  'release-pending': 'queue-full',
  'session-ending': 'queue-full',
  'lease-expiring': 'queue-full',
  'too-many-faults': 'queue-full',
  'too-many-leases': 'too-many-sessions',
  'lease-of-another-mode': 'lease-of-another-lock',
};

export function encodeRefusal(writer: Writer, { code, reason, leader, retryAfterMs = 0 }: Refusal): void {
  const fallback = FALLBACKS[reason];
  if (fallback !== undefined) {
    writer.u8(code === CODES.internalError ? CODES.badRequest : code);
    encodeReason(writer, fallback);
    writer.text(`=${REASONS.indexOf(reason)}`);
    return;
  }
  const sendsRetryAfter = leader === '' && retryAfterMs > 0 && reason !== 'not-leader';
  writer.u8(code);
  encodeReason(writer, reason);
  writer.text(sendsRetryAfter ? `+${Math.ceil(retryAfterMs)}` : leader);
}

export function decodeRefusal(reader: Reader): Refusal {
  const code = reader.u8();
  if (!isCode(code)) return reader.fail(`unknown code ${code}`);
  const reason = decodeReason(reader);
  const leader = reader.text(DECODED_NAME_BYTES_MAX);
  const realReason = REASONS[Number(REAL_REASON.exec(leader)?.[1])];
  if (realReason !== undefined)
    return {
      type: 'refused',
      code: realReason === 'internal-error' ? CODES.internalError : code,
      reason: realReason,
      leader: '',
    };
  const retryAfter = RETRY_AFTER.exec(leader);
  if (retryAfter === null) return { type: 'refused', code, reason, leader };
  return { type: 'refused', code, reason, leader: '', retryAfterMs: Number(retryAfter[1]) };
}
