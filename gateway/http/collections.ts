/** Streaming JSON encoders for sequences: arrays and JSON lines. */

import { jsonText } from './messages.ts';

type Items = AsyncIterable<unknown> | Iterable<unknown>;

export async function* jsonArray(items: Items): AsyncGenerator<Uint8Array> {
  let separator = '[';
  for await (const item of items) {
    yield Buffer.from(`${separator}${jsonText(item)}`);
    separator = ',\n';
  }
  yield Buffer.from(separator === '[' ? '[]\n' : ']\n');
}

export const jsonLine = (item: unknown): Uint8Array => Buffer.from(`${jsonText(item)}\n`);

export async function* mapAsync<From, To>(
  items: AsyncIterable<From> | Iterable<From>,
  map: (item: From) => To,
): AsyncGenerator<To> {
  for await (const item of items) yield map(item);
}
