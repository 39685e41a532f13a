/**
 * Reads JSON from another agent, with a size limit, and defines the schemas that several responses share.
 *
 * The other agent may run another release. Unknown fields are therefore dropped, and enumerations accept any string.
 */

import * as z from 'zod/mini';
import type { GetResponse } from '../http/get.ts';
import { readSplit } from '../sides.ts';

export const text = z.string();
export const number = z.number();

/** Throws at the first invalid item. z.array collects an issue for each, which a large response turns into gigabytes. */
export const list = <Item>(item: z.ZodMiniType<Item>) =>
  z.pipe(
    z.custom<unknown[]>(Array.isArray),
    z.transform((items) => items.map((value) => item.parse(value))),
  );

/** readSplit returns a string if the value is invalid. */
const split = z.transform(readSplit).check(z.refine((result) => typeof result !== 'string'));

export const fault = z.object({
  id: text,
  kind: text,
  node: text,
  peer: z.nullable(text),
  direction: text,
  hand: text,
  expiresInMs: number,
  packets: z.nullable(number),
  idle: z.optional(text),
  affects: z.optional(list(text)),
  parts: z.optional(list(text)),
  partOf: z.optional(text),
  requested: z.optional(
    z.object({ node: text, peer: z.nullable(text), direction: text, senders: list(text) }),
  ),
  clients: z.optional(z.boolean()),
  split: z.optional(split),
  ttlSeconds: z.optional(number),
  delayMs: z.optional(number),
  jitterMs: z.optional(number),
  percent: z.optional(number),
  kilobitsPerSecond: z.optional(number),
});

/** Throws if the response is not JSON. Stops reading after `bytesMax` bytes. */
export async function readJson(response: GetResponse, bytesMax: number): Promise<unknown> {
  if (response.body === null) throw new TypeError(`HTTP status ${response.status}`);
  const parts: Uint8Array[] = [];
  let size = 0;
  // Leaving the loop closes the connection.
  for await (const part of response.body) {
    size += part.length;
    if (size > bytesMax) throw new TypeError('too large');
    parts.push(part);
  }
  return JSON.parse(Buffer.concat(parts).toString('utf8'));
}
