// The base of the container image: the few files of Debian that bramble needs, with their licenses.
//
// mmdebstrap downloads and verifies the packages. It only extracts them, so it needs neither root nor an emulator.

import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { findProgram, programPath } from '#core/node/programs.ts';
import type { Architecture } from '../build/node-binary.ts';
import { CACHE } from '../build/places.ts';
import type { Entry } from '../build/tar.ts';

const SUITE = 'bookworm';

export const PLATFORMS = {
  x64: { name: 'amd64', triplet: 'x86_64-linux-gnu', loader: 'lib64/ld-linux-x86-64.so.2' },
  arm64: { name: 'arm64', triplet: 'aarch64-linux-gnu', loader: 'lib/ld-linux-aarch64.so.1' },
} as const satisfies Record<Architecture, object>;

/** The packages whose files or licenses the image contains. */
const PACKAGES = [
  'base-files',
  'busybox',
  'gcc-12-base',
  'libatomic1',
  'libc-bin',
  'libc6',
  'libgcc-s1',
  'libstdc++6',
  'tini',
  'util-linux',
];
const LIBRARIES = 'libc.so.6 libdl.so.2 libm.so.6 libpthread.so.0 libresolv.so.2 librt.so.1 libgcc_s.so.1';
/** Debian's BusyBox has neither flock nor getent. */
const PROGRAMS = ['bin/busybox', 'usr/bin/flock', 'usr/bin/getent', 'usr/bin/tini'];
/** For the health checks, the key script, `bramble lock`, `kubectl cp` and a look around. */
const APPLETS =
  'cat chmod cp date df du echo env grep id kill ls mkdir mv nslookup ps rm sh sleep sync tar test true wget';

/** mmdebstrap refuses this mode for root, since package scripts could change the host. Extracting runs none. */
export const EXTRACT_FLAGS = ['--variant=extract', '--mode=chrootless', '--skip=check/chrootless'];

export interface BasePackage {
  readonly name: string;
  readonly version: string;
}

export function canBuildImage(): boolean {
  return findProgram('mmdebstrap') !== null;
}

export async function basePackages(architecture: Architecture): Promise<BasePackage[]> {
  const folder = await extractedPackages(architecture);
  return PACKAGES.map((name) => ({
    name,
    version: /^Version: (.*)$/m.exec(fs.readFileSync(join(folder, `${name}.control`), 'utf8'))?.[1] ?? '',
  }));
}

export async function baseEntries(architecture: Architecture): Promise<Entry[]> {
  const folder = await extractedPackages(architecture);
  const { triplet, loader } = PLATFORMS[architecture];
  const copy = (mode: number, path: string, source = path): Entry => ({
    path,
    mode,
    content: fs.readFileSync(join(folder, source)),
  });
  const libraries = [
    ...LIBRARIES.split(' ').map((name) => `lib/${triplet}/${name}`),
    ...['libatomic.so.1', 'libstdc++.so.6'].map((name) => `usr/lib/${triplet}/${name}`),
  ];
  const licenses = [
    ...PACKAGES.map((name) => `usr/share/doc/${name}/copyright`),
    ...fs.globSync('usr/share/common-licenses/*', { cwd: folder }),
  ];
  const controls = PACKAGES.map((name) => fs.readFileSync(join(folder, `${name}.control`), 'utf8'));
  return [
    copy(0o755, loader, `lib/${triplet}/${basename(loader)}`),
    ...[...libraries, ...PROGRAMS].map((path) => copy(0o755, path)),
    ...APPLETS.split(' ').map((name) => ({ path: `bin/${name}`, mode: 0o777, linkTarget: 'busybox' })),
    ...licenses.map((path) => copy(0o644, path)),
    { path: 'usr/share/doc/SOURCES', mode: 0o644, content: Buffer.from(sourcesNotice(controls)) },
    // Vulnerability scanners read the distribution and the package versions from these.
    copy(0o644, 'etc/os-release', 'usr/lib/os-release'),
    ...PACKAGES.map((name) => copy(0o644, `var/lib/dpkg/status.d/${name}`, `${name}.control`)),
  ];
}

/** The GPL and the LGPL require that a copy says where its exact source is. `controls` are the packages' control files. */
export function sourcesNotice(controls: readonly string[]): string {
  const lines = controls.map((control) => {
    const field = (name: string) => new RegExp(`^${name}: (.*)$`, 'm').exec(control)?.[1];
    // `Source` is absent if it equals the name, and has a version only if that differs (Debian Policy 5.6.1).
    const [source = field('Package'), version = field('Version')] = field('Source')?.match(/[^ ()]+/g) ?? [];
    const url = `https://snapshot.debian.org/package/${source}/${encodeURIComponent(version as string)}/`;
    return `${field('Package')} ${field('Version')}\n  apt-get source ${source}=${version}\n  ${url}\n`;
  });
  return `This image has unmodified files of these packages of Debian ${SUITE}. Several are under the GNU GPL or LGPL;
/usr/share/doc/PACKAGE/copyright has the terms. Debian publishes the complete source code of each version:

${lines.join('')}`;
}

/** Returns a cached folder with the packages' files, and with NAME.control for each package. */
async function extractedPackages(architecture: Architecture): Promise<string> {
  const { name } = PLATFORMS[architecture];
  const folder = join(CACHE, `image-base-${SUITE}-${name}-${hash('sha256', PACKAGES.join()).slice(0, 8)}`);
  if (fs.existsSync(folder)) return folder;
  if (!canBuildImage()) throw new Error('Cannot build the image: mmdebstrap is not installed');
  fs.mkdirSync(CACHE, { recursive: true });
  const staging = fs.mkdtempSync(join(CACHE, 'fetching-'));
  const saveControlFiles = `cd "$1" && for name in ${PACKAGES.join(' ')}; do
    dpkg-deb --field var/cache/apt/archives/"$name"_*.deb >"$name.control" || exit; done`;
  try {
    await promisify(execFile)(programPath('mmdebstrap'), [
      ...EXTRACT_FLAGS,
      `--architectures=${name}`,
      `--include=${PACKAGES.join(',')}`,
      '--aptopt=Acquire::Languages "none"',
      `--extract-hook=${saveControlFiles}`,
      SUITE,
      staging,
    ]);
    // A concurrent build may have stored the same packages meanwhile.
    if (!fs.existsSync(folder)) fs.renameSync(staging, folder);
  } finally {
    fs.rmSync(staging, { recursive: true, force: true });
  }
  return folder;
}
