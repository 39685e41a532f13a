// The license texts that ship with the single binary: bramble's, Node's, and those of the bundled packages.

import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { nodeBinary } from './node-binary.ts';
import { ROOT } from './places.ts';

interface Manifest {
  readonly license?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

/** The root's development dependencies that the program or its pages contain. */
const BUNDLED_PACKAGES = ['@noble/hashes', 'libsodium', 'preact', 'uplot'];

export function copyrightText(): string {
  const nodeFolder = join(dirname(nodeBinary(process.arch === 'arm64' ? 'linux-arm64' : 'linux-x64')), '..');
  return [
    licenseSection('bramble', ROOT),
    ...[...BUNDLED_PACKAGES, ...collectDependencies('agent')]
      .sort()
      .map((name) => licenseSection(name, join(ROOT, 'node_modules', name))),
    licenseSection('Node.js', nodeFolder),
  ].join('\n');
}

/** The transitive dependencies of the package in `folder`, except `bramble`, which is core itself. */
function collectDependencies(folder: string, names = new Set<string>()): ReadonlySet<string> {
  for (const name of Object.keys(readManifest(join(ROOT, folder)).dependencies ?? {})) {
    if (name === 'bramble' || names.has(name)) continue;
    names.add(name);
    collectDependencies(join('node_modules', name), names);
  }
  return names;
}

function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;
}

/** A package's license text, or the name of its license if it has no license file. */
function licenseSection(name: string, folder: string): string {
  const [file] = globSync(join(folder, '{LICENSE,LICENCE,license}*')).sort();
  const licenseText =
    file === undefined ? (readManifest(folder).license ?? 'unknown') : readFileSync(file, 'utf8');
  return `${name}\n${'='.repeat(name.length)}\n\n${licenseText.trim()}\n`;
}
