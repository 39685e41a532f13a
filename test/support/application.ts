// An application outside the checkout that has installed the packed npm package.

import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { buildNpmPackage } from '../../deploy/build/foreign-packages.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { acquireMutex, startProgram, type Teardown, temporaryFolder } from './processes.ts';

export interface Application {
  readonly folder: string;
  readonly tarball: string;
  write(name: string, text: string): void;
  /** Resolves to stdout, and rejects with all output unless the exit code is 0. */
  run(program: string, ...args: string[]): Promise<string>;
}

export async function installedApplication(t: Teardown): Promise<Application> {
  const folder = temporaryFolder(t);
  // The package is built inside the checkout, where another test may build it too.
  const release = await acquireMutex(t, 'npm-package');
  const tarball = join(folder, buildNpmPackage(folder, identityOfCheckout().version));
  await release();
  const environment = {
    PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
    NO_COLOR: '1',
    DENO_NO_UPDATE_CHECK: '1',
    DO_NOT_TRACK: '1',
  };
  const application: Application = {
    folder,
    tarball,
    write: (name, text) => writeFileSync(join(folder, name), text),
    async run(program, ...args) {
      const { code, stdout, stderr } = await startProgram(t, program, args, { folder, environment }).ended;
      if (code !== 0) throw new Error(`${program} ${args.join(' ')} ended with ${code}:\n${stdout}${stderr}`);
      return String(stdout);
    },
  };
  application.write('package.json', '{ "name": "application", "private": true }');
  await application.run('npm', 'install', '--ignore-scripts', '--offline', '--no-audit', tarball);
  return application;
}

/** Takes a lock, and writes and reads a large record, with the encryption key and the server in its arguments. */
export const ENCRYPTED_PROGRAM = `import { connect } from 'bramble';
connect({ servers: [process.argv[2]], keyFile: process.argv[3] }).then(async (client) => {
  const lock = await client.lock('files');
  const { offset } = await client.append('file_7', 'x'.repeat(500_000), { lock });
  const { records } = await client.read('file_7', { from: offset });
  await client.close();
  console.log(records[0].text.length);
});`;
