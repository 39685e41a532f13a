import { Readable } from 'node:stream';
import test from 'ava';
import { keyLineFormat, RECORD_LINE_FORMAT } from '#cli/transfer/formats.ts';
import { JSON_LINE_BYTES_MAX, type JsonLines, readJsonLines } from '#host/io/json-lines.ts';
import type { Line } from '#host/io/lines.ts';

async function read<T>(
  format: JsonLines<T>,
  chunks: Iterable<Buffer>,
  lines: Line<T>[] = [],
): Promise<Line<T>[]> {
  for await (const batch of readJsonLines(Readable.from(chunks), format)) lines.push(...batch);
  return lines;
}

const KEYS = keyLineFormat('keys.jsonl');
const FIRST = '{"key":"é🌿","value":" a\\r\\n\u2028 "}';
const TEXT = `${FIRST}\n\n{"key":"b","value":null,"revision":7}\n`;

for (const [form, bytes] of Object.entries({
  LF: Buffer.from(TEXT),
  'CRLF and a byte order mark': Buffer.from(`\ufeff${TEXT.replaceAll('\n', '\r\n')}`),
  CR: Buffer.from(TEXT.replaceAll('\n', '\r')),
  'padding and no final newline': Buffer.from(TEXT.replaceAll('\n', ' \t\n ').trimEnd()),
})) {
  test(`readJsonLines: reads ${form}, wherever the chunks end`, async (t) => {
    for (const chunks of [[bytes], Array.from(bytes, (byte) => Buffer.of(byte))]) {
      t.deepEqual(await read(KEYS, chunks), [
        { number: 1, item: { put: 'é🌿', value: ' a\r\n\u2028 ' } },
        { number: 3, item: { delete: 'b' } },
      ]);
    }
  });
}

test('readJsonLines: yields the lines before an invalid one, and names its number and problem', async (t) => {
  for (const [line, problem] of Object.entries({
    '{"key":"a","value":1}': '"value" must be a string',
    '{"key":"a"}': '"value" is missing',
    '{"key":"a[","value":""}': 'invalid "key"',
    '{"key":"a","value":"\\ud800"}': 'invalid "value"',
    '{"key":"a","value":"","ttlMs":"5s"}': 'invalid "ttlMs"',
    '{"key":"a","value":"","ttl":5}': 'unknown field "ttl"',
    '{"key":"a","key":"b","value":""}': 'the field "key" is given twice',
    '{"key":"a","value":"caf\xe9"}': 'not valid UTF-8',
    '[{"key":"a","value":""}]': 'expected a JSON object \\(convert an array',
    '{"key":"a",}': 'invalid JSON: [^(]*position 11$',
    '{"key":"a","val': 'expected a JSON object',
  })) {
    const before: Line<unknown>[] = [];
    const input = Buffer.concat([Buffer.from(`${FIRST}\n`), Buffer.from(line, 'latin1')]);
    await t.throwsAsync(read(KEYS, [input], before), {
      message: new RegExp(`^keys.jsonl, line 2: ${problem}`),
    });
    t.is(before.length, 1);
  }
});

test('readJsonLines: refuses an endless line', async (t) => {
  function* endless(): Generator<Buffer> {
    for (;;) yield Buffer.alloc(JSON_LINE_BYTES_MAX / 4, 'x');
  }
  await t.throwsAsync(read(KEYS, endless()), { message: /line 1: longer than/ });
});

test('RECORD_LINE_FORMAT: refuses data that decoding would change', async (t) => {
  for (const line of [
    '{"data":"a*b=","encoding":"base64"}',
    '{"data":"\\ud800"}',
    '{"data":""}',
    '{"data":"ab","encoding":"hex"}',
  ])
    await t.throwsAsync(read(RECORD_LINE_FORMAT, [Buffer.from(line)]), {
      message: /line 1: "(data|encoding)"/,
    });
});
