// Runs the previous release's own tests against this checkout. The release comes from git history, and its public entry points are
// replaced with ones that forward to today's. Its tests change only as differences.ts lists.

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import type { ExecutionContext, TestFn } from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { compileCache } from '../runner/compile-cache.ts';
import { ENTRY, startProgram } from '../support/processes.ts';
import { PYTHON_PACKAGE, pythonTools } from '../support/python.ts';
import { DIFFERENCES } from './differences.ts';
import { SUITE, WITH_RELEASED_PYTHON } from './suites.ts';

const { commit, version } = PREVIOUS_RELEASE;
const ROOT = join(import.meta.dirname, '..', '..');
const AVA = join(ROOT, 'node_modules', '.bin', 'ava');
/** Through these, a release's tests reach today's build. */
const ENTRY_POINTS = [
  'bin/main.js',
  // Some tests run the release's commands on today's library, and `instanceof` needs one copy of each error class.
  'core/base/errors.ts',
  'core/index.ts',
  'core/rpc.ts',
  'core/testing/index.ts',
];
const AVA_CONFIG = {
  extensions: ['ts'],
  files: ['test/**/*.ts'],
  timeout: '4m',
  workerThreads: false,
  // Dozens of concurrent tests would exceed their own timeouts on a busy machine.
  serial: true,
  cache: false,
};

/** Returns the folder. It shares the packages of this checkout. */
function extractTests(): string {
  mkdirSync(join(ROOT, '.artifacts'), { recursive: true });
  const folder = mkdtempSync(join(ROOT, '.artifacts', `tests-${commit}-`));
  const archive = join(folder, 'sources.tar');
  execFileSync('git', ['archive', '-o', archive, commit], { cwd: ROOT });
  execFileSync('tar', ['-xf', archive, '-C', folder]);
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  // Some tests ask git for the commit, or read an even earlier release from the history.
  const gitFolder = execFileSync('git', ['rev-parse', '--absolute-git-dir'], { cwd: ROOT });
  writeFileSync(join(folder, '.git'), `gitdir: ${gitFolder}`);
  for (const path of ENTRY_POINTS) {
    const target = path.endsWith('/main.js') ? ENTRY : join(ROOT, path);
    if (existsSync(join(folder, path)))
      writeFileSync(join(folder, path), `export * from ${JSON.stringify(pathToFileURL(target))};\n`);
  }
  writeFileSync(join(folder, 'ava.config.js'), `export default ${JSON.stringify(AVA_CONFIG)};\n`);
  applyDifferences(folder);
  return folder;
}

function applyDifferences(folder: string): void {
  const paths = [
    ...SUITE.map((file) => join(folder, 'test', file)),
    ...globSync(join(folder, 'clients/python/tests/*.py')),
  ];
  let sources = paths.map((path) => readFileSync(path, 'utf8'));
  const edits = DIFFERENCES.flatMap(({ edits }) => edits);
  for (const [before, after] of edits) {
    const edited = sources.map((source) => source.replaceAll(before, after));
    if (edited.join() === sources.join()) throw new Error(`No test of ${version} contains ${before}`);
    sources = edited;
  }
  for (const [at, path] of paths.entries()) writeFileSync(path, sources[at] as string);
}

async function passes(
  t: ExecutionContext,
  folder: string,
  program: string,
  args: readonly string[],
): Promise<void> {
  const environment = { BRAMBLE_TEST_NODE: process.execPath, NODE_COMPILE_CACHE: compileCache() };
  const { code, stdout, stderr } = await startProgram(t, program, args, { folder, environment }).ended;
  t.log(stdout.toString().trim().split('\n').at(-1)?.trim());
  t.is(
    code,
    0,
    `Fix the break, or give its reason in test/compatibility/differences.ts.\n${stdout}${stderr}`,
  );
}

/**
 * Declares one test for each of the release's test files. A file that today's tests still have word for word, under any
 * name, runs as one of them instead.
 */
export function testSuite(test: TestFn): void {
  const folder = extractTests();
  test.after.always(`remove the tests of ${version}`, () => rmSync(folder, { recursive: true, force: true }));
  const todays = new Set(globSync(join(ROOT, 'test/**/*.ts')).map((path) => readFileSync(path, 'utf8')));
  for (const name of SUITE) {
    const file = `test/${name}`;
    if (todays.has(readFileSync(join(folder, file), 'utf8')) && !WITH_RELEASED_PYTHON.includes(name))
      continue;
    test.serial(`${version}: ${name} passes against today's build`, (t) =>
      passes(t, folder, process.execPath, [AVA, file]),
    );
  }
}

/** Runs the pytest suite of the release against today's gateway, with today's Python package or with the release's own. */
async function pytestPasses(t: ExecutionContext, client: 'current' | 'released'): Promise<void> {
  const folder = extractTests();
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const project = join(folder, 'clients', 'python');
  if (client === 'current') {
    rmSync(join(project, 'src'), { recursive: true });
    symlinkSync(join(PYTHON_PACKAGE, 'src'), join(project, 'src'));
  }
  await passes(t, project, join(await pythonTools('client'), 'pytest'), ['-q', '--tb=short']);
}

export function testPythonSuite(test: TestFn): void {
  for (const client of ['current', 'released'] as const)
    test.serial(`${version}: pytest passes with the ${client} Python package`, (t) =>
      pytestPasses(t, client),
    );
}
