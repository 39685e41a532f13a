// Request bodies are refused before they take much more memory than their size.

import { Readable } from 'node:stream';
import test from 'ava';
import { parseWrites } from '../../gateway/routes/transactions.ts';
import type { Call } from '../../gateway/routing/call.ts';
import { parseJsonBody } from '../../gateway/routing/json-body.ts';
import { readBody } from '../../http/messages.ts';

const callWith = (body = ''): Call =>
  ({ request: { headers: {} }, body: Buffer.from(body), checkScope() {} }) as unknown as Call;

test('a JSON body with too many values is refused unparsed, and marks in strings do not count', (t) => {
  // None of these is valid JSON, so parsing would give another error.
  for (const part of ['{},', '0,', '[', '{"a":', '"\\\\",'])
    t.throws(() => parseJsonBody(callWith(`[${part.repeat(70_000)}`)), { message: /at most 128 writes/ });
  const texts = ['{[,'.repeat(70_000), '",'.repeat(70_000)];
  t.deepEqual(parseJsonBody(callWith(JSON.stringify(texts))), texts);
});

test('writes are counted before they are validated', (t) => {
  t.throws(() => parseWrites(callWith(), Array(1_025).fill({}), 0), { message: /128 writes, not 1025/ });
  t.deepEqual(parseWrites(callWith(), [], 0), []);
});

test('base64 may have either alphabet, padding and line breaks, but no stray characters or bits', (t) => {
  const decode = (data: string) => parseWrites(callWith(), [{ append: 'a', data, encoding: 'base64' }], 1);
  for (const data of ['+/+//w==', '-_-__w', '+/-_\r\n/w'])
    t.deepEqual(decode(data), [{ append: 'a', data: Buffer.from([251, 255, 191, 255]) }]);
  for (const data of ['a*bc', '/x==', 'abcde', 'ab=c', '=', 'abc\u0141'])
    t.throws(() => decode(data), { message: /not valid base64/ });
});

test('readBody joins chunks of any size', async (t) => {
  const parts = [1, 1, 1, 7, 2, 100, 1].map((size, at) => Buffer.alloc(size, at));
  const body = await readBody(Readable.from(parts) as never, () => null, Error);
  t.deepEqual(body, Buffer.concat(parts));
});
