// Packages the Compose file with the files that it mounts, so that it runs a release's image without a checkout.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { parseDocument } from 'yaml';
import { ROOT } from '../build/places.ts';
import { tarArchive } from '../build/tar.ts';
import { LOCAL_REPOSITORY } from '../container/image.ts';
import { filesUnder } from '../container/layers.ts';
import type { ChartOptions } from '../helm/chart.ts';

const FOLDER = import.meta.dirname;

export function composeName(version: string): string {
  return `bramble-compose-${version}.tar.gz`;
}

export function packageCompose({ version, image = LOCAL_REPOSITORY, outfile }: ChartOptions): void {
  const document = parseDocument(readFileSync(join(FOLDER, 'compose.yaml'), 'utf8'));
  document.deleteIn(['services', 'keys', 'build']);
  document.setIn(['x-bramble', 'image'], `\${BRAMBLE_IMAGE:-${image}:${version}}`);
  const text = document.toString({ lineWidth: 0, flowCollectionPadding: false });
  const mounted = [...text.matchAll(/^ +- (\.[^:]+):/gm)].flatMap(([, path]) =>
    filesUnder(FOLDER, path as string),
  );
  const entry = (path: string, content: Buffer) => ({
    path: `bramble-compose/${path.replace('../../', '')}`,
    mode: 0o644,
    content,
  });
  const entries = [
    entry('compose.yaml', Buffer.from(text.replaceAll('- ../../', '- ./'))),
    entry('LICENSE', readFileSync(join(ROOT, 'LICENSE'))),
    ...mounted.map((path) => entry(path, readFileSync(join(FOLDER, path)))),
  ];
  writeFileSync(outfile, gzipSync(tarArchive(entries)));
}
