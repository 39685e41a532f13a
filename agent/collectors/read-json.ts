/** Reads the JSON that another agent answers, with a limit on its size and a check of each field's type. */

import { readSplit } from '../faults/plan/sides.ts';

/** Returns the value without its unknown fields; throws if the value has the wrong type. */
type Read = (value: unknown) => unknown;

const plain =
  (type: 'string' | 'boolean' | 'number'): Read =>
  (value) => {
    if (typeof value === type) return value;
    throw new TypeError(`not a ${type}`);
  };
export const text = plain('string');
export const flag = plain('boolean');
export const number = plain('number');
export const optional =
  (read: Read): Read =>
  (value) =>
    value === undefined ? value : read(value);
/** A fault has only the numbers that its kind needs. */
const given = optional(number);
export const orNull =
  (read: Read): Read =>
  (value) =>
    value === null ? null : read(value);
export const list =
  (read: Read): Read =>
  (value) => {
    if (Array.isArray(value)) return value.map(read);
    throw new TypeError('not a list');
  };
const split: Read = (value) => {
  const read = readSplit(value);
  if (typeof read === 'string') throw new TypeError(read);
  return read;
};
export const object = (fields: Readonly<Record<string, Read>>): Read => {
  const reads = Object.entries(fields);
  return (value) => {
    if (typeof value !== 'object' || value === null) throw new TypeError('not an object');
    const given = value as Readonly<Record<string, unknown>>;
    const taken = reads.map(([name, read]) => [name, read(given[name])] as const);
    return Object.fromEntries(taken.filter(([, one]) => one !== undefined));
  };
};

export const fault = object({
  id: text,
  kind: text,
  node: text,
  peer: orNull(text),
  direction: text,
  hand: text,
  expiresInMs: number,
  packets: orNull(number),
  idle: optional(text),
  split: optional(split),
  ttlSeconds: given,
  delayMs: given,
  jitterMs: given,
  percent: given,
  kilobitsPerSecond: given,
});

/** Throws if the response is not JSON. Reads no more than `bytesMax`, however many are sent. */
export async function readJson(response: Response, bytesMax: number): Promise<unknown> {
  if (!response.ok || response.body === null) throw new TypeError(`answered ${response.status}`);
  const parts: Uint8Array[] = [];
  let size = 0;
  // Leaving the loop ends the connection.
  for await (const part of response.body) {
    size += part.length;
    if (size > bytesMax) throw new TypeError('too large');
    parts.push(part);
  }
  return JSON.parse(Buffer.concat(parts).toString('utf8'));
}
