// The runner as a whole, on a small checkout whose tests fail in different ways.

import { execFileSync, execSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { startProgram, temporaryFolder } from '../support/processes.ts';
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

function clone(t: ExecutionContext, files: Record<string, string>) {
  const folder = checkout(t, files);
  writeFileSync(join(folder, '.gitignore'), '.artifacts\n');
  execSync('git init -q', { cwd: folder });
  return {
    folder,
    change(path: string) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      appendFileSync(join(folder, path), '// changed\n');
    },
    /** Resolves to the names of the files that ran. */
    async run(args: string[] = [], environment = {}) {
      const { text } = await runIn(t, folder, ['--tier', 'ci,long', ...args], environment);
      t.regex(text, /^[1-9]\d* passed, /m);
      return (text.match(/(?<=\] (?:ok {2}|FAIL) test\/\w+\/)\w+/g) ?? []).sort().join(' ');
    },
  };
}

test.serial(
  'runner: keeps a result until the product, a support file or a page of the test changes',
  async (t) => {
    const { change, run } = clone(t, {
      'a/plain.integration.ts': PASSING,
      'a/reader.soak.ts': `import '../support/steps.ts';\n${PASSING}`,
      'support/steps.ts': "export const page = 'docs/recipe.md';",
      'a/scripted.soak.ts': `import '../support/node.ts';\n${PASSING}`,
      // biome-ignore lint/suspicious/noTemplateCurlyInString: this is the source of a module
      'support/node.ts': "export const script = (name) => `${name}.sh`, tools = 'tools';",
      'support/start.sh': 'exec "$folder/kinds/$kind.sh"',
      'bench/rows.soak.ts': PASSING,
    });
    for (const path of ['docs/recipe.md', 'test/support/boot.sh', 'test/support/tools/ps']) change(path);
    t.is(await run(), 'plain reader rows scripted');
    for (const [path, repeated] of Object.entries({
      'docs/other.md': '',
      'docs/recipe.md': 'reader',
      'test/a/plain.integration.ts': 'plain',
      'core/raft.ts': 'plain reader rows scripted',
      'test/support/steps.ts': 'reader',
      'test/support/boot.sh': 'scripted',
      'test/support/tools/ps': 'scripted',
      'test/support/kinds/uml.sh': 'scripted',
      'test/support/unused.ts': '',
      'test/runner/times.tsv': '',
      'bench/main.ts': 'rows',
    })) {
      change(path);
      t.is(await run(), repeated, path);
    }
  },
);

test.serial('runner: repeats a passed file on request, and with other settings or tools', async (t) => {
  const { run } = clone(t, { 'a/good.soak.ts': PASSING });
  const tools = temporaryFolder(t);
  const environment = { PATH: `${tools}:${process.env.PATH}:${process.env.PATH}` };
  t.is(await run(['-m', 'works']), 'good');
  t.is(await run(), 'good', 'a run of selected titles is not a whole pass');
  t.is(await run([], environment), '');
  writeFileSync(join(tools, 'nft'), '');
  t.is(await run([], environment), 'good');
  t.is(await run([], { BRAMBLE_TEST_SEED: '1' }), 'good');
  t.is(await run(['--fresh']), 'good');
  t.is(await run(['./test/a/good.soak.ts']), 'good');
});

test.serial('runner: keeps neither a skip, nor a pass that a failure has followed', async (t) => {
  const { run } = clone(t, {
    // The runner must not keep a pass of this sample file, because it skips a test.
    'a/partial.soak.ts': `${PASSING} test.skip('other', () => {});`,
    // Nor of this one, because its focused test hides a failing one.
    'a/focused.soak.ts': "test.only('works', (t) => t.pass()); test('other', (t) => t.fail());",
    'a/flaky.soak.ts': "test('works', (t) => t.falsy(process.env.FAILS));",
  });
  await run();
  t.is(await run(), 'focused partial');
  await run(['--fresh'], { FAILS: '1' });
  t.is(await run(), 'flaky focused partial');
});

test.serial('runner: keeps no result if the source was touched during the test', async (t) => {
  const { run } = clone(t, {
    'a/edited.soak.ts': `import fs from 'node:fs';
      fs.writeFileSync('package.json', fs.readFileSync('package.json')); ${PASSING}`,
  });
  t.deepEqual([await run(), await run()], ['edited', 'edited']);
});

test.serial('runner: leaves a small test out beside its twin, which depends on it', async (t) => {
  const { change, run } = clone(t, {
    'a/small.integration.ts': PASSING,
    'a/large.soak.ts': "import './small.integration.ts';",
  });
  t.is(await run(), 'large');
  change('test/a/small.integration.ts');
  t.is(await run(), 'large');
  t.is(await run(['--tier', 'ci']), 'small');
});

test.serial(
  'runner: a released file counts as passed while it equals today’s, whatever its support files',
  async (t) => {
    const { folder, change, run } = clone(t, {
      'a/same.integration.ts': PASSING,
      'a/edited.integration.ts': PASSING,
      'a/supported.integration.ts': `const program = 'writer.py';\n${PASSING}`,
      'a/writer.py': '',
      'compatibility/releases.soak.ts': `import { ResultRecord } from '../runner/record.ts';
      import { SourceTree } from '../runner/source-tree.ts';
      const release = new SourceTree('.artifacts/release', 'HEAD');
      test('finds', (t) => t.deepEqual(
        release.paths.filter((path) => ResultRecord.ofRunner(import.meta.filename).find(path, release)),
        ['test/a/same.integration.ts', 'test/a/supported.integration.ts'],
      ));`,
    });
    const commit = 'git add . && git -c user.name=a -c user.email=a@example.org commit -qm a';
    execSync(`${commit} && git clone -q . .artifacts/release`, { cwd: folder });
    for (const path of ['test/a/edited.integration.ts', 'test/a/writer.py', 'core/raft.ts']) change(path);
    t.like(await runIn(t, folder, ['--tier', 'ci,long']), { last: '4 passed, 0 failed' });
    t.is(await run(), '');
  },
);

test.serial(
  'runner: a released file’s pass counts for its equal copies, but not for today’s file',
  async (t) => {
    const { folder, change } = clone(t, {
      'a/old.weekly.ts': PASSING,
      'compatibility/releases.soak.ts': `import { ResultRecord } from '../runner/record.ts';
    import { SourceTree } from '../runner/source-tree.ts';
    const [first, second] = ['first', 'second'].map((name) => new SourceTree('.artifacts/' + name, 'HEAD'));
    test('runs once', async (t) => {
      const record = ResultRecord.ofRunner(import.meta.filename);
      let runs = 0;
      const execute = async () => ({ passed: ++runs, failed: 0, skipped: 0, details: '' });
      for (const release of [first, second]) await record.runUnlessPassed(t, 'test/a/old.weekly.ts', execute, release);
      t.deepEqual([runs, record.find('test/a/old.weekly.ts')], [1, undefined]);
    });`,
    });
    for (const name of ['first', 'second']) {
      change('test/a/support.py');
      const commit = 'git add . && git -c user.name=a -c user.email=a@example.org commit -qm a';
      execSync(`${commit} && git clone -q . .artifacts/${name}`, { cwd: folder });
    }
    t.like(await runIn(t, folder, ['--tier', 'long']), { last: '1 passed, 0 failed' });
  },
);

test.serial(
  'runner: a part of a file is kept until its harness changes, and a resumed file is not timed',
  async (t) => {
    const { folder, change, run } = clone(t, {
      'a/parts.soak.ts': `import { ResultRecord } from '../runner/record.ts';
    test('parts', (t) => ResultRecord.ofRunner(import.meta.filename).runUnlessPassed(t, 'part', async () => (
      { passed: 1, failed: Number(process.env.FAILS ?? 0), skipped: 0, details: '' }
    )));`,
    });
    const again = async () => (await runIn(t, folder, ['parts.soak.ts'], { FAILS: '1' })).code;
    await run();
    const log = () => readFileSync(join(folder, '.artifacts/test-times.tsv'), 'utf8');
    const logged = log();
    t.deepEqual([await again(), log()], [0, logged]);
    change('test/a/parts.soak.ts');
    t.is(await again(), 1);
  },
);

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
