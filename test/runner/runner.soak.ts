// The runner as a whole, on a small checkout whose tests fail in different ways.

import { execFileSync, execSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { eventually, startProgram, temporaryFolder } from '../support/processes.ts';
import { ROOT } from './compile-cache.ts';
import { readTimes } from './times.ts';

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
  runIn(t, checkout(t, files), args);

async function runIn(t: ExecutionContext, folder: string, args: string[], environment = {}) {
  const { code, stdout } = await startProgram(t, process.execPath, ['test/runner/main.ts', ...args], {
    folder,
    environment,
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

test.serial('runner: names the handle that keeps a finished file from exiting', async (t) => {
  // The file fails once the handle is named, so that this test need not wait for ava's timeout.
  const leak = `const socket = (await import('node:dgram')).createSocket('udp4').bind(0, '127.0.0.1');
const print = console.error;
console.error = (text) => { print(text); socket.close(); process.exitCode = 1; };`;
  const files = { 'a/leak.integration.ts': `${leak}\n${PASSING}`, 'a/empty.integration.ts': '' };
  const { code, text } = await runTests(t, files, '--tier', 'ci');
  t.is(code, 1);
  t.regex(text, /FAIL test\/a\/leak\.integration\.ts.*these are open: [\w, ]*UDPWrap/s);
  t.regex(text, /No tests found in test\/a\/empty\.integration\.ts/);
});

test.serial('runner: --match runs only the tests with that title, and fails if there is none', async (t) => {
  const other = "test('other', (t) => t.fail());";
  const files = { 'a/one.test.ts': PASSING, 'a/two.test.ts': other, 'b/three.test.ts': other };
  t.like(await runTests(t, files, '-m', 'works'), { code: 0, last: '1 passed, 0 failed' });
  t.like(await runTests(t, files, '-m', 'absent'), { code: 1, last: '0 passed, 0 failed' });
});

/** The files of a committed checkout. `FAILS` in the environment names those that fail. */
function clone(t: ExecutionContext, names: readonly string[], others: Record<string, string> = {}) {
  const textOf = (name: string) => `test('works', (t) => t.not(process.env.FAILS, '${name}'));`;
  const files = Object.fromEntries(names.map((name) => [`a/${name}.ts`, textOf(name)]));
  const folder = checkout(t, { ...files, ...others });
  writeFileSync(join(folder, '.gitignore'), '.artifacts\nnode_modules\n');
  const commit = () =>
    execSync('git add . && git -c user.name=a -c user.email=a@example.org commit -qm a', { cwd: folder });
  execSync('git init -q', { cwd: folder });
  commit();
  return {
    folder,
    commit,
    change: () => appendFileSync(join(folder, 'README.md'), 'A line.\n'),
    async run(environment = {}, args = ['--tier', 'quick,ci,long']) {
      const result = await runIn(t, folder, args, environment);
      const ran = result.text.match(/(?<=\] (?:ok {2}|FAIL) (?:test\/a\/)?)\w+(?=[. ])/g) ?? [];
      return { ...result, ran: ran.sort().join(' ') };
    },
  };
}

test.serial(
  'runner: a failed run resumes, and stays red until a commit, although the file passes',
  async (t) => {
    const { run, change, commit } = clone(t, ['good.soak', 'flaky.soak']);
    t.like(await run({ FAILS: 'flaky.soak' }), { code: 1, ran: 'flaky good', last: '1 passed, 1 failed' });
    const resumed = await run();
    t.like(resumed, { code: 1, ran: 'flaky', last: '2 passed, 1 failed' });
    t.regex(
      resumed.text,
      /including the earlier attempts\.\nFailed earlier on this commit: test\/a\/flaky\.soak\.ts\n/,
    );
    t.like(await run({}, ['--tier', 'long', '--fresh']), { code: 1, ran: 'flaky good' });
    change();
    commit();
    t.like(await run(), { code: 0, ran: 'flaky good' });
    t.like(await run(), { code: 0, ran: 'flaky good' }, 'a green run leaves nothing to resume');
  },
);

test.serial('runner: a gate names a file that has failed in a shared process of another run', async (t) => {
  const { run } = clone(t, ['one.test', 'two.test', 'long.soak']);
  await run({ FAILS: 'two.test' }, []);
  t.like(await run({}, []), { code: 0 }, 'the quick tier judges only its own run');
  const { code, text } = await run();
  t.is(code, 1);
  t.regex(text, /^Failed earlier on this commit: test\/a\/two\.test\.ts$/m);
});

test.serial('runner: an interrupted run resumes with the same settings, and adds up its time', async (t) => {
  const waits = `test('waits', async (t) => { while (process.env.WAITS) await new Promise((wake) => setTimeout(wake, 50)); t.pass(); });`;
  const { folder, run } = clone(t, ['good.soak'], { 'a/slow.soak.ts': waits });
  const first = startProgram(t, process.execPath, ['test/runner/main.ts', '--tier', 'long'], {
    folder,
    environment: { WAITS: '1' },
  });
  const reportedSeconds = (text: string, pattern: RegExp) => Number(pattern.exec(text)?.[1]);
  await eventually(() => first.stdout.includes('ok   test/a/good'), 'the first file passes');
  first.kill('SIGINT');
  await first.ended;
  t.like(await run({ BRAMBLE_TEST_SEED: '1' }), { code: 0, ran: 'good slow' });
  const resumed = await run();
  t.like(resumed, { code: 0, ran: 'slow', last: '2 passed, 0 failed' });
  t.true(
    reportedSeconds(resumed.text, /Finished in ([\d.]+) s/) >=
      reportedSeconds(first.stdout, /test, ([\d.]+) s/) + reportedSeconds(resumed.text, /test, ([\d.]+) s/),
  );
});

test.serial('runner: records nothing about a checkout that differs from its commit', async (t) => {
  const edits = `if (process.env.FAILS) (await import('node:fs')).appendFileSync('package.json', ' '); ${PASSING}`;
  const { folder, run } = clone(t, ['flaky.soak'], { 'a/edits.soak.ts': edits });
  const serially = ['--tier', 'long', '-c', '1'];
  t.regex((await run({ FAILS: 'flaky.soak' }, serially)).text, /checkout has changed/);
  t.regex((await run({ FAILS: 'flaky.soak' })).text, /cannot be resumed/);
  execSync('git checkout -q .', { cwd: folder });
  t.like(await run({}, serially), { code: 0, ran: 'edits flaky' });
});

test.serial('runner: neither a hangup nor a new file erases the failure of an unfinished file', async (t) => {
  const journey = `test.serial('fails', (t) => t.falsy(process.env.FAILS));
test.serial('waits', async (t) => { while (process.env.FAILS) await new Promise((wake) => setTimeout(wake, 50)); t.pass(); });`;
  const { folder, run } = clone(t, [], { 'a/journey.soak.ts': journey });
  const first = startProgram(t, process.execPath, ['test/runner/main.ts', '--tier', 'long'], {
    folder,
    environment: { FAILS: '1' },
  });
  await eventually(() => first.stdout.includes('[fail]'), 'the first test fails');
  writeFileSync(join(folder, 'notes.txt'), '');
  first.kill('SIGHUP');
  await first.ended;
  rmSync(join(folder, 'notes.txt'));
  const { code, text } = await run();
  t.is(code, 1);
  t.regex(text, /^Failed earlier on this commit: test\/a\/journey\.soak\.ts$/m);
});

test.serial('runner: names the file of an unhandled rejection in a shared process', async (t) => {
  const { text } = await runTests(t, {
    'a/wrong.test.ts': "test('compares', (t) => t.fail());",
    'a/leaks.test.ts': "test('leaks', (t) => { Promise.reject(new Error('leak')); t.pass(); });",
  });
  t.regex(text, /^Failed: test\/a\/wrong\.test\.ts; test\/a\/leaks\.test\.ts$/m);
});

test.serial('runner: leaves a small test out beside its twin', async (t) => {
  const { run } = clone(t, ['small.integration'], { 'a/large.soak.ts': "import './small.integration.ts';" });
  t.like(await run(), { ran: 'large' });
  t.like(await run({}, ['--tier', 'ci']), { ran: 'small' });
});

test.serial('runner: logs the times of passed jobs, from which the table is updated', async (t) => {
  const folder = checkout(t, { 'a/good.soak.ts': PASSING, 'a/bad.soak.ts': 'throw 1;' });
  await runIn(t, folder, ['--tier', 'long']);
  execFileSync(process.execPath, ['test/runner/update-times.ts'], { cwd: folder });
  const table = readTimes(join(folder, 'test/runner/times.tsv'));
  t.like(Object.fromEntries(table), {
    'test/a/good.soak.ts': { source: 'measured' },
    'test/a/bad.soak.ts': { source: 'estimated' },
  });
  t.false(table.has('test/sim/fresh.soak.ts'), 'a file that is gone loses its row');
});
