// The Python package: its own checks and tests, the same tests against the previous release, and its installation.

import { cpSync, existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { bundlePython } from '../../gateway/python-bundle.ts';
import { ENTRY, type RunOptions, startProgram, temporaryFolder } from '../support/processes.ts';
import { PYTHON_PACKAGE, pythonTools } from '../support/python.ts';
import { release } from '../support/releases.ts';

const tools = await pythonTools('client');

async function succeeds(
  t: ExecutionContext,
  command: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const [program = '', ...args] = command;
  const { code, stdout, stderr } = await startProgram(t, program, args, {
    folder: PYTHON_PACKAGE,
    ...options,
  }).ended;
  t.is(code, 0, `${command.join(' ')}\n${stdout}${stderr}`);
  return stdout.toString();
}

async function pytest(t: ExecutionContext, args: readonly string[], environment = {}): Promise<void> {
  const command = [join(tools, 'pytest'), '-q', '--tb=short', '-p', 'no:cacheprovider', ...args];
  const output = await succeeds(t, command, {
    environment: { BRAMBLE_TEST_NODE: process.execPath, ...environment },
  });
  t.log(output.trim().split('\n').at(-1));
}

test('ruff and mypy --strict find nothing', async (t) => {
  const ruff = [join(tools, 'ruff'), '--config', 'pyproject.toml'];
  const programs = ['.', import.meta.dirname, join(PYTHON_PACKAGE, '..', '..', 'examples', 'gateway')];
  await succeeds(t, [...ruff, 'format', '--check', '--no-cache', '--exclude', '*.md', ...programs]);
  await succeeds(t, [...ruff, 'check', '--no-cache', ...programs]);
  await succeeds(t, [join(tools, 'mypy'), 'src', 'tests', import.meta.dirname]);
});

test('pytest passes', (t) => pytest(t, []));

test('pytest passes against a server and a gateway of f2b6ee89', async (t) => {
  const { entry } = await release('f2b6ee89');
  const files = ['api', 'locks', 'recipes', 'streams'].map((name) => `tests/test_${name}.py`);
  await pytest(t, [...files, '-m', 'not current', '-k', 'not https'], { BRAMBLE_TEST_MAIN: entry });
});

const FIXTURE_TEST = `from bramble import TestServer
def test_one(bramble_server: TestServer):
    assert bramble_server.connect().add("count") == 1
def test_two(bramble_server):
    test_one(bramble_server)
`;

/** Runs an application's tests in `folder`, which has the client. Each must get a new server from the fixture. */
async function usesFixture(t: ExecutionContext, folder: string): Promise<void> {
  writeFileSync(join(folder, 'test_application.py'), FIXTURE_TEST);
  const command = `bramble_command='${process.execPath}' '${ENTRY}'`;
  const args = ['-m', 'pytest', '-Werror', '-o', command, 'test_application.py'];
  t.regex(await succeeds(t, [join(tools, 'python'), ...args], { folder }), / 2 passed in /);
}

test('the single file is a pytest plugin', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'bramble.py'), bundlePython());
  writeFileSync(join(folder, 'conftest.py'), 'import bramble\npytest_plugins = ["bramble"]\n');
  await usesFixture(t, folder);
});

test('pip installs it from a folder, a wheel and a git URL, with its types and its pytest fixture', async (t) => {
  const folder = temporaryFolder(t);
  const pip = (...args: string[]) => succeeds(t, [join(tools, 'pip'), '--quiet', '--no-cache-dir', ...args]);
  await pip('wheel', '--wheel-dir', join(folder, 'wheels'), '.');
  const [wheel = ''] = readdirSync(join(folder, 'wheels'));
  t.regex(wheel, /^bramble_client-[\d.]+-py3-none-any\.whl$/);

  // A repository of its own has the working tree's files, and clones quickly.
  const repository = join(folder, 'repository');
  cpSync(PYTHON_PACKAGE, join(repository, 'clients', 'python'), {
    recursive: true,
    filter: (path) => !/_cache$|__pycache__$/.test(path),
  });
  const commit =
    'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test';
  await succeeds(t, ['sh', '-c', commit], { folder: repository });

  const sources = [
    '.',
    join(folder, 'wheels', wheel),
    `git+file://${repository}#subdirectory=clients/python`,
  ];
  for (const [at, source] of sources.entries()) {
    const target = join(folder, `site-${at}`);
    await pip('install', '--no-compile', '--target', target, source);
    t.true(existsSync(join(target, 'bramble', 'py.typed')), source);
    writeFileSync(join(target, 'use.py'), 'import bramble\nprint(bramble.Client())\n');
    t.is(
      await succeeds(t, ['python3', '-S', join(target, 'use.py')]),
      '<bramble.Client http://127.0.0.1:7780>\n',
    );
  }
  await usesFixture(t, join(folder, 'site-1'));
});
