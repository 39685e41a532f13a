// Runs `npm run release` in a fresh clone. Each file of the release is then installed, and takes a lock.
// BRAMBLE_TEST_RELEASE names the folder of this commit's release, to test that instead.
//
// The tests of the binaries, the npm package and the containers are in release/, and share this one build.

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { serveFiles } from '../support/file-server.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment } from '../support/nodes/deployment.ts';
import { shared, temporaryFolder } from '../support/processes.ts';
import { testBinaries } from './release/binaries.ts';
import { testContainers } from './release/containers.ts';
import {
  CHART,
  COLLECTION,
  COMPOSE,
  debianPackage,
  file,
  IMAGE,
  NPM_PACKAGE,
  openRelease,
  QEMU,
  release,
  run,
  serve,
  takesLock,
  version,
  WHEEL,
} from './release/files.ts';
import { testNpmPackage } from './release/npm.ts';

const BILL = `bramble-${version}.cdx.json`;
const ARTIFACTS = [
  ...['linux-arm64', 'linux-x64', 'macos-arm64', 'windows-x64.exe'].map((each) => `bramble-${each}`),
  ...['amd64', 'arm64'].map(debianPackage),
  ...[NPM_PACKAGE, WHEEL, COLLECTION, IMAGE, CHART, COMPOSE],
];

shared(test, openRelease);

test.serial('release: has every file, each with its checksum and in the bill of materials', async (t) => {
  const { folder } = release();
  const listed = [...ARTIFACTS, BILL, 'COPYRIGHT', 'README.md'];
  t.deepEqual(readdirSync(folder).sort(), [...listed, 'SHA256SUMS'].sort());
  const checked = await run(t, ['sha256sum', '--check', '--strict', 'SHA256SUMS'], { folder });
  t.deepEqual(checked.trim().split('\n').sort(), listed.map((name) => `${name}: OK`).sort());

  const { components, dependencies } = JSON.parse(readFileSync(file(BILL), 'utf8')) as {
    components: { name: string; hashes?: { content: string }[] }[];
    dependencies: { ref: string; dependsOn: string[] }[];
  };
  for (const name of ARTIFACTS) {
    const sum = createHash('sha256')
      .update(readFileSync(file(name)))
      .digest('hex');
    t.is(components.find((each) => each.name === name)?.hashes?.[0]?.content, sum, name);
  }
  const inImage = dependencies.find(({ ref }) => ref === IMAGE)?.dependsOn.join() ?? '';
  for (const purl of [/generic\/node@\d/, /npm\/zod@\d/, /debian\/libc6@[^,]+arch=arm64/])
    t.regex(inImage, purl);
});

test.serial('release: the unpacked Debian package for arm64 takes a lock', async (t) => {
  const root = temporaryFolder(t);
  await run(t, ['dpkg-deb', '--extract', file(debianPackage('arm64')), root]);
  await takesLock(t, [...QEMU, join(root, 'usr/bin/bramble')]);
});

test.serial(
  'release: lintian reports no error, apart from those that deploy/package/lintian-overrides explains',
  async (t) => {
    await t.notThrowsAsync(
      run(t, ['lintian', '--allow-root', '--fail-on', 'error', file(debianPackage('amd64'))]),
    );
  },
);

test.serial('release: the Python wheel takes a lock', async (t) => {
  const folder = temporaryFolder(t);
  await run(t, ['python3', '-m', 'venv', folder]);
  await run(t, [join(folder, 'bin/pip'), 'install', '--no-index', file(WHEEL)]);
  const { address } = await serve(t, [release().program, 'gateway'], { environment: release().environment });
  const program = `import bramble
with bramble.Client("${address}").lock("python") as lock:
    print(bramble.__version__, lock.token > 0)`;
  t.is(await run(t, [join(folder, 'bin/python'), '-c', program], { folder }), `${version} True\n`);
});

test.serial(
  'release: the collection installs the Debian package from a URL, and the node takes a lock',
  async (t) => {
    t.notRegex(await run(t, ['tar', '-tf', file(COLLECTION)]), /private-notes/);
    const bed = await Bed.open(t);
    const node = bed.node(1);
    await bed.start(node);
    const deployment = new Deployment(t, bed);
    const { url } = await serveFiles(t, release().folder);
    deployment.describe([node], { prometheus: false, variables: { bramble_packages: url } });
    deployment.installCollection(file(COLLECTION));
    await deployment.succeed('bramble.cluster.site');
    t.is(await bed.on(node, 'dpkg-query --show bramble'), `bramble\t${version}\n`);
    const client = `BRAMBLE_SERVERS=${node.address} BRAMBLE_KEY_FILE=/etc/bramble/client.key bramble`;
    t.is(await bed.on(node, `${client} lock door -- echo held`), 'held\n');
  },
);

testBinaries();
testNpmPackage();
testContainers();
