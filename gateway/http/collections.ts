/** Streaming JSON encoders for sequences: arrays and JSON lines. */

import { jsonText } from './messages.ts';

type Items<Item> = AsyncIterable<Item> | Iterable<Item>;

/** Items are joined up to this length, because a buffer and an asynchronous step cost more than a small item's JSON. */
const CHUNK_LENGTH = 65_536;

async function* joined<Item>(
  items: Items<Item>,
  textOf: (item: Item, isFirst: boolean) => string,
  endOf: (isEmpty: boolean) => string,
): AsyncGenerator<Uint8Array> {
  let text = '';
  let isEmpty = true;
  for await (const item of items) {
    text += textOf(item, isEmpty);
    isEmpty = false;
    if (text.length < CHUNK_LENGTH) continue;
    yield Buffer.from(text);
    text = '';
  }
  yield Buffer.from(text + endOf(isEmpty));
}

export const jsonArray = <Item>(
  items: Items<Item>,
  toJson: (item: Item) => unknown,
): AsyncGenerator<Uint8Array> =>
  joined(
    items,
    (item, isFirst) => `${isFirst ? '[' : ',\n'}${jsonText(toJson(item))}`,
    (isEmpty) => (isEmpty ? '[]\n' : ']\n'),
  );

export const jsonLines = <Item>(
  items: Items<Item>,
  toJson: (item: Item) => unknown,
): AsyncGenerator<Uint8Array> =>
  joined(
    items,
    (item) => `${jsonText(toJson(item))}\n`,
    () => '',
  );

export const jsonLine = (item: unknown): Uint8Array => Buffer.from(`${jsonText(item)}\n`);

export async function* mapAsync<From, To>(items: Items<From>, map: (item: From) => To): AsyncGenerator<To> {
  for await (const item of items) yield map(item);
}
