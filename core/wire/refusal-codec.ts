/**
 * Encodes a refusal: code u8, reason varint, leader text.
 *
 * If there is no leader address, the text may carry a retry delay: `+` and milliseconds. With the reason `not-leader`
 * the text is always an address.
 *
 * The reason `records-lost` travels as `damaged`, which older clients know, with the text `!FROM-TO`.
 *
 * The decoder also accepts `=` and the index of a reason, which then replaces the encoded one. A client drops a response
 * with an unknown reason, so a later server can send a new reason in this form.
 */

import type { Reader, Writer } from '../base/bytes.ts';
import { CODES, isCode, REASONS } from '../base/codes.ts';
import { DECODED_NAME_BYTES_MAX } from '../base/limits.ts';
import type { ResponseBody } from './client-messages.ts';
import { decodeReason, encodeReason } from './result-codec.ts';

type Refusal = Extract<ResponseBody, { type: 'refused' }>;

const RETRY_AFTER = /^\+(\d{1,6})$/;

const LOST = /^!(\d{1,16})-(\d{1,16})$/;

const REAL_REASON = /^=(\d{1,4})$/;

export function encodeRefusal(
  writer: Writer,
  { code, reason, leader, retryAfterMs = 0, lost }: Refusal,
): void {
  if (lost !== undefined)
    return encodeRefusal(writer, {
      type: 'refused',
      code,
      reason: 'damaged',
      leader: `!${lost.from}-${lost.to}`,
    });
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
  const lost = LOST.exec(leader);
  if (lost !== null)
    return {
      type: 'refused',
      code,
      reason: 'records-lost',
      leader: '',
      lost: { from: Number(lost[1]), to: Number(lost[2]) },
    };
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
