// `npm run release:version -- X.Y.Z`: sets the version in every file that states it. npm, pip, Ansible, Compose and Helm
// each install from a checkout without a build, so each needs its own copy.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { readOptions } from '../options.ts';
import { ROOT } from './places.ts';

const USAGE = 'Usage: npm run release:version -- MAJOR.MINOR.PATCH\n';

const VERSION = String.raw`\d+\.\d+\.\d+`;
const NPM = /"name": "bramble(?:-agent)?",\s+"version": "|"bramble": "/;
const PYTHON = /^__version__ = "/;

/** The text that precedes the version, by file. */
export const VERSION_FILES: Readonly<Record<string, RegExp>> = {
  'package.json': NPM,
  'package-lock.json': NPM,
  'core/package.json': NPM,
  'agent/package.json': NPM,
  'clients/python/src/bramble/__init__.py': PYTHON,
  'ansible/galaxy.yml': /^version: /,
  'deploy/compose/compose.yaml': /localhost\/bramble:/,
  'deploy/helm/bramble/Chart.yaml': /^(?:version|appVersion): /,
};

const pattern = (prefix: RegExp): RegExp => new RegExp(`(${prefix.source})(${VERSION})`, 'gm');

/** The distinct versions that each file states. */
export function statedVersions(root: string): Record<string, string[]> {
  return Object.fromEntries(
    Object.entries(VERSION_FILES).map(([path, prefix]) => {
      const matches = readFileSync(join(root, path), 'utf8').matchAll(pattern(prefix));
      return [path, [...new Set([...matches].map((match) => match[2] as string))]];
    }),
  );
}

export function setVersion(root: string, version: string): void {
  for (const [path, prefix] of Object.entries(VERSION_FILES)) {
    const text = readFileSync(join(root, path), 'utf8');
    writeFileSync(
      join(root, path),
      text.replace(pattern(prefix), (_, before) => `${before}${version}`),
    );
  }
}

if (import.meta.main) {
  const version = readOptions(USAGE, { allowPositionals: true }).positionals.join(' ');
  if (!new RegExp(`^${VERSION}$`).test(version)) {
    process.stderr.write(`Cannot set the version to "${version}"\n\n${USAGE}`);
    process.exit(2);
  }
  setVersion(ROOT, version);
  console.log(`Now add ${version} to CHANGELOG.md, and run npm run docs:reference.`);
}
