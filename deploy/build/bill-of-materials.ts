// A release's bill of materials in CycloneDX 1.5: each file, and the third-party software inside it.

import { join } from 'node:path';
import type { Identity } from './bundle.ts';
import { bundledPackages, readManifest } from './bundled-packages.ts';
import { sha256 } from './checksums.ts';
import { nodeVersion, type Target } from './node-binary.ts';

export interface Component {
  readonly type: 'library' | 'platform';
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  readonly licenses?: readonly { readonly expression: string }[];
}

export interface Artifact {
  /** The file's name in the build's folder. */
  readonly name: string;
  readonly components: readonly Component[];
}

export function billName(version: string): string {
  return `bramble-${version}.cdx.json`;
}

export function npmComponents(): Component[] {
  return bundledPackages()
    .map(readManifest)
    .map(({ name, version, license }) => ({
      type: 'library',
      name,
      version,
      purl: `pkg:npm/${name.replace('@', '%40')}@${version}`,
      licenses: license === undefined ? [] : [{ expression: license }],
    }));
}

export function binaryComponents(target: Target): Component[] {
  const version = nodeVersion(target);
  const purl = `pkg:generic/node@${version}`;
  return [
    { type: 'platform', name: 'node', version, purl, licenses: [{ expression: 'MIT' }] },
    ...npmComponents(),
  ];
}

export function debianComponent(name: string, version: string, architecture: string): Component {
  const purl = `pkg:deb/debian/${encodeURIComponent(name)}@${encodeURIComponent(version)}?arch=${architecture}`;
  return { type: 'library', name, version, purl };
}

export function billOfMaterials(identity: Identity, folder: string, artifacts: readonly Artifact[]): string {
  const byPurl = new Map(artifacts.flatMap(({ components }) => components.map((each) => [each.purl, each])));
  const bill = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: {
      component: {
        'bom-ref': 'bramble',
        type: 'application',
        name: 'bramble',
        version: identity.version,
        licenses: [{ expression: 'MIT' }],
        properties: [{ name: 'bramble:commit', value: identity.commit }],
      },
    },
    components: [
      ...artifacts.map(({ name }) => ({
        'bom-ref': name,
        type: 'file',
        name,
        hashes: [{ alg: 'SHA-256', content: sha256(join(folder, name)) }],
      })),
      ...[...byPurl].map(([purl, component]) => ({ 'bom-ref': purl, ...component })),
    ],
    dependencies: [
      { ref: 'bramble', dependsOn: artifacts.map(({ name }) => name) },
      ...artifacts.map(({ name, components }) => ({
        ref: name,
        dependsOn: [...new Set(components.map(({ purl }) => purl))],
      })),
    ],
  };
  return `${JSON.stringify(bill, null, 2)}\n`;
}
