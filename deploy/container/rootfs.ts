// The Dockerfile's build step: `rootfs.ts amd64|arm64 FOLDER` builds the binary and unpacks the image's layers in FOLDER.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import process from 'node:process';
import { programPath } from '#core/node/programs.ts';
import { identityOfCheckout } from '../build/identity.ts';
import { ARCHITECTURES } from '../build/node-binary.ts';
import { builtProgram } from '../build/program.ts';
import { PLATFORMS } from './base.ts';
import { imageLayers } from './layers.ts';

const [platform, folder] = process.argv.slice(2);
const architecture = ARCHITECTURES.find((each) => PLATFORMS[each].name === platform);
if (architecture === undefined || folder === undefined) {
  process.stderr.write('Usage: rootfs.ts amd64|arm64 FOLDER\n');
  process.exit(2);
}

const program = await builtProgram(`linux-${architecture}`, identityOfCheckout());
mkdirSync(folder, { recursive: true });
for (const input of await imageLayers(architecture, program)) {
  execFileSync(programPath('tar'), ['-x', '--numeric-owner', '-f', '-', '-C', folder], { input });
}
