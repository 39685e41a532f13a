// The contents of the Debian package: the binary and its aliases, the systemd units, users, kernel settings,
// man pages and shell completions.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { ALL_COMMANDS } from '../../bin/commands.ts';
import { shellFiles } from '../../cli/manual/shell-files.ts';
import { copyrightText } from './copyright.ts';
import { encodeDeb } from './deb.ts';
import type { Architecture } from './node-binary.ts';
import { ROOT } from './places.ts';
import { type Entry, TIMESTAMP } from './tar.ts';

export const DEBIAN_NAMES: Readonly<Record<Architecture, string>> = { arm64: 'arm64', x64: 'amd64' };

/** Maps files, relative to deploy/, to their paths on the node. */
const FILES: Readonly<Record<string, string>> = {
  'systemd/bramble.service': 'usr/lib/systemd/system/bramble.service',
  'systemd/bramble-agent.service': 'usr/lib/systemd/system/bramble-agent.service',
  'systemd/bramble-gateway.service': 'usr/lib/systemd/system/bramble-gateway.service',
  'systemd/bramble-failover@.service': 'usr/lib/systemd/system/bramble-failover@.service',
  'systemd/bramble-work@.service': 'usr/lib/systemd/system/bramble-work@.service',
  'systemd/bramble-vip@.service': 'usr/lib/systemd/system/bramble-vip@.service',
  'systemd/bramble-members.path': 'usr/lib/systemd/system/bramble-members.path',
  'systemd/bramble-members.service': 'usr/lib/systemd/system/bramble-members.service',
  'systemd/bramble-move.service': 'usr/lib/systemd/system/bramble-move.service',
  'systemd/bramble-backup-retry.service': 'usr/lib/systemd/system/bramble-backup-retry.service',
  'systemd/bramble-backup.service': 'usr/lib/systemd/system/bramble-backup.service',
  'systemd/bramble-backup.timer': 'usr/lib/systemd/system/bramble-backup.timer',
  'package/lintian-overrides': 'usr/share/lintian/overrides/bramble',
  'package/needrestart.conf': 'etc/needrestart/conf.d/bramble.conf',
  'systemd/sysusers.conf': 'usr/lib/sysusers.d/bramble.conf',
  'systemd/sysctl.conf': 'usr/lib/sysctl.d/60-bramble.conf',
};

/** dpkg keeps an owner's changes to these files. */
const CONFFILES = Object.values(FILES).flatMap((path) => (path.startsWith('etc/') ? `/${path}\n` : []));

const ALIASES = ['brambled', 'bramble-agent'];

const SCRIPTS = ['preinst', 'postinst', 'prerm', 'postrm'];

export interface PackageOptions {
  readonly architecture: Architecture;
  readonly version: string;
  /** The executable that becomes /usr/bin/bramble. */
  readonly program: string;
  readonly outfile: string;
}

export function packageName({
  architecture,
  version,
}: Pick<PackageOptions, 'architecture' | 'version'>): string {
  return `bramble_${version}_${DEBIAN_NAMES[architecture]}.deb`;
}

export function buildPackage({ architecture, version, program, outfile }: PackageOptions): void {
  const files: Entry[] = [
    { path: 'usr/bin/bramble', mode: 0o755, content: readFileSync(program) },
    { path: 'usr/share/doc/bramble/copyright', mode: 0o644, content: Buffer.from(copyrightText()) },
    { path: 'usr/share/doc/bramble/changelog.gz', mode: 0o644, content: compress(debianChangelog(version)) },
    { path: 'usr/share/doc/bramble/NEWS.gz', mode: 0o644, content: compress(readSource('../CHANGELOG.md')) },
    ...Object.entries(FILES).map(([source, path]) => ({ path, mode: 0o644, content: readSource(source) })),
    ...shellFiles(ALL_COMMANDS, version).map(({ path, bytes }) => ({
      path,
      mode: 0o644,
      content: Buffer.from(bytes),
    })),
    ...ALIASES.map((name) => ({ path: `usr/bin/${name}`, mode: 0o777, linkTarget: 'bramble' })),
  ];
  // Debian Policy 5.6.20: each file is rounded up to whole KiB, and any other entry counts as 1 KiB.
  const installedKiB = files.reduce((sum, { content }) => sum + Math.ceil((content?.length ?? 1) / 1_024), 0);
  const fields = controlFile(DEBIAN_NAMES[architecture], version, installedKiB);
  const control: Entry[] = [
    { path: 'control', mode: 0o644, content: Buffer.from(fields) },
    { path: 'conffiles', mode: 0o644, content: Buffer.from(CONFFILES.join('')) },
    ...SCRIPTS.map((path) => ({ path, mode: 0o755, content: readSource(`package/${path}`) })),
  ];
  mkdirSync(dirname(outfile), { recursive: true });
  writeFileSync(outfile, encodeDeb(control, files));
}

/** Git for Windows may check files out with CRLF, which breaks shell scripts. */
function readSource(path: string): Buffer {
  return Buffer.from(readFileSync(join(ROOT, 'deploy', path), 'utf8').replaceAll('\r\n', '\n'));
}

const compress = (content: Buffer | string): Buffer => gzipSync(content, { level: 9 });

/** Debian Policy 12.7 requires this file, in its own format. */
function debianChangelog(version: string): string {
  return `bramble (${version}) unstable; urgency=medium

  * NEWS.gz in this folder lists the changes of each release.

 -- The bramble authors <>  ${TIMESTAMP.toUTCString().replace('GMT', '+0000')}
`;
}

function controlFile(architecture: string, version: string, installedKiB: number): string {
  return `Package: bramble
Version: ${version}
Architecture: ${architecture}
Maintainer: The bramble authors
Section: net
Priority: optional
Installed-Size: ${installedKiB}
Depends: libatomic1, libc6 (>= 2.28), libstdc++6 (>= 7), systemd
Recommends: bind9-host, iproute2, iputils-arping, nftables, openssh-client
Description: fault-tolerant lock and log service for small clusters
 One program: the server, its clients, a gateway for HTTP, and the agent
 with metrics, faults and a console.
`;
}
