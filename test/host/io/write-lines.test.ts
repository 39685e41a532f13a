// The input of `bramble write`.

import test from 'ava';
import { parseWrites, WRITE_LINES_BYTES_MAX } from '#cli/commands/writes.ts';

const WRITES = [
  { put: 'grüße', value: '{"value":"\\"}', ifRevision: 0, ttlMs: 5 },
  { add: 'n', by: -1 },
];
const LINES = WRITES.map((write) => JSON.stringify(write));

test('parseWrites: reads the same writes however an editor or a shell has saved them', (t) => {
  const forms = [
    LINES.join('\n'),
    `\ufeff${LINES.join('\r\n')}\r\n`,
    ` ${LINES.join(' \n\n\t')}\n\n`,
    LINES.join('\r'),
  ];
  for (const form of forms) t.deepEqual(parseWrites(Buffer.from(form)), WRITES);
});

test('parseWrites: drops the fields that a serializer has written as unset', (t) => {
  t.deepEqual(parseWrites(Buffer.from('{"add":"n","bound":null,"ttlMs":null,"value":null}')), [{ add: 'n' }]);
});

const REFUSED: readonly (readonly [string | Buffer, RegExp])[] = [
  [
    '{"put":"a","value":"b","if_revision":1}',
    /line 2: unknown field "if_revision"; "put" takes value, ifRevision/,
  ],
  ['{"add":"a","value":-18}', /line 2: unknown field "value"; "add" takes by/],
  ['{"delete":"a","ttlMs":5}', /unknown field "ttlMs"/],
  ['{"append":"a","data":"eA==","encoding":"base64"}', /unknown field "encoding"/],
  ['{"put":"a","value":"b","__proto__":{}}', /unknown field "__proto__"/],
  ['{"put":"a","value":"b","delete":"c"}', /exactly one of .* \["put","value","delete"\]/],
  ['{"put":"a","value":"b","p\\u0075t":"c"}', /the field "put" is given twice/],
  ['{"put":"a","value":"b","bound":1}', /"bound" must be true or false/],
  ['[{"add":"a"}]', /convert an array to lines/],
  [Buffer.from('{"put":"a","value":"grüße"}', 'latin1'), /stdin: not valid UTF-8; save it as UTF-8/],
  ['{"add":"n"}\n'.repeat(2_000), /line 1025: a transaction has at most 1024 writes/],
  [`{"add":"n","${'x'.repeat(1_000)}":1}`, /unknown field "x{10}…"/],
  [' '.repeat(WRITE_LINES_BYTES_MAX), /stdin has more than/],
];

test('parseWrites: refuses what it would have to ignore or repair, and names the line', (t) => {
  for (const [line, message] of REFUSED)
    t.throws(() => parseWrites(Buffer.concat([Buffer.from('{"add":"n"}\n'), Buffer.from(line)])), {
      message,
    });
});
