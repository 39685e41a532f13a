// The single binaries of a release: they run without a checkout, and are reproducible.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { connect } from '#core/index.ts';
import { identityOfCheckout } from '../../../deploy/build/identity.ts';
import { splitProgram } from '../../../deploy/build/launcher.ts';
import { signatureProblem } from '../../../deploy/build/mac-signature.ts';
import { packageFor, programFor } from '../../support/build.ts';
import { startProgram, temporaryFolder } from '../../support/processes.ts';
import { arm64Command, debianPackage, file, release, run, serve, takesLock } from './files.ts';

export function testBinaries(): void {
  test.serial(
    'binary: the checkout, in another folder, builds the same binary and Debian package',
    async (t) => {
      const built = {
        'bramble-linux-x64': await programFor({ architecture: 'x64' }),
        [debianPackage('amd64')]: await packageFor(temporaryFolder(t), { architecture: 'x64' }),
      };
      for (const [name, path] of Object.entries(built))
        t.true(readFileSync(file(name)).equals(readFileSync(path)), name);
    },
  );

  test.serial('binary: reports its version and commit, and takes a lock on both architectures', async (t) => {
    const { program } = release();
    const reported = JSON.parse(await run(t, [program, 'version', '--json']));
    t.deepEqual(reported, { ...identityOfCheckout(), node: process.version });
    await takesLock(t, [program]);
    await takesLock(t, arm64Command(t));
  });

  test.serial(
    'binary: a command, a lock’s wrapper and its watcher each write their code cache once',
    async (t) => {
      const { program } = release();
      const home = temporaryFolder(t);
      const options = { environment: { ...release().environment, HOME: home, XDG_CACHE_HOME: '' } };
      const cache = join(home, '.cache', 'bramble');
      const inodes = (): Record<string, number> =>
        Object.fromEntries(
          readdirSync(cache).map((name) => [name.split('-').at(-1), statSync(join(cache, name)).ino]),
        );
      const add = () => run(t, [program, 'lock', 'a', '--', program, 'kv', 'add', 'n', '1'], options);
      t.is(await add(), '1\n');
      const written = inodes();
      t.deepEqual(Object.keys(written).sort(), ['__watch', 'kv', 'lock']);
      t.is(await add(), '2\n');
      t.is((await startProgram(t, program, ['no-such-command'], options).ended).code, 2);
      t.deepEqual(inodes(), written);
    },
  );

  test.serial('binary: the gateway and the agent serve their embedded files', async (t) => {
    const { program, address, environment } = release();
    const gateway = await serve(t, [program, 'gateway'], { environment });
    const agent = await serve(t, [program, 'agent', '--server', address], { environment });
    const text = async (server: { address: string }, path: string): Promise<string> =>
      (await fetch(`${server.address.replace(/^(http:\/\/)?/, 'http://')}${path}`)).text();
    t.regex(await text(gateway, '/v1/bramble.py'), /^class /m);
    t.like(JSON.parse(await text(gateway, '/v1/openapi.json')).info, {
      version: identityOfCheckout().version,
    });
    t.regex(await text(agent, '/'), /<!doctype html>/i);
    t.regex(await text(agent, '/metrics'), /^# TYPE bramble_/m);
  });

  test.serial('binary: runs a lab', async (t) => {
    const args = ['lab', '--json', '--no-workload', '--dir', 'lab'];
    const lab = startProgram(t, release().program, args, { folder: temporaryFolder(t) });
    t.is(JSON.parse(await lab.line(/"servers"/)).servers.length, 3);
    lab.kill('SIGINT');
    t.is((await lab.ended).code, 0, lab.stderr);
  });

  // Node computes the checksum of a long input with instructions of the processor.
  test.serial(
    'binary: servers on x64 and arm64 accept each other’s checksums in a data directory',
    async (t) => {
      const data = temporaryFolder(t);
      const prng = new Prng(1);
      const written: Uint8Array[] = [];
      for (const command of [[release().program], arm64Command(t), [release().program]]) {
        const { running, address } = await serve(t, [...command, 'server', '--insecure', '--data', data]);
        const client = await connect({ servers: [address], insecure: true, timeoutMs: 120_000 });
        t.teardown(() => client.close());
        if (written.length === 0) await client.logs.create('records');
        const { records } = await client.read('records');
        t.deepEqual(
          records.map(({ data }) => data.toHex()),
          written.map((bytes) => bytes.toHex()),
        );
        for (const size of [255, 256, 1_021, 70_003]) {
          written.push(prng.bytes(size));
          await client.append('records', written.at(-1)!);
        }
        await client.close();
        running.kill('SIGTERM');
        t.is((await running.ended).code, 0);
        t.notRegex(running.stderr, /checksum/);
      }
    },
  );

  test.serial(
    'binary: a busy server on arm64 changes to libsodium, and its clients keep working',
    async (t) => {
      const folder = temporaryFolder(t);
      const keyFile = join(folder, 'key');
      await run(t, [release().program, 'key', 'new', keyFile]);
      const command = [...arm64Command(t), 'server', '--data', 'data', '--key-file', keyFile];
      const { running, address } = await serve(t, command, { folder });
      const options = { servers: [address], keyFile, timeoutMs: 120_000 };
      const clients = await Promise.all(Array.from({ length: 32 }, () => connect(options)));
      t.teardown(async () => void (await Promise.all(clients.map((client) => client.close()))));
      while (!running.stderr.includes('libsodium'))
        await Promise.all(clients.map((client) => client.kv.get('a')));
      t.regex(running.stderr, /encrypting small datagrams with libsodium/);
      await clients[0]!.kv.put('greeting', 'hello');
      t.like(await clients[1]!.kv.get('greeting'), { value: 'hello' });
    },
  );

  test.serial(
    'binary: those for macOS and Windows have their platform’s format, and the signature covers every page',
    async (t) => {
      const { assets } = await splitProgram(identityOfCheckout());
      const bundle = Buffer.from(assets['stdin.js']!);
      const program = readFileSync(file('bramble-macos-arm64'));
      // The CPU type is from Apple's machine.h.
      t.is(program.readUInt32LE(4), 0x0100000c);
      t.is(signatureProblem(program), null);
      // Search for a whole chunk. A single word may be split, since esbuild breaks long lines inside strings too.
      const at = program.indexOf(bundle);
      t.not(at, -1, 'the binary holds the program');
      program.writeUInt8(program.readUInt8(at) ^ 1, at);
      t.regex(signatureProblem(program) ?? '', /^page \d+ does not match its hash$/);
      const exe = readFileSync(file('bramble-windows-x64.exe'));
      const header = exe.readUInt32LE(0x3c);
      t.is(exe.toString('latin1', header, header + 4), 'PE\0\0');
      t.true(exe.includes(bundle));
    },
  );
}
