// Runs `npm run release` in a fresh clone of the committed files, and deletes the clone. Each file of the release is
// then installed, and takes a lock. BRAMBLE_TEST_RELEASE names a release's folder to test instead.

import { createHash } from 'node:crypto';
import { chmodSync, cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { startControlPlane } from '../support/containers/control-plane.ts';
import { Kubelet } from '../support/containers/kubelet.ts';
import { ContainerNetwork } from '../support/containers/network.ts';
import { unpackImage } from '../support/containers/runtime.ts';
import { serveFiles } from '../support/file-server.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment } from '../support/nodes/deployment.ts';
import { type RunOptions, startProgram, type Teardown, temporaryFolder } from '../support/processes.ts';

const { version } = identityOfCheckout();
const QEMU = ['qemu-aarch64-static', '-L', '/usr/aarch64-linux-gnu'];
const BILL = `bramble-${version}.cdx.json`;
const IMAGE = `bramble-${version}-image.tar`;
const CHART = `bramble-chart-${version}.tgz`;
const COLLECTION = `bramble-cluster-${version}.tar.gz`;
const WHEEL = `bramble_client-${version}-py3-none-any.whl`;
const ARTIFACTS = [
  ...['linux-arm64', 'linux-x64', 'macos-arm64', 'windows-x64.exe'].map((each) => `bramble-${each}`),
  ...['amd64', 'arm64'].map((architecture) => `bramble_${version}_${architecture}.deb`),
  ...[`bramble-${version}.tgz`, WHEEL, COLLECTION, IMAGE, CHART, `bramble-compose-${version}.tar.gz`],
];

const undos: (() => Promise<void> | void)[] = [];
const shared: Teardown = { teardown: (undo) => void undos.push(undo) };
let release: string;
/** Points a client at the server, which is the release's own binary. */
let environment: Record<string, string>;

const file = (name: string): string => join(release, name);

async function run(t: Teardown, command: readonly string[], options: RunOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await startProgram(t, command[0]!, command.slice(1), options).ended;
  if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}:\n${stdout}${stderr}`);
  return stdout.toString();
}

async function buildRelease(): Promise<string> {
  const [clone, folder] = [temporaryFolder(shared), temporaryFolder(shared)];
  await run(shared, ['git', 'clone', '--quiet', ROOT, clone]);
  writeFileSync(join(clone, 'ansible', 'private-notes.txt'), 'not for the collection');
  await run(shared, ['npm', 'ci', '--prefer-offline'], { folder: clone });
  const settings = { BRAMBLE_IMAGE_REPOSITORY: 'images.example/Owner/bramble' };
  await run(shared, ['npm', 'run', 'release'], { folder: clone, environment: settings });
  cpSync(join(clone, 'dist', `bramble-${version}`), folder, { recursive: true });
  rmSync(clone, { recursive: true });
  return folder;
}

function installBinary(t: Teardown, name: string): string {
  const program = join(temporaryFolder(t), 'bramble');
  cpSync(file(name), program);
  chmodSync(program, 0o755);
  return program;
}

test.before(async (t) => {
  t.timeout(15 * 60_000);
  const { BRAMBLE_TEST_RELEASE: given } = process.env;
  release = given === undefined ? await buildRelease() : resolve(given);
  const args = ['server', '--insecure', '--listen', '127.0.0.1:0', '--data', temporaryFolder(shared)];
  const server = startProgram(shared, installBinary(shared, 'bramble-linux-x64'), args);
  const { address } = JSON.parse(await server.line(/"listening"/));
  environment = { BRAMBLE_INSECURE: '1', BRAMBLE_SERVERS: address, BRAMBLE_TIMEOUT: '60s' };
});

test.after.always(async () => {
  for (const undo of undos.reverse()) await undo();
});

async function takesLock(t: ExecutionContext, command: readonly string[]): Promise<void> {
  t.like(JSON.parse(await run(t, [...command, 'version', '--json'])), { version });
  // Under emulation on a busy machine a client cannot renew a lock within the default TTL.
  const args = [...command.slice(1), 'lock', 'door', '--ttl', '60s'];
  const holder = startProgram(t, command[0]!, args, { environment });
  t.true(Number(await holder.line(/^\d+$/)) > 0, 'it prints a fencing token');
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
}

test.serial('release: has every file, each with its checksum and in the bill of materials', async (t) => {
  const listed = [...ARTIFACTS, BILL, 'COPYRIGHT', 'README.md'];
  t.deepEqual(readdirSync(release).sort(), [...listed, 'SHA256SUMS'].sort());
  const checked = await run(t, ['sha256sum', '--check', '--strict', 'SHA256SUMS'], { folder: release });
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

test.serial('release: the Linux binaries take a lock', async (t) => {
  await takesLock(t, [installBinary(t, 'bramble-linux-x64')]);
  await takesLock(t, [...QEMU, installBinary(t, 'bramble-linux-arm64')]);
});

test.serial('release: the unpacked Debian package for arm64 takes a lock', async (t) => {
  const root = temporaryFolder(t);
  await run(t, ['dpkg-deb', '--extract', file(`bramble_${version}_arm64.deb`), root]);
  await takesLock(t, [...QEMU, join(root, 'usr/bin/bramble')]);
});

test.serial('release: the command and the library of the npm package take a lock', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'package.json'), '{}');
  await run(t, ['npm', 'install', '--offline', file(`bramble-${version}.tgz`)], { folder });
  await takesLock(t, [join(folder, 'node_modules/.bin/bramble')]);
  const program = `import { connect } from 'bramble';
    const client = await connect();
    console.log(String((await client.lock('npm')).token));
    await client.close();`;
  const node = [process.execPath, '--input-type=module', '-e', program];
  t.regex(await run(t, node, { folder, environment }), /^\d+\n$/);
});

test.serial('release: the Python wheel takes a lock', async (t) => {
  const folder = temporaryFolder(t);
  await run(t, ['python3', '-m', 'venv', folder]);
  await run(t, [join(folder, 'bin/pip'), 'install', '--no-index', file(WHEEL)]);
  const args = ['gateway', '--listen', '127.0.0.1:0'];
  const gateway = startProgram(t, installBinary(t, 'bramble-linux-x64'), args, { environment });
  const { address } = JSON.parse(await gateway.line(/"listening"/));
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
    const { url } = await serveFiles(t, release);
    deployment.describe([node], { prometheus: false, variables: { bramble_packages: url } });
    deployment.installCollection(file(COLLECTION));
    await deployment.succeed('bramble.cluster.site');
    t.is(await bed.on(node, 'dpkg-query --show bramble'), `bramble\t${version}\n`);
    const client = `BRAMBLE_SERVERS=${node.address} BRAMBLE_KEY_FILE=/etc/bramble/client.key bramble`;
    t.is(await bed.on(node, `${client} lock door -- echo held`), 'held\n');
  },
);

test.serial('release: the chart runs the image, and its pod takes a lock', async (t) => {
  const image = await unpackImage(t, file(IMAGE));
  const [network, plane] = [await ContainerNetwork.create(t), await startControlPlane(t)];
  await plane.helm('install', 'bramble', file(CHART), '--set', 'replicas=1');
  const manifest = await plane.helm('get', 'manifest', 'bramble');
  if (process.env.BRAMBLE_TEST_RELEASE === undefined)
    t.true(manifest.includes(`images.example/owner/bramble:${version}`));
  const kubelet = new Kubelet({ t, image, network, claims: temporaryFolder(t) }, plane, 'default');
  try {
    await kubelet.until(() => kubelet.ready.size === 1, 'the pod is ready');
    const server = kubelet.ready.get('bramble-0')!.containers.get('server')!;
    t.like(JSON.parse(await server.output('bramble', 'version', '--json')), { version });
    t.is(await server.output('bramble', 'lock', 'door', '--', 'echo', 'held'), 'held\n');
  } finally {
    await kubelet.stop();
  }
});
