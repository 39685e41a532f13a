import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { JSON_VALUES_MAX } from '#core/base/json.ts';
import { JSON_DEPTH_MAX, USER_FILE_BYTES_MAX } from '#core/base/limits.ts';
import { readKeyFile } from '#core/node/keys-file.ts';
import { readUserJson, withJsonField } from '#core/node/user-file.ts';
import { formatKeyFile } from '#core/wire/keys.ts';
import { readJson } from '#host/installation/files.ts';
import { readToken } from '../../agent/token.ts';
import { temporaryFolder } from '../support/processes.ts';

function saved(t: ExecutionContext, content: string | Buffer): string {
  const path = join(temporaryFolder(t), 'file');
  writeFileSync(path, content, { mode: 0o600 });
  return path;
}

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const ENCODINGS: Record<string, (text: string) => Buffer> = {
  'UTF-8 with a byte order mark and CRLF': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`),
  'UTF-8 with CR': (text) => Buffer.from(text.replaceAll('\n', '\r')),
};
const KEY = { role: 'client', bytes: new Uint8Array(32).fill(7) } as const;

for (const [name, encode] of Object.entries(ENCODINGS)) {
  test(`JSON, a key and an agent token are read from ${name}`, async (t) => {
    const json = encode('{\n  "a": "küche"\n}\n');
    t.deepEqual(readUserJson(saved(t, json)), { a: 'küche' });
    t.deepEqual(JSON.parse(withJsonField(json, 'é', 1).toString()), { a: 'küche', é: 1 });
    t.deepEqual(await readKeyFile(saved(t, encode(formatKeyFile(KEY))), ['client']), {
      key: KEY,
      warnings: [],
    });
    t.is(readToken(saved(t, encode('0123456789abcdef\n'))), '0123456789abcdef');
  });
}

test('another encoding is refused with the name of the file and the remedy', async (t) => {
  const key = `# Küche\n${formatKeyFile(KEY)}`;
  const utf16 = (): Buffer => Buffer.from(`\ufeff${key}`, 'utf16le');
  for (const content of [latin1(key), utf16(), utf16().swap16()]) {
    const path = saved(t, content);
    const message = (text: string) => text.endsWith(`${path}: not valid UTF-8; save it as UTF-8`);
    await t.throwsAsync(readKeyFile(path, ['client']), { message });
    t.throws(() => readToken(path), { message });
    t.throws(() => readJson(path), { message });
  }
});

test('an error names the cause, and quotes nothing of the file', (t) => {
  const unexpected = /^invalid JSON: unexpected character; look for [a-z, ]*$/;
  for (const [content, message] of [
    ['{\n"a": "secret",\n"a": 2}', 'line 3: the field "a" is given twice'],
    ['{\r"a": "secret",\r\n"a": 2}', 'line 3: the field "a" is given twice'],
    ['{\n"a": secret}', unexpected],
    [`{"${'a'.repeat(50)}": secret, "${'b'.repeat(50)}": 1}`, unexpected],
    ['{"a": “secret”}', unexpected],
    ['undefined', unexpected],
    ['{\n"a": "secret",\n}', /^invalid JSON: [^"]*line 3 column 1\)$/],
    ['{\n// secret\n}', /^invalid JSON: [^"]*line 2 column 1\)$/],
    ['\n', 'it is empty, but must contain JSON'],
    ['['.repeat(1e5) + ']'.repeat(1e5), `line 1: the JSON is nested more than ${JSON_DEPTH_MAX} levels deep`],
    [`\n[${'{},'.repeat(JSON_VALUES_MAX)}`, `line 2: the JSON has more than ${JSON_VALUES_MAX} values`],
    [Buffer.alloc(USER_FILE_BYTES_MAX + 1, ' '), 'it is larger than 16 MiB'],
  ] as const)
    t.throws(() => readUserJson(saved(t, content)), { message });
  t.notThrows(() => readUserJson(saved(t, JSON.stringify(Array(JSON_VALUES_MAX).fill('[,"{')))));
  t.notThrows(() => readUserJson(saved(t, '['.repeat(JSON_DEPTH_MAX) + ']'.repeat(JSON_DEPTH_MAX))));
});

test('with `warn`, the last of a repeated field counts, and the warning names its line', (t) => {
  const warnings: string[] = [];
  const path = saved(t, '{\n"a": 1,\n"b": "küche",\n"a": 2}');
  t.deepEqual(
    readUserJson(path, (warning) => warnings.push(warning)),
    { a: 2, b: 'küche' },
  );
  t.regex(warnings.join('\n'), /^.*file: line 4: the field "a" is given twice.*$/);
});

test('withJsonField keeps the bytes of all other fields, and a removal uncovers no earlier value', (t) => {
  const file = (...fields: string[]): Buffer => Buffer.from(`{\n  ${fields.join(',\n  ')}\n}\n`);
  const [first, other, last] = ['"a": {"x": "},"}', '"b": {"a": "küche", "a": 1e3}', '"\\u0061": 2'];
  const content = file(first, other, last);
  t.deepEqual(withJsonField(content, 'c', 3), file(first, other, last, '"c": 3'));
  t.deepEqual(withJsonField(content, 'a', 3), file(first, other, '"a": 3'));
  t.deepEqual(withJsonField(content, 'a', undefined), file(other));
  t.is(withJsonField(file(first), 'a', undefined).toString(), '{}\n');
  const entry = { may: ['read'] };
  t.is(withJsonField(latin1('{}'), 'a', entry).toString(), `${JSON.stringify({ a: entry }, null, 2)}\n`);
});
