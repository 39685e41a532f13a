// `npm run build` and `npm run release`: builds the files of a deployment or of a whole release, with checksums.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { readOptions } from '../options.ts';
import { type Artifact, billName, billOfMaterials } from './bill-of-materials.ts';
import { writeChecksums } from './checksums.ts';
import { copyrightText } from './copyright.ts';
import { identityOfCheckout } from './identity.ts';
import { ARCHITECTURES, TARGETS } from './node-binary.ts';
import { DIST, releaseFolder } from './places.ts';
import { imageRepository } from './publish.ts';
import { releasePage } from './release-page.ts';
import { binaryStep, imageStep, packageSteps } from './steps.ts';

const USAGE = `Usage: npm run build [-- OPTION...]

Builds the Linux binaries, their Debian packages and the container image in dist/.

  --arch arm64|x64  only for this architecture
  --no-image        without the container image
  --all             all files of a release, in dist/bramble-VERSION/
  --strict          fail instead of skipping a file; npm run release is --all --strict

With --all, BRAMBLE_IMAGE_REPOSITORY names the repository from which the chart and the Compose file pull the image.
`;

function fail(message: string, code: number): never {
  process.stderr.write(`${message}\n`);
  process.exit(code);
}

const { values } = readOptions(USAGE, {
  options: {
    arch: { type: 'string', multiple: true },
    'no-image': { type: 'boolean', default: false },
    all: { type: 'boolean', default: false },
    strict: { type: 'boolean', default: false },
  },
});
const unknown = values.arch?.find((name) => !ARCHITECTURES.some((candidate) => candidate === name));
if (unknown !== undefined)
  fail(`Cannot build for ${unknown}: --arch must be one of ${ARCHITECTURES.join(', ')}`, 2);
if (values.all && values.arch !== undefined) fail(`Cannot combine --all with --arch\n\n${USAGE}`, 2);

const architectures = ARCHITECTURES.filter((name) => values.arch?.includes(name) ?? true);
const steps = [
  ...(values.all ? TARGETS : architectures.map((name) => `linux-${name}` as const)).map(binaryStep),
  ...(values['no-image'] ? [] : [imageStep(architectures)]),
  ...(values.all ? packageSteps(imageRepository(process.env)) : []),
];
const gaps = steps.flatMap(({ name, missing }) => (missing ? [`${name}: it needs ${missing}`] : []));
if (values.strict && gaps.length > 0) fail(gaps.map((gap) => `Cannot build ${gap}`).join('\n'), 1);
for (const gap of gaps) process.stderr.write(`Skipping ${gap}\n`);

const runnable = steps.filter(({ missing }) => missing === undefined);
const identity = identityOfCheckout();
const folder = values.all ? releaseFolder(identity.version) : DIST;
if (values.all) rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });

const artifacts: Artifact[] = [];
for (const [index, step] of runnable.entries()) {
  const note = step.note === undefined ? '' : ` (${step.note})`;
  process.stderr.write(`[${index + 1}/${runnable.length}] Building ${step.name}${note}\n`);
  try {
    artifacts.push(...(await step.run({ identity, folder })));
  } catch (error) {
    const problem = `${step.name}: ${(error as Error).message}`;
    if (values.strict || !step.isOptional) fail(`Cannot build ${problem}`, 1);
    process.stderr.write(`Skipping ${problem}\n`);
  }
}

const names = artifacts.map(({ name }) => name);
writeFileSync(join(folder, 'COPYRIGHT'), copyrightText());
if (values.all) {
  const bill = billName(identity.version);
  writeFileSync(join(folder, bill), billOfMaterials(identity, folder, artifacts));
  writeFileSync(join(folder, 'README.md'), releasePage(identity, [...names, bill]));
  names.push(bill, 'COPYRIGHT', 'README.md');
}
process.stdout.write(writeChecksums(folder, names));
process.stderr.write(`The files are in ${folder}.\n`);
