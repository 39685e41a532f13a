// `npm run release:publish -- TAG`: pushes the image that `npm run release` built, and uploads all files to a release of
// the checkout's GitHub repository. skopeo and gh must be logged in.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { programPath } from '#core/node/programs.ts';
import { imageName } from '../container/image.ts';
import { readOptions } from '../options.ts';
import type { Identity } from './bundle.ts';
import { CHECKSUMS, verifyChecksums } from './checksums.ts';
import { identityOfCheckout } from './identity.ts';
import { ROOT, releaseFolder } from './places.ts';

const USAGE = `Usage: npm run release:publish -- TAG [--dry-run]

Publishes dist/bramble-VERSION/ as the GitHub release TAG, and its image in BRAMBLE_IMAGE_REPOSITORY.
`;

/** Converts to lower case, because GitHub's repository names may have capitals and those of images may not. */
export function imageRepository(environment: NodeJS.ProcessEnv): string | undefined {
  return environment.BRAMBLE_IMAGE_REPOSITORY?.trim().toLowerCase() || undefined;
}

export interface Publication {
  readonly tag: string;
  readonly identity: Identity;
  readonly folder: string;
  readonly image: string | undefined;
}

/** Throws unless the folder is an intact build of this commit. The image comes first, because the chart refers to it. */
export function publishCommands({ tag, identity, folder, image }: Publication): [string, ...string[]][] {
  const { version, commit } = identity;
  if (tag !== `v${version}`) throw new Error(`the checkout has version ${version}, whose tag is v${version}`);
  if (!/^[0-9a-f]+$/.test(commit)) throw new Error(`the checkout is not a clean commit: ${commit}`);
  if (image === undefined) throw new Error('BRAMBLE_IMAGE_REPOSITORY is not set');
  const page = join(folder, 'README.md');
  if (!existsSync(join(folder, CHECKSUMS)) || !readFileSync(page, 'utf8').includes(`commit ${commit}.`))
    throw new Error(`${folder} has no build of commit ${commit}; run npm run release`);
  const files = [...verifyChecksums(folder), CHECKSUMS].map((name) => join(folder, name));
  const archive = `oci-archive:${join(folder, imageName(version))}`;
  const options = ['--verify-tag', '--title', `bramble ${version}`, '--notes-file', page];
  return [
    ['skopeo', 'copy', '--all', archive, `docker://${image}:${version}`],
    ['gh', 'release', 'create', tag, ...options, ...files],
  ];
}

if (import.meta.main) {
  const { values, positionals } = readOptions(USAGE, {
    options: { 'dry-run': { type: 'boolean' } },
    allowPositionals: true,
  });
  const [tag] = positionals;
  if (tag === undefined || positionals.length > 1) {
    process.stderr.write(USAGE);
    process.exit(2);
  }
  const identity = identityOfCheckout();
  const folder = releaseFolder(identity.version);
  try {
    for (const [program, ...args] of publishCommands({
      tag,
      identity,
      folder,
      image: imageRepository(process.env),
    })) {
      console.log(program, ...args);
      if (!values['dry-run']) execFileSync(programPath(program), args, { cwd: ROOT, stdio: 'inherit' });
    }
  } catch (error) {
    process.stderr.write(`Cannot publish ${tag}: ${(error as Error).message}\n`);
    process.exit(1);
  }
}
