// The migration of stored files to UTF-8.

import { execFileSync } from 'node:child_process';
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
import test, { type ExecutionContext } from 'ava';
import { readKeyFile } from '#core/node/keys-file.ts';
import { formatKeyFile } from '#core/wire/keys.ts';
import { camelCase, variableName } from '#host/parsing/read-settings.ts';
import { convertFile, convertNodeFiles } from '#node-manager/upgrade/convert-files.ts';
import type { InstalledUnit } from '#node-manager/upgrade/installed-units.ts';
import { ALL_COMMANDS } from '../../../bin/commands.ts';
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
    const [path, copy] = [join(folder, name), join(folder, 'bramble-originals', name)];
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
    'unmarked.json': Buffer.from('{}', 'utf16le'),
    'utf32.json': Buffer.from('fffe00007b0000007d000000', 'hex'),
  };
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(folder, name), bytes);
  t.deepEqual(
    convertNodeFiles(folder, []),
    ['server', 'unmarked', 'utf32'].map(
      (name) => `Cannot convert ${join(folder, name)}.json: its encoding is unknown; save it as UTF-8.`,
    ),
  );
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
  const variables = [{ name: 'BRAMBLE_KEY_FILE', value: 'key', path: '' }];
  convertNodeFiles(folder, [{ id: 'own.service', words, variables, folder: own, pid: 0 }]);
  t.deepEqual(readdirSync(join(own, 'bramble-originals')).sort(), [...named, 'config', '.gitignore'].sort());
});

const isConverted = (t: ExecutionContext, unit: (file: string) => Partial<InstalledUnit>): boolean => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'file'), utf16('{}'));
  const defaults = { id: 'own.service', words: ['bramble'], variables: [], folder, pid: 0 };
  return convertNodeFiles(join(folder, 'none'), [{ ...defaults, ...unit('file') }]).length > 0;
};
const variable = (name: string, value: string) => ({ name, value, path: '' });

test('every setting that names a stored file is followed, as a flag, a variable and a key', (t) => {
  // These name a backup, or a file that bramble writes.
  const others = ['backup', 'restore', 'history', 'members-file'];
  const flags = ALL_COMMANDS.flatMap((command) => command.flags).filter(
    ({ name, placeholder }) => placeholder === 'FILE' && !others.includes(name),
  );
  const config = join(temporaryFolder(t), 'config.json');
  for (const flag of new Map(flags.map((each) => [variableName(each), each])).values()) {
    writeFileSync(config, JSON.stringify({ [camelCase(flag.name)]: 'file' }));
    const spellings = [
      isConverted(t, (file) => ({ words: ['bramble', `--${flag.name}`, file] })),
      isConverted(t, (file) => ({ variables: [variable(variableName(flag), file)] })),
      isConverted(t, () => ({ words: ['bramble', '--config', config] })),
    ];
    t.deepEqual(spellings, [true, true, true], flag.name);
  }
});

test('the files of a service that bramble only runs stay as they are', (t) => {
  const elect = ['/usr/bin/bramble', 'elect', 'wiki', '--'];
  t.false(isConverted(t, (file) => ({ words: [...elect, 'wiki', '--config', file] })));
  t.false(isConverted(t, (file) => ({ variables: [variable('CONFIG', file)] })));
  t.true(isConverted(t, (file) => ({ words: [...elect, 'bramble', 'gateway', '--config', file] })));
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
    ['', 'bramble-originals', 'bramble-originals-2'].map((each) => readFileSync(join(folder, each, 'key'))),
    [Buffer.from('second'), utf16('first'), utf16('second')],
  );
});

test('git ignores the originals of the files that it ignores, by whatever rule', (t) => {
  const folder = temporaryFolder(t);
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: folder, encoding: 'utf8' });
  git('init', '--quiet');
  writeFileSync(join(folder, '.gitignore'), '*.key\ntokens.json\n/agent.token\n');
  for (const name of ['client.key', 'tokens.json', 'agent.token', 'public.json']) {
    writeFileSync(join(folder, name), utf16('{}'));
    t.truthy(convertFile(join(folder, name)));
  }
  t.is(git('ls-files', '--others', '--exclude-standard'), '.gitignore\npublic.json\n');
});
