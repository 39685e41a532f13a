// `npm run build`: builds the Linux binaries and their Debian packages in dist/, with checksums. With `--all`, it builds
// all release artifacts in a subfolder.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { programPath } from '#core/node/programs.ts';
import { readOptions } from '../options.ts';
import { copyrightText } from './copyright.ts';
import { identityOfCheckout } from './identity.ts';
import { canSign } from './mac-signature.ts';
import { ARCHITECTURES, type Architecture, TARGETS, type Target } from './node-binary.ts';
import { buildPackage, packageName } from './package.ts';
import { DIST, ROOT } from './places.ts';
import { builtProgram } from './program.ts';
import { releasePage } from './release-page.ts';

const USAGE = `Usage: npm run build [-- --arch arm64|x64 | --all]\n`;

const { values } = readOptions(USAGE, {
  options: { arch: { type: 'string', multiple: true }, all: { type: 'boolean', default: false } },
});
const architectures = values.arch ?? ARCHITECTURES;
const unknownArchitecture = architectures.find(
  (name) => !ARCHITECTURES.some((candidate) => candidate === name),
);
if (unknownArchitecture !== undefined) {
  process.stderr.write(
    `Cannot build for ${unknownArchitecture}: --arch must be one of ${ARCHITECTURES.join(', ')}\n`,
  );
  process.exit(2);
}
if (values.all && values.arch !== undefined) {
  process.stderr.write(`Cannot combine --all with --arch\n\n${USAGE}`);
  process.exit(2);
}

const identity = identityOfCheckout();
const { version } = identity;
const folder = values.all ? join(DIST, `bramble-${version}`) : DIST;
if (values.all) rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });

const artifacts: string[] = [];
for (const target of TARGETS.filter(shouldBuild)) {
  const program = await builtProgram(target, identity);
  const name = `bramble-${target}${target === 'windows-x64' ? '.exe' : ''}`;
  copyFileSync(program, join(folder, `${name}.new`));
  renameSync(join(folder, `${name}.new`), join(folder, name));
  artifacts.push(name);
  const architecture = ARCHITECTURES.find((candidate) => target === `linux-${candidate}`);
  if (architecture !== undefined) artifacts.push(makePackage(architecture, program));
}
writeFileSync(join(folder, 'COPYRIGHT'), copyrightText());
if (values.all) {
  execFileSync(programPath('npm'), ['pack', '--silent', '--pack-destination', folder], {
    cwd: ROOT,
    stdio: 'inherit',
  });
  artifacts.push(`bramble-${version}.tgz`);
  writeFileSync(join(folder, 'README.md'), releasePage(identity, artifacts));
}
const sums = artifacts.map((name) => `${sha256(join(folder, name))}  ${name}\n`).join('');
writeFileSync(join(folder, 'SHA256SUMS'), sums);
process.stdout.write(sums);

function shouldBuild(target: Target): boolean {
  if (!values.all) return architectures.some((architecture) => target === `linux-${architecture}`);
  if (!target.startsWith('macos') || canSign()) return true;
  process.stderr.write(`Skipping ${target}: signing it needs micromamba, which is not installed.\n`);
  return false;
}

function makePackage(architecture: Architecture, program: string): string {
  const outfile = packageName({ architecture, version });
  buildPackage({ architecture, version, program, outfile: join(folder, outfile) });
  return outfile;
}

function sha256(path: string): string {
  return createHash('sha256').update(readFileSync(path)).digest('hex');
}
