// The node pi1 on which a release's data is recorded and later opened. It has a node's real paths, so it exists only in
// the namespaces of units/series/sandbox.sh, where a script stands for systemd.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { type Running, type RunOptions, Scope, startBramble } from '../../support/processes.ts';
import type { Contents } from './contents.ts';

assert(
  fs.existsSync('/run/model/bin/systemctl'),
  'This replaces /etc and /var, so it runs only in sandbox.sh',
);

export const ADDRESS = '192.168.1.11:7700';
export const DATA = '/var/lib/bramble';
export const BACKUP = '/var/backups/manual.backup';
const USERS = ['bramble', 'bramble-agent', 'bramble-gateway', 'bramble-address', 'bramble-service'];
const ROOTS = ['/etc/bramble', '/etc/systemd', '/var/lib', '/var/backups'];

type StoredFile = { readonly mode: number; readonly uid: number; readonly mtimeMs: number } & (
  | { readonly type: 'directory' }
  | { readonly type: 'link' | 'hard link'; readonly target: string }
  | { readonly type: 'file'; readonly base64: string }
);

export interface Fixture {
  /** By their absolute paths, parents first. */
  readonly files: Readonly<Record<string, StoredFile>>;
  /** What the release's own library read from its server at the end. */
  readonly contents: Contents;
  /** The secrets that `gateway token` printed, by name. */
  readonly tokens: Readonly<Record<string, string>>;
}

const fixtureOf = (version: string): URL =>
  new URL(`../../fixtures/releases/${version}.json.br`, import.meta.url);

export function writeFixture(version: string, facts: Omit<Fixture, 'files'>): Fixture {
  const paths = ROOTS.flatMap((root) =>
    execFileSync('find', [root], { encoding: 'utf8' }).trim().split('\n'),
  );
  const files: Record<string, StoredFile> = {};
  const firstNames = new Map<number, string>();
  // The reserve is megabytes of random bytes, and a server recreates it.
  for (const path of paths.filter((each) => each !== `${DATA}/reserve`).sort()) {
    const stats = fs.lstatSync(path);
    const common = { mode: stats.mode & 0o7777, uid: stats.uid, mtimeMs: stats.mtimeMs };
    const target = stats.isFile() && stats.nlink > 1 ? firstNames.get(stats.ino) : undefined;
    if (stats.isFile() && stats.nlink > 1) firstNames.set(stats.ino, target ?? path);
    if (target !== undefined) files[path] = { ...common, type: 'hard link', target };
    else if (stats.isDirectory()) files[path] = { ...common, type: 'directory' };
    else if (stats.isSymbolicLink()) files[path] = { ...common, type: 'link', target: fs.readlinkSync(path) };
    else if (stats.isFile())
      files[path] = { ...common, type: 'file', base64: fs.readFileSync(path, 'base64') };
  }
  const fixture = { files, ...facts };
  fs.writeFileSync(
    fixtureOf(version),
    brotliCompressSync(JSON.stringify(fixture), { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }),
  );
  return fixture;
}

export function unpackFixture(version: string): Fixture {
  const fixture = JSON.parse(brotliDecompressSync(fs.readFileSync(fixtureOf(version))).toString()) as Fixture;
  for (const [path, file] of Object.entries(fixture.files)) {
    if (file.type === 'directory') fs.mkdirSync(path, { recursive: true, mode: file.mode });
    else if (file.type === 'link') fs.symlinkSync(file.target, path);
    else if (file.type === 'file')
      fs.writeFileSync(path, file.base64, { encoding: 'base64', mode: file.mode });
    else fs.linkSync(file.target, path);
    fs.lchownSync(path, file.uid, file.uid);
    fs.lutimesSync(path, file.mtimeMs / 1_000, file.mtimeMs / 1_000);
  }
  return fixture;
}

export class Node {
  readonly scope = new Scope();
  readonly entry: string;

  /** Installs the program in the checkout `sources`. */
  constructor(sources: string) {
    this.entry = entryOf(sources);
    execFileSync('hostname', ['pi1']);
    for (const folder of ['/var/lib', '/var/backups']) execFileSync('mount', ['-t', 'tmpfs', 'none', folder]);
    fs.mkdirSync('/run/model/running');
    fs.mkdirSync('/run/lock');
    // An address is really held here.
    fs.rmSync('/run/model/bin/arping');
    fs.mkdirSync('/etc/systemd/system/multi-user.target.wants', { recursive: true });
    fs.mkdirSync('/etc/bramble');
    fs.writeFileSync('/etc/machine-id', `${'1'.repeat(32)}\n`);
    const lines = (format: (name: string, id: number) => string): string =>
      ['root', ...USERS].map((name, at) => `${format(name, at === 0 ? 0 : 900 + at)}\n`).join('');
    fs.writeFileSync(
      '/etc/passwd',
      lines((name, id) => `${name}:x:${id}:${id}::/:/bin/sh`),
    );
    fs.writeFileSync(
      '/etc/group',
      lines((name, id) => `${name}:x:${id}:`),
    );
    for (const path of fs.globSync(
      join(sources, '{deploy/systemd,ansible/roles/bramble/files}/*.{service,path,timer}'),
    ))
      fs.copyFileSync(path, join('/usr/lib/systemd/system', path.slice(dirname(path).length)));
  }

  start(args: readonly string[], options: RunOptions = {}): Running {
    const client = { BRAMBLE_SERVERS: ADDRESS, BRAMBLE_KEY_FILE: '/etc/bramble/client.key' };
    const environment = { ...(args[0] !== 'server' && client), ...options.environment };
    return startBramble(this.scope, args, { entry: this.entry, folder: '/', ...options, environment });
  }

  /** Resolves to stdout, and rejects unless the command exits with 0. */
  async run(args: readonly string[], options?: RunOptions): Promise<string> {
    const { code, stdout, stderr } = await this.start(args, options).ended;
    assert.equal(code, 0, `bramble ${args.join(' ')}: ${stderr}`);
    return stdout.toString();
  }

  /** Like its unit, if the node has a server.json. */
  async startServer(data = DATA): Promise<Running> {
    const flags = fs.existsSync('/etc/bramble/server.json')
      ? ['--config', '/etc/bramble/server.json']
      : ['--node', 'pi1', '--listen', ADDRESS, '--key-file', '/etc/bramble/cluster.key'];
    const server = this.start(['server', ...flags, '--data', data]);
    await server.line(/"event":"listening"/);
    return server;
  }

  /** A candidate for the service `name` on `node`, as its unit runs it. It prints its file `note` when it starts. */
  elect(name: string, node: string, flags: readonly string[] = [], entry = this.entry): Running {
    const [folder, runtime] = [folderOf(name, node), `/run/bramble-failover/${name}-${node}`];
    for (const path of [folder, runtime]) fs.mkdirSync(path, { recursive: true });
    const settings = ['--client-name', node, '--folder', folder, '--ttl', '6s', '--grace', '2s', ...flags];
    const command = ['sh', '-c', 'echo has $(cat "$0/note"); exec sleep 600', folder];
    const environment = { BRAMBLE_UNIT: `bramble-failover@${name}.service`, RUNTIME_DIRECTORY: runtime };
    return this.start(['elect', name, ...settings, '--', ...command], { entry, environment });
  }
}

export const entryOf = (sources: string): string =>
  ['bin/main.js', 'agent/main.js'].map((path) => join(sources, path)).find(fs.existsSync) as string;

/** The folders of the other nodes are on this one too. */
export const folderOf = (service: string, node: string): string => `/var/lib/${service}-${node}`;

export async function stop(running: Running, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  running.kill(signal);
  await running.ended;
}

/** Sets the clock of a command. */
export const at = (time: string): RunOptions => ({
  environment: { NODE_OPTIONS: `--import=data:text/javascript,Date.now=()=>${Date.parse(time)}` },
});
