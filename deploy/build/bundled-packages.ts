// The npm packages whose code is part of the program.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './places.ts';

export interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

/** The root's development dependencies that the program or its pages contain. */
const BUNDLED_PACKAGES = ['@noble/hashes', 'libsodium', 'preact', 'uplot'];

/** The packages' folders, sorted by name. */
export function bundledPackages(): string[] {
  return [...BUNDLED_PACKAGES, ...collectDependencies('agent')]
    .sort()
    .map((name) => join(ROOT, 'node_modules', name));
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

export function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;
}
