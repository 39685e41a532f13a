// The files of a release, and what the tests of each kind of file share.

import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ExecutionContext } from 'ava';
import { identityOfCheckout } from '../../../deploy/build/identity.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import { type RunOptions, startProgram, type Teardown, temporaryFolder } from '../../support/processes.ts';

export const { version } = identityOfCheckout();
export const QEMU = ['qemu-aarch64-static', '-L', '/usr/aarch64-linux-gnu'];
export const IMAGE = `bramble-${version}-image.tar`;
export const CHART = `bramble-chart-${version}.tgz`;
export const COMPOSE = `bramble-compose-${version}.tar.gz`;
export const COLLECTION = `bramble-cluster-${version}.tar.gz`;
export const NPM_PACKAGE = `bramble-${version}.tgz`;
export const WHEEL = `bramble_client-${version}-py3-none-any.whl`;
export const debianPackage = (architecture: string): string => `bramble_${version}_${architecture}.deb`;

/** Returns the command's stdout, and throws if it fails. */
export async function run(
  t: Teardown,
  command: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await startProgram(t, command[0]!, command.slice(1), options).ended;
  if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}:\n${stdout}${stderr}`);
  return stdout.toString();
}

/** Builds in a fresh clone that has the checkout's changes to tracked files, and deletes the clone. */
async function buildRelease(t: Teardown): Promise<string> {
  const [clone, folder] = [temporaryFolder(t), temporaryFolder(t)];
  await run(t, ['git', 'clone', '--quiet', ROOT, clone]);
  const changes = execFileSync('git', ['diff', '--binary', 'HEAD'], { cwd: ROOT, maxBuffer: 2 ** 30 });
  await run(t, ['git', 'apply', '--index', '--allow-empty'], { folder: clone, input: changes });
  writeFileSync(join(clone, 'ansible', 'private-notes.txt'), 'not for the collection');
  await run(t, ['npm', 'ci', '--prefer-offline'], { folder: clone });
  // The checkout's command needs no Node on the PATH, provided that npm has linked the pinned one.
  await run(t, [join(clone, 'node_modules/.bin/bramble'), 'version'], { environment: { PATH: folder } });
  const environment = { BRAMBLE_IMAGE_REPOSITORY: 'images.example/Owner/bramble' };
  await run(t, ['npm', 'run', 'release'], { folder: clone, environment });
  cpSync(join(clone, 'dist', `bramble-${version}`), folder, { recursive: true });
  rmSync(clone, { recursive: true });
  return folder;
}

function install(t: Teardown, path: string): string {
  const program = join(temporaryFolder(t), 'bramble');
  cpSync(path, program);
  chmodSync(program, 0o755);
  return program;
}

/** Starts a server, a gateway or an agent on a free port. */
export async function serve(t: Teardown, command: readonly string[], options: RunOptions = {}) {
  const running = startProgram(t, command[0]!, [...command.slice(1), '--listen', '127.0.0.1:0'], options);
  const { address } = JSON.parse(await running.line(/"listening"/)) as { address: string };
  return { running, address };
}

interface Release {
  readonly folder: string;
  /** The installed binary for x64. */
  readonly program: string;
  /** The address of a server that the binary runs, and the environment of its clients. */
  readonly address: string;
  readonly environment: Record<string, string>;
}

let opened: Release;

/** Builds the release and starts its server, before the first test. */
export async function openRelease(scope: Teardown): Promise<void> {
  const { BRAMBLE_TEST_RELEASE: given } = process.env;
  const folder = given === undefined ? await buildRelease(scope) : resolve(given);
  const program = install(scope, join(folder, 'bramble-linux-x64'));
  const { address } = await serve(scope, [program, 'server', '--insecure', '--data', temporaryFolder(scope)]);
  const environment = { BRAMBLE_INSECURE: '1', BRAMBLE_SERVERS: address, BRAMBLE_TIMEOUT: '60s' };
  opened = { folder, program, address, environment };
}

export const release = (): Release => opened;

export const file = (name: string): string => join(release().folder, name);

export const arm64Command = (t: Teardown): string[] => [...QEMU, install(t, file('bramble-linux-arm64'))];

export async function takesLock(t: ExecutionContext, command: readonly string[]): Promise<void> {
  t.like(JSON.parse(await run(t, [...command, 'version', '--json'])), { version });
  // Under emulation on a busy machine a client cannot renew a lock within the default TTL.
  const args = [...command.slice(1), 'lock', 'door', '--ttl', '60s'];
  const holder = startProgram(t, command[0]!, args, { environment: release().environment });
  t.true(Number(await holder.line(/^\d+$/)) > 0, 'it prints a fencing token');
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
}
