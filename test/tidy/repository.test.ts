// The repository names no machine and no registry, and every dependency has a reason.

import test from 'ava';
import {
  coreViolations,
  dependenciesOf,
  isText,
  lockViolations,
  type Manifest,
  machineViolations,
  packageViolations,
  reasonViolations,
} from './repository.ts';
import { readSource, repositoryPaths } from './source.ts';

function manifest(path: string): Manifest {
  return JSON.parse(readSource(path).text);
}

test('repository: no file names a path of one machine or a registry', (t) => {
  const sources = repositoryPaths().map(readSource).filter(isText);
  t.true(sources.length > 10, 'git lists the files');
  t.deepEqual(sources.flatMap(machineViolations), []);
});

test('repository: every file has a name that Windows allows, and none differs from another by capitals alone', (t) => {
  const paths = repositoryPaths();
  t.deepEqual(
    paths.filter((path) => /[<>:"\\|?*]|[ .](?:\/|$)/.test(path)),
    [],
  );
  t.is(new Set(paths.map((path) => path.toLowerCase())).size, paths.length);
});

test('package-lock.json: no package says from where it was fetched', (t) => {
  t.deepEqual(lockViolations(readSource('package-lock.json').text), []);
});

test('package.json, core/package.json: installing the packages installs no other package', (t) => {
  t.deepEqual(coreViolations(manifest('core/package.json')), []);
  t.deepEqual(packageViolations(manifest('package.json')), []);
});

for (const [entry, module] of Object.entries({ index: 'index', rpc: 'rpc', testing: 'testing/index' })) {
  test(`core/${entry}.mjs: has all names of core/${module}.ts`, async (t) => {
    const sources = await import(`#core/${module}.ts`);
    const library = await import(`#core/${entry}.mjs`);
    t.deepEqual({ ...library }, { ...sources });
  });
}

test('CONTRIBUTING.md: every dependency of root and agent has its reason', (t) => {
  const dependencies = ['package.json', 'agent/package.json'].flatMap((path) =>
    dependenciesOf(manifest(path)),
  );
  t.deepEqual(reasonViolations(readSource('CONTRIBUTING.md').text, dependencies), []);
});

test('machineViolations: finds absolute paths of machines, and only those', (t) => {
  const count = (text: string): number => machineViolations({ path: 'a.md', text }).length;
  for (const folder of ['work', 'root', 'home']) {
    t.is(count(`see /${folder}/main`), 1);
    t.is(count(`cd "/${folder}/x"`), 1);
    t.is(count(`a/${folder}/b, ../${folder}/b, \${dir}/${folder}/b, /${folder}`), 0);
  }
});

test('machineViolations: finds hosts of registries and settings that name one', (t) => {
  const count = (path: string, text: string): number => machineViolations({ path, text }).length;
  for (const host of [
    `registry${'.'}example.org`,
    `www.npm${'js'}.com`,
    `deb${'.'}debian.org`,
    `http://a-mirr${'or'}.b/`,
  ]) {
    t.is(count('README.md', `from ${host}`), 1, host);
  }
  t.is(count('.npmrc', `a=b\nregis${'try'}=x`), 1);
  t.is(count('.npmrc', 'omit-lockfile-registry-resolved=true'), 0);
  t.is(count('a.ts', 'metrics.registry.counter(); fromRegistry'), 0);
});

test('isText: a zero byte makes a file binary', (t) => {
  t.true(isText({ path: 'a', text: 'a' }));
  t.false(isText({ path: 'a', text: 'a\0' }));
});

test('lockViolations: a host is refused, a workspace is not', (t) => {
  const lock = (resolved?: string): string =>
    JSON.stringify({ packages: { 'node_modules/a': { resolved } } });
  t.is(lockViolations(lock('https://host.example/a.tgz')).length, 1);
  t.is(lockViolations(lock('git+ssh://host.example/a')).length, 1);
  t.is(lockViolations(lock('core')).length, 0);
  t.is(lockViolations(lock()).length, 0);
});

test('coreViolations, packageViolations: dependencies and postinstall scripts are refused', (t) => {
  t.deepEqual(coreViolations({ name: 'bramble' }), []);
  t.is(coreViolations({ name: 'bramble', dependencies: { a: '1' } }).length, 1);
  t.is(coreViolations({ name: 'bramble', peerDependencies: { a: '1' } }).length, 1);
  t.deepEqual(
    packageViolations({ name: 'bramble', devDependencies: { a: '1' }, scripts: { prepare: '' } }),
    [],
  );
  t.is(packageViolations({ name: 'bramble', optionalDependencies: { a: '1' } }).length, 1);
  t.is(packageViolations({ name: 'bramble', scripts: { postinstall: '' } }).length, 1);
});

test('reasonViolations: a dependency without a line and a line without a dependency are named', (t) => {
  const text =
    '# A\n\n## Dependencies\n\n- `a`: runs the tests.\n- `b` and `@c/d`: the same.\n\n## More\n\n- `e`: no.\n';
  t.deepEqual(reasonViolations(text, ['a', 'b', '@c/d']), []);
  t.is(reasonViolations(text, ['a', 'b', '@c/d', 'e']).length, 1);
  t.is(reasonViolations(text, ['a', 'b']).length, 1);
  t.is(reasonViolations('# A\n', ['a']).length, 1);
});
