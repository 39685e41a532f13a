import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { CodeCache } from '../../bin/loader/code-cache.ts';
import { temporaryFolder } from '../support/processes.ts';

const NAME = 'ab12-v24.0.0-x64-kv';
const OTHER_UID = 65_534;
// Only root can give a file to another user.
const asRoot = process.geteuid?.() === 0 ? test : test.skip;

/** Runs a script through the cache, as one command does. Returns whether it came from the cache. */
function isCached(t: ExecutionContext, environment: NodeJS.ProcessEnv, name = NAME): boolean {
  const cache = CodeCache.open(name, environment)!;
  t.is(cache.compile('a.js', '(() => 6 * 7)').runInThisContext()(), 42);
  cache.save();
  return !cache.isStale;
}

function filledCache(t: ExecutionContext): { environment: { HOME: string }; file: string } {
  const environment = { HOME: temporaryFolder(t) };
  t.false(isCached(t, environment));
  return { environment, file: join(environment.HOME, '.cache', 'bramble', NAME) };
}

test('code cache: the second run uses a file that only its owner can read', (t) => {
  const { environment, file } = filledCache(t);
  t.true(isCached(t, environment));
  t.deepEqual(fs.readdirSync(dirname(file)), [NAME]);
  t.is(fs.statSync(file).mode & 0o777, 0o600);
  t.is(fs.statSync(dirname(file)).mode & 0o777, 0o700);
});

const DAMAGE: Readonly<Record<string, (file: string) => void>> = {
  'an empty file': (file) => fs.truncateSync(file, 0),
  'a truncated file': (file) => fs.truncateSync(file, fs.statSync(file).size - 1),
  'a flipped bit': (file) => {
    const bytes = fs.readFileSync(file);
    bytes[bytes.length - 20]! ^= 1;
    fs.writeFileSync(file, bytes);
  },
  'a file that others may write': (file) => fs.chmodSync(file, 0o666),
  'a symbolic link': (file) => {
    fs.renameSync(file, `${file}.real`);
    fs.symlinkSync(`${file}.real`, file);
  },
  'a FIFO': (file) => {
    fs.rmSync(file);
    execFileSync('mkfifo', [file]);
  },
};

for (const [what, damage] of Object.entries(DAMAGE)) {
  test(`code cache: ${what} is ignored and replaced`, (t) => {
    const { environment, file } = filledCache(t);
    damage(file);
    t.false(isCached(t, environment));
    t.true(isCached(t, environment));
  });
}

test('code cache: a folder that others may write is neither read nor written', (t) => {
  const { environment, file } = filledCache(t);
  fs.chmodSync(dirname(file), 0o777);
  t.false(isCached(t, environment));
  t.false(isCached(t, environment, `${NAME}2`));
  t.deepEqual(fs.readdirSync(dirname(file)), [NAME]);
});

asRoot('code cache: root neither uses nor creates a cache in another user’s home', (t) => {
  const { environment, file } = filledCache(t);
  for (const path of [file, dirname(file), join(environment.HOME, '.cache'), environment.HOME])
    fs.chownSync(path, OTHER_UID, OTHER_UID);
  t.false(isCached(t, environment));
  t.is(fs.statSync(file).uid, OTHER_UID);
  fs.rmSync(join(environment.HOME, '.cache'), { recursive: true });
  t.false(isCached(t, environment));
  t.deepEqual(fs.readdirSync(environment.HOME), []);
});

test('code cache: a folder that cannot be created is no error', (t) => {
  const file = join(temporaryFolder(t), 'file');
  fs.writeFileSync(file, '');
  for (const HOME of [file, join(file, 'missing')]) t.false(isCached(t, { HOME }));
});

test('code cache: there is none without an absolute folder, or with NODE_DISABLE_COMPILE_CACHE', (t) => {
  const HOME = temporaryFolder(t);
  for (const environment of [{}, { HOME: 'here' }, { HOME, NODE_DISABLE_COMPILE_CACHE: '1' }])
    t.is(CodeCache.open(NAME, environment), null);
});

test('code cache: the folder keeps 32 files', (t) => {
  const { environment, file } = filledCache(t);
  for (let build = 0; build < 40; build++) isCached(t, environment, `${build}-v24.0.0-x64-kv`);
  t.is(fs.readdirSync(dirname(file)).length, 32);
  t.true(isCached(t, environment, '39-v24.0.0-x64-kv'));
});
