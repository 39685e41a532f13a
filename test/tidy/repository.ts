// Rules for all files of the repository and for its packages.

import { lineAt, type Source, type Violation } from './source.ts';

/** The fields of a package.json that these rules read. */
export type Manifest = {
  name: string;
  scripts?: Record<string, string>;
  dependencies?: Record<string, string>;
  devDependencies?: Record<string, string>;
  optionalDependencies?: Record<string, string>;
  peerDependencies?: Record<string, string>;
  bundleDependencies?: string[];
};

// Built from pieces, so that this file does not break its own rules.
const folders = ['work', 'root', 'home'].join('|');
const hosts = [
  ['registry', '\\.[a-z0-9-]+\\.[a-z]{2,}'],
  ['npm', 'js\\.(?:org|com)'],
  ['deb', '\\.debian\\.org'],
].map((parts) => parts.join(''));

const machinePath = new RegExp(`(?<![\\w.~$})\\]-])/(?:${folders})/[\\w.-]`, 'g');
const registryHost = new RegExp(`(?:${hosts.join('|')})|://[^\\s/"']*(?:regist|mirror)`, 'gi');
const registrySetting = new RegExp(`^(?:@[^:\\s]+:)?${'regis'}try\\s*=`, 'gm');

/** Whether a file is text; a zero byte says that it is not. */
export function isText({ text }: Source): boolean {
  return !text.includes('\0');
}

/** Finds paths of a particular machine and hosts of package registries. */
export function machineViolations(source: Source): Violation[] {
  const rules: [RegExp, string][] = [
    [machinePath, 'a path of one machine: make it relative, or take it as an argument'],
    [registryHost, "a package registry's host: leave it to the machine's settings"],
  ];
  if (source.path.endsWith('.npmrc'))
    rules.push([registrySetting, "a package registry: that is the machine's"]);
  return rules.flatMap(([pattern, advice]) =>
    [...source.text.matchAll(pattern)].map(
      (match) => `${source.path}:${lineAt(source.text, match.index)}: "${match[0]}" is ${advice}`,
    ),
  );
}

/** Finds packages in package-lock.json that record their download URL. */
export function lockViolations(text: string): Violation[] {
  const packages: Record<string, { resolved?: string }> = JSON.parse(text).packages;
  return Object.entries(packages)
    .filter(([, { resolved }]) => resolved !== undefined && /^[a-z+]+:/i.test(resolved))
    .map(
      ([name, { resolved }]) =>
        `package-lock.json: ${name} is resolved to ${resolved}: run npm install with the .npmrc of the root`,
    );
}

/** Every package that a manifest makes npm install. */
export function dependenciesOf(manifest: Manifest): string[] {
  return [
    ...Object.keys({
      ...manifest.dependencies,
      ...manifest.devDependencies,
      ...manifest.optionalDependencies,
      ...manifest.peerDependencies,
    }),
    ...(manifest.bundleDependencies ?? []),
  ].sort();
}

/** Finds what would make an install of core bring in other packages. */
export function coreViolations(manifest: Manifest): Violation[] {
  return dependenciesOf(manifest).map(
    (name) => `core/package.json: depends on ${name}, but core takes no package`,
  );
}

/** Installing the root brings no other package, and runs no script. */
export function packageViolations(manifest: Manifest): Violation[] {
  const { devDependencies: _, ...installed } = manifest;
  const scripts = ['preinstall', 'install', 'postinstall'].filter((name) => name in (manifest.scripts ?? {}));
  return [...dependenciesOf(installed), ...scripts].map(
    (name) => `package.json: ${name} would be installed or run wherever the package is`,
  );
}

/** Dependencies without a line in the section "Dependencies" of CONTRIBUTING.md that says why, and
 * lines for what is no dependency any more. */
export function reasonViolations(contributing: string, dependencies: string[]): Violation[] {
  const section = /^## Dependencies\n([\s\S]*?)(?=^## |(?![\s\S]))/m.exec(contributing)?.[1] ?? '';
  const lines = new Map<string, string>();
  for (const match of section.matchAll(/^- (?<names>`[^`]+`(?:, `[^`]+`| and `[^`]+`)*): (?<why>.+)$/gm)) {
    for (const [, name] of match.groups!.names!.matchAll(/`([^`]+)`/g)) lines.set(name!, match.groups!.why!);
  }
  const wanted = new Set(dependencies);
  return [
    ...[...wanted]
      .filter((name) => !lines.has(name))
      .map((name) => `CONTRIBUTING.md: no line under Dependencies says why there is ${name}`),
    ...[...lines.keys()]
      .filter((name) => !wanted.has(name))
      .map((name) => `CONTRIBUTING.md: has a line for ${name}, which is no dependency`),
  ];
}
