// The migration of stored files to UTF-8.

import {
  chmodSync,
  lstatSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readKeyFile } from '#core/node/keys-file.ts';
import { formatKeyFile } from '#core/wire/keys.ts';
import { convertFile, convertNodeFiles } from '#node-manager/upgrade/convert-files.ts';
import { temporaryFolder } from '../../support/processes.ts';

const KEY = { role: 'client', bytes: new Uint8Array(32).fill(7) } as const;
const KEY_FILE = `# Küche\r\n${formatKeyFile(KEY)}`;
const TOKENS = '{"a": {"token": "0123456789abcdef", "prefixes": ["küche/"]}}';
const CERTIFICATE = 'subject=Küche\n-----BEGIN CERTIFICATE-----\n';

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');

test('a file gets the text that 0.15.0 read, once, and its original and its mode stay', async (t) => {
  const folder = temporaryFolder(t);
  const files = [
    ['server.json', utf16('{"data": "/küche"}'), '{"data": "/küche"}'],
    ['agent.token', utf16('0123456789abcdef\r\n').swap16(), '0123456789abcdef\r\n'],
    ['client.key', latin1(KEY_FILE), KEY_FILE.replace('ü', '\ufffd')],
    ['tokens.json', latin1(TOKENS), TOKENS.replace('ü', '\ufffd')],
    ['gateway.crt', latin1(CERTIFICATE), CERTIFICATE.replace('ü', '\ufffd')],
  ] as const;
  for (const [name, bytes] of files) {
    writeFileSync(join(folder, name), bytes);
    chmodSync(join(folder, name), 0o640);
  }
  t.is(convertNodeFiles(folder, []).length, files.length);
  for (const [name, bytes, text] of files) {
    const [path, copy] = [join(folder, name), join(folder, `${name}.original`)];
    t.deepEqual([readFileSync(path), readFileSync(copy)], [Buffer.from(text), bytes]);
    t.deepEqual([statSync(path).mode & 0o777, statSync(copy).mode & 0o777], [0o640, 0o640]);
  }
  t.deepEqual((await readKeyFile(join(folder, 'client.key'), ['client'])).key, KEY);
  t.deepEqual(convertNodeFiles(folder, []), []);
});

test('UTF-8 stays as it is, and so does a file that 0.15.0 refused', (t) => {
  const folder = temporaryFolder(t);
  const files = {
    'client.json': Buffer.from('\ufeff{"keyFile": "/küche"}'),
    'data.backup': utf16('not a setting'),
    'server.json': latin1('{"data": "/küche"}'),
  };
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(folder, name), bytes);
  t.regex(convertNodeFiles(folder, []).join('\n'), /^Cannot convert .*server\.json.*Save it as UTF-8\.$/);
  t.deepEqual(
    Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name))])),
    files,
  );
});

test('the files that settings and units name are converted wherever they are', (t) => {
  const [folder, own] = [temporaryFolder(t), temporaryFolder(t)];
  writeFileSync(
    join(folder, 'server.json'),
    utf16(JSON.stringify({ previousKeyFile: join(own, 'previous') })),
  );
  writeFileSync(join(own, 'config'), utf16('{"tokens": "api.json", "config": "config"}'));
  const named = ['previous', 'api.json', 'api.limits.json', 'cert', 'key'];
  for (const name of [...named, 'other']) writeFileSync(join(own, name), utf16('{}'));
  const words = ['bramble', 'gateway', '--config', 'config', '--tls-cert=cert', 'other'];
  const variables = [{ name: 'BRAMBLE_KEY_FILE', value: 'key', path: '', isManaged: false }];
  convertNodeFiles(folder, [{ id: 'own.service', words, variables, folder: own, pid: 0 }]);
  t.deepEqual(
    readdirSync(own)
      .filter((name) => name.endsWith('.original'))
      .sort(),
    [...named, 'config'].map((name) => `${name}.original`).sort(),
  );
});

test('a link stays a link, and a second conversion keeps the first original', (t) => {
  const folder = temporaryFolder(t);
  const [path, link] = [join(folder, 'key'), join(folder, 'link')];
  symlinkSync(path, link);
  for (const text of ['first', 'second']) {
    writeFileSync(path, utf16(text));
    convertFile(link);
  }
  t.true(lstatSync(link).isSymbolicLink());
  t.deepEqual(
    ['', '.original', '.original-2'].map((suffix) => readFileSync(path + suffix)),
    [Buffer.from('second'), utf16('first'), utf16('second')],
  );
});
