// The npm package and the Python client on the oldest and newest runtime that the manual lists.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { buildNpmPackage } from '../../deploy/build/foreign-packages.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { condaProgram } from '../support/conda.ts';
import { output } from '../support/containers/network.ts';
import { npmTools, OLDEST_NODE } from '../support/npm-tools.ts';
import { acquireMutex, freePort, startProgram, temporaryFolder } from '../support/processes.ts';
import { PYTHON_PACKAGE } from '../support/python.ts';

const PROGRAM = `require('./package').connect().then(async (client) => {
  console.log(process.version, (await client.lock('inner')).token > 0);
  await client.close();
});`;

test.serial(
  'the oldest declared Node and Node 26 run the npm package’s server, commands, gateway and library',
  async (t) => {
    await acquireMutex(t, 'npm-package');
    const folder = temporaryFolder(t);
    await output(t, 'tar', [
      '-C',
      folder,
      '-xf',
      join(folder, buildNpmPackage(folder, identityOfCheckout().version)),
    ]);
    writeFileSync(join(folder, 'use.cjs'), PROGRAM);
    const oldest = `node-linux-${process.arch}`;
    const nodes = {
      20: join(await npmTools([`${oldest}@${OLDEST_NODE}`]), 'node_modules', oldest, 'bin/node'),
      26: await condaProgram('nodejs=26', 'node'),
    };
    for (const [version, node] of Object.entries(nodes)) {
      const environment: Record<string, string> = { BRAMBLE_INSECURE: '1' };
      const bramble = (...args: string[]) =>
        startProgram(t, node, ['package/bin/bramble.cjs', ...args], { folder, environment });
      const { address } = JSON.parse(
        await bramble('server', '--listen', '127.0.0.1:0', '--data', version).line(/"listening"/),
      );
      environment.BRAMBLE_SERVERS = address.replace('127.0.0.1', 'localhost');
      const holder = bramble('lock', 'outer', '--', node, 'use.cjs');
      t.like(await holder.ended, { code: 0, stderr: '' });
      t.regex(holder.stdout, new RegExp(`^v${version}\\.\\S+ true\n$`));

      const notes = `notes-${version}`;
      mkdirSync(join(folder, notes));
      writeFileSync(join(folder, notes, 'a'), 'text');
      for (const args of [
        ['folder', 'init', 'notes', notes],
        ['elect', 'notes', '--folder', notes, '--', 'true'],
        ['folder', 'export', 'notes', `copy-${version}`],
      ]) {
        const { code, stderr } = await bramble(...args).ended;
        t.is(code, 0, stderr);
      }
      t.is(readFileSync(join(folder, `copy-${version}`, 'a'), 'utf8'), 'text');

      const listen = `127.0.0.1:${await freePort()}`;
      await bramble('gateway', '--listen', listen).line(/"listening"/);
      const response = await fetch(`http://${listen}/v1/locks/by-http`, { method: 'POST' });
      t.is(response.status, 200);
      await response.body?.cancel();

      const chaos = ['package/bin/bramble.cjs', 'chaos', '--duration', '2s', '--seed', '1'];
      const { code, stdout, stderr } = await startProgram(t, node, chaos, { folder }).ended;
      t.is(code, 0, `${stdout}${stderr}`);
    }
  },
);

for (const version of ['3.9', '3.15'])
  test.serial(`Python ${version} passes the client’s tests`, async (t) => {
    const python = await condaProgram([`python=${version}`, 'pytest', 'fastapi', 'uvicorn'], 'python');
    const { code, stdout, stderr } = await startProgram(
      t,
      python,
      ['-m', 'pytest', '-q', '--tb=short', '-p', 'no:cacheprovider'],
      {
        folder: PYTHON_PACKAGE,
        environment: { BRAMBLE_TEST_NODE: process.execPath },
      },
    ).ended;
    t.is(code, 0, `${stdout}${stderr}`);
    t.log(stdout.toString().trim().split('\n').at(-1));
  });
