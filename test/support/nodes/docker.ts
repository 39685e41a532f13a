// Debian's Docker engine on a test node, under that node's systemd.

import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Bed, TestNode } from './bed.ts';
import { cachedImage, nodeImage } from './image.ts';

const PACKAGES = ['docker.io', 'docker-cli', 'busybox-static'];
/** A node's disk is an overlay, which cannot carry another. Containers use the node's own network. */
const SETTINGS = {
  'storage-driver': 'vfs',
  bridge: 'none',
  iptables: false,
  ip6tables: false,
  'ip-forward': false,
};

export async function installDocker(bed: Bed, node: TestNode, more: readonly string[] = []): Promise<void> {
  const packages = [...PACKAGES, ...more];
  const image = await nodeImage();
  const script = join(import.meta.dirname, 'packages.sh');
  const folder = await cachedImage([basename(image), ...packages].join('+'), script, image, ...packages);
  await bed.on(node, 'install -d -o pi ~pi/docker');
  execFileSync('scp', ['-q', ...bed.sshOptions, ...globSync(`${folder}/*.deb`), `pi@${node.address}:docker`]);
  await bed.on(
    node,
    `set -e; mkdir -p /etc/docker; echo '${JSON.stringify(SETTINGS)}' >/etc/docker/daemon.json
    dpkg --install ~pi/docker/*.deb; rm -r ~pi/docker; systemctl start docker`,
    5 * 60_000,
  );
}
