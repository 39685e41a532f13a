// The single binaries: they run without the checkout, re-execute themselves where needed, and are reproducible.

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { splitProgram } from '../../deploy/build/launcher.ts';
import { signatureProblem } from '../../deploy/build/mac-signature.ts';
import { CACHE, ROOT } from '../../deploy/build/places.ts';
import { builtProgram } from '../../deploy/build/program.ts';
import { packageFor, programFor } from '../support/build.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const QEMU = ['qemu-aarch64-static', '-L', '/usr/aarch64-linux-gnu'] as const;

test.serial('binary: reports its version and commit', async (t) => {
  const program = await programFor();
  const output = execFileSync(program, ['version', '--json'], { encoding: 'utf8', cwd: temporaryFolder(t) });
  t.deepEqual(JSON.parse(output), { ...identityOfCheckout(), node: process.version });
});

/** A server, and a client that appends under a lock. `runner` runs a program of another architecture. */
async function roundTrip(t: ExecutionContext, program: string, runner: readonly string[]): Promise<void> {
  const folder = temporaryFolder(t);
  const start = (args: readonly string[], environment: Readonly<Record<string, string>>) => {
    const [first, ...rest] = [...runner, program, ...args] as [string, ...string[]];
    return startProgram(t, first, rest, { folder, environment: { BRAMBLE_INSECURE: '1', ...environment } });
  };
  const server = start(['server', '--listen', '127.0.0.1:0', '--data', 'data'], {});
  const { address } = JSON.parse(await server.line(/"listening"/));
  const client = { BRAMBLE_SERVERS: address, BRAMBLE_TIMEOUT: '60s' };
  // Under emulation on a busy machine a client cannot renew a lock within the default TTL.
  const holder = start(['lock', 'files', '--ttl', '60s'], client);
  const token = await holder.line(/^\d+$/);
  const appended = await start(['append', 'file_7', 'hello', '--lock', 'files', '--token', token], client)
    .ended;
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
  t.like(appended, { code: 0, stderr: '' });
  t.is(appended.stdout.toString(), '0\n');
  // Each start takes QEMU several seconds.
  if (runner.length === 0) {
    const read = await start(['read', 'file_7'], client).ended;
    t.is(read.stdout.toString(), 'hello\n');
    // The binary re-executes itself to supervise the lock's command.
    const inside = await start(['lock', 'files', '--', program, 'append', 'file_7', 'from inside'], client)
      .ended;
    t.like(inside, { code: 0, stderr: '' });
    t.is(inside.stdout.toString(), '1\n');
  }
  server.kill('SIGTERM');
  t.is((await server.ended).code, 0);
}

test.serial('binary: runs as a server and as a client', async (t) => {
  await roundTrip(t, await programFor(), []);
});

test.serial(
  'binary for arm64: under QEMU it prints its version and runs as a server and as a client',
  async (t) => {
    const program = await programFor({ architecture: 'arm64' });
    const output = execFileSync(QEMU[0], [...QEMU.slice(1), program, 'version'], { encoding: 'utf8' });
    t.log(output.trim());
    t.regex(output, new RegExp(`Node ${process.version}`));
    await roundTrip(t, program, QEMU);
  },
);

test.serial(
  'binary for arm64: a busy server changes to libsodium, and its clients keep working',
  async (t) => {
    const folder = temporaryFolder(t);
    const keyFile = join(folder, 'key');
    execFileSync(await programFor(), ['key', 'new', keyFile]);
    const program = await programFor({ architecture: 'arm64' });
    const args = ['server', '--listen', '127.0.0.1:0', '--data', 'data', '--key-file', keyFile];
    const server = startProgram(t, QEMU[0], [...QEMU.slice(1), program, ...args], { folder });
    const { address } = JSON.parse(await server.line(/"listening"/));
    const options = { servers: [address], keyFile, timeoutMs: 120_000 };
    const clients = await Promise.all(Array.from({ length: 32 }, () => connect(options)));
    t.teardown(async () => void (await Promise.all(clients.map((client) => client.close()))));
    while (!server.stderr.includes('libsodium'))
      await Promise.all(clients.map((client) => client.kv.get('a')));
    t.regex(server.stderr, /encrypting small datagrams with libsodium/);
    await clients[0]!.kv.put('greeting', 'hello');
    t.like(await clients[1]!.kv.get('greeting'), { value: 'hello' });
  },
);

test.serial(
  'binaries for macOS and Windows: each has its platform’s format, and the macOS signature covers every page',
  async (t) => {
    const identity = identityOfCheckout();
    const { assets } = await splitProgram(identity);
    const bundle = Buffer.from(assets['stdin.js']!);
    const program = readFileSync(await builtProgram('macos-arm64', identity));
    // The CPU type is from Apple's machine.h.
    t.is(program.readUInt32LE(4), 0x0100000c);
    t.is(signatureProblem(program), null);
    // Search for a whole chunk. A single word may be split, since esbuild breaks long lines inside strings too.
    const at = program.indexOf(bundle);
    t.not(at, -1, 'the binary holds the program');
    program.writeUInt8(program.readUInt8(at) ^ 1, at);
    t.regex(signatureProblem(program) ?? '', /^page \d+ does not match its hash$/);
    const exe = readFileSync(await builtProgram('windows-x64', identity));
    const header = exe.readUInt32LE(0x3c);
    t.is(exe.toString('latin1', header, header + 4), 'PE\0\0');
    t.true(exe.includes(Buffer.from(bundle)));
  },
);

test.serial('binary: runs a lab', async (t) => {
  const folder = temporaryFolder(t);
  const lab = startProgram(t, await programFor(), ['lab', '--json', '--no-workload', '--dir', 'lab'], {
    folder,
  });
  const { servers } = JSON.parse(await lab.line(/"servers"/));
  t.is(servers.length, 3);
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0, lab.stderr);
});

test.serial('build: the same sources give the same bytes in another folder', async (t) => {
  const elsewhere = join(CACHE, 'elsewhere');
  rmSync(elsewhere, { recursive: true, force: true });
  t.teardown(() => rmSync(elsewhere, { recursive: true, force: true }));
  mkdirSync(elsewhere, { recursive: true });
  const tracked = execFileSync('git', ['ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' }).split('\0');
  for (const name of tracked.filter((name) => name !== '' && existsSync(join(ROOT, name)))) {
    cpSync(join(ROOT, name), join(elsewhere, name));
  }
  // Use hard links instead of copies, since node_modules has many files.
  execFileSync('cp', ['--archive', '--link', join(ROOT, 'node_modules'), elsewhere]);
  execFileSync(process.execPath, ['deploy/build/main.ts', '--arch', process.arch, '--no-image'], {
    cwd: elsewhere,
  });

  const artifact = (name: string): Buffer => readFileSync(join(elsewhere, 'dist', name));
  t.true(artifact(`bramble-linux-${process.arch}`).equals(readFileSync(await programFor())));
  const packaged = await packageFor(temporaryFolder(t));
  t.true(artifact(basename(packaged)).equals(readFileSync(packaged)));
});
