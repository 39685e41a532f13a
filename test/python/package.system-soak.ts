// The Python package as users meet it: with the servers of the previous release, as a single file, and installed by pip.

import { cpSync, existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { bundlePython } from '../../gateway/python-bundle.ts';
import { ENTRY, temporaryFolder } from '../support/processes.ts';
import { PYTHON_PACKAGE } from '../support/python.ts';
import { previousRelease } from '../support/releases.ts';
import { pytest, succeeds, tools } from './package-tools.ts';

test('pytest passes against a server and a gateway of the previous release', async (t) => {
  const { entry } = await previousRelease();
  const files = ['api', 'bulk_writer', 'locks', 'recipes', 'streams'].map((name) => `tests/test_${name}.py`);
  // That gateway neither reports the trimmed records of a period, nor accepts a watch's cursor or a record's time.
  const selection =
    'not (https or period_with_trimmed_records or resumes_from_a_cursor or writers_give_records)';
  await pytest(t, [...files, '-k', selection], { BRAMBLE_TEST_MAIN: entry });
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
