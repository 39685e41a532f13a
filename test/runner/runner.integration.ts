// The runner as a whole, on a small checkout whose tests fail in different ways.

import { execSync } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { startProgram, temporaryFolder } from '../support/processes.ts';
import { ROOT } from './compile-cache.ts';

const PASSING = "test('works', (t) => { t.log('a log'); t.is(1, 1); });";

function checkout(t: ExecutionContext, files: Record<string, string>): string {
  const folder = temporaryFolder(t);
  const filter = (path: string): boolean => !/runner\.\w+\.ts$/.test(path);
  for (const name of ['test/runner', 'ava.config.js'])
    cpSync(join(ROOT, name), join(folder, name), { recursive: true, filter });
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  for (const [name, text] of Object.entries(files)) {
    const path = join(folder, 'test', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `import test from 'ava';\n${text}\n`);
  }
  return folder;
}

const runTests = (t: ExecutionContext, files: Record<string, string>, ...args: string[]) =>
  runIn(t, checkout(t, files), ...args);

async function runIn(t: ExecutionContext, folder: string, ...args: string[]) {
  const { code, stdout } = await startProgram(t, process.execPath, ['test/runner/main.ts', ...args], {
    folder,
  }).ended;
  return { code, text: stdout.toString(), last: stdout.toString().trimEnd().split('\n').at(-1) };
}

test.serial('runner: a passing run prints no test, and leaves out the later tiers', async (t) => {
  const files = {
    'a/one.test.ts': PASSING,
    'a/two.test.ts': `await null;\n${PASSING}`,
    'a/long.soak.ts': 'throw 1;',
  };
  const { code, text, last } = await runTests(t, files);
  t.deepEqual([code, last], [0, '2 passed, 0 failed']);
  t.notRegex(text, /works|a log/);
});

test.serial(
  'runner: reports a failed assertion, a file that does not load and a crash, and runs the rest',
  async (t) => {
    const { code, text, last } = await runTests(t, {
      'a/good.test.ts': PASSING,
      'a/wrong.test.ts': "test.serial('compares', (t) => t.is('red', 'blue'));",
      'a/broken.test.ts': "import './missing.ts';",
      'b/crash.test.ts':
        "test.before(() => {}); test('crashes', () => process.kill(process.pid, 'SIGKILL'));",
    });
    t.deepEqual([code, last], [1, '1 passed, 3 failed']);
    t.regex(text, /test\/a\/wrong\.test\.ts › compares.*'red'.*'blue'/s);
    t.regex(text, /test\/a\/broken\.test\.ts › loads.*missing\.ts/s);
    t.regex(text, /FAIL test\/b\/crash\.test\.ts.*SIGKILL/s);
    t.notRegex(text, /works|a log/);
  },
);

test.serial('runner: --match runs only the tests with that title, and fails if there is none', async (t) => {
  const other = "test('other', (t) => t.fail());";
  const files = { 'a/one.test.ts': PASSING, 'a/two.test.ts': other, 'b/three.test.ts': other };
  t.like(await runTests(t, files, '-m', 'works'), { code: 0, last: '1 passed, 0 failed' });
  t.like(await runTests(t, files, '-m', 'absent'), { code: 1, last: '0 passed, 0 failed' });
});

test.serial('runner: the long tier repeats only what has not passed with the same files', async (t) => {
  const folder = checkout(t, {
    'a/good.soak.ts': PASSING,
    'a/bad.soak.ts': "test('fails', (t) => t.fail());",
  });
  writeFileSync(join(folder, '.gitignore'), '.artifacts\n');
  execSync('git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm a', {
    cwd: folder,
  });
  const runsGoodFile = async (...args: string[]) => {
    const { text, last } = await runIn(t, folder, '--tier', 'long', ...args);
    t.is(last, '1 passed, 1 failed');
    return text.includes('good.soak.ts');
  };
  t.deepEqual(
    [await runsGoodFile(), await runsGoodFile(), await runsGoodFile('--fresh')],
    [true, false, true],
  );
  writeFileSync(join(folder, 'changed'), '');
  t.true(await runsGoodFile());
});
