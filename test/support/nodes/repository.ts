// Nodes have no internet access. A local apt repository lets the manual's `apt install` work on them all the same.

import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Bed, TestNode } from './bed.ts';
import { cachedImage, nodeImage } from './image.ts';

const CREATE = `set -e; mv ~pi/debs /srv/debs; cd /srv/debs
  number=0; for deb in *.deb; do
    number=$((number + 1)); mv $deb $number.pkg; dpkg-deb --field $number.pkg
    printf 'Filename: ./%s\\nSize: %s\\nSHA256: %s\\n\\n' $number.pkg $(stat -c %s $number.pkg) $(sha256sum <$number.pkg | cut -c-64)
  done >Packages
  echo 'deb [trusted=yes] file:/srv/debs ./' >/etc/apt/sources.list.d/local.list
  apt-get update --no-list-cleanup -o Dir::Etc::SourceList=sources.list.d/local.list -o Dir::Etc::SourceParts=-`;

/** Offers these Debian packages and their dependencies to the node's apt. */
export async function offerPackages(bed: Bed, node: TestNode, names: readonly string[]): Promise<void> {
  const image = await nodeImage();
  const script = join(import.meta.dirname, 'packages.sh');
  const folder = await cachedImage([basename(image), ...names].join('+'), script, image, ...names);
  await bed.on(node, 'install -d -o pi ~pi/debs');
  execFileSync('scp', ['-q', ...bed.sshOptions, ...globSync(`${folder}/*.deb`), `pi@${node.address}:debs`]);
  await bed.on(node, CREATE);
}
