// Packages the Helm chart as `helm package` does, but reproducibly and without Helm.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { parseDocument } from 'yaml';
import { ROOT } from '../build/places.ts';
import { tarArchive } from '../build/tar.ts';
import { LOCAL_REPOSITORY } from '../container/image.ts';
import { filesUnder } from '../container/layers.ts';

export const CHART = join(import.meta.dirname, 'bramble');

export interface ChartOptions {
  readonly version: string;
  /** The repository that the chart's pods pull the image from. */
  readonly image?: string | undefined;
  readonly outfile: string;
}

/** Helm's usual name, bramble-VERSION.tgz, is that of the npm package. */
export function chartName(version: string): string {
  return `bramble-chart-${version}.tgz`;
}

export function packageChart({ version, image = LOCAL_REPOSITORY, outfile }: ChartOptions): void {
  const overrides: Readonly<Record<string, Record<string, string>>> = {
    'Chart.yaml': { version, appVersion: version },
    'values.yaml': { 'image.repository': image },
  };
  const entries = filesUnder(CHART, '.').map((path) => ({
    path: `bramble/${path}`,
    mode: 0o644,
    content: Buffer.from(withValues(readFileSync(join(CHART, path), 'utf8'), overrides[path])),
  }));
  entries.push({ path: 'bramble/LICENSE', mode: 0o644, content: readFileSync(join(ROOT, 'LICENSE')) });
  mkdirSync(dirname(outfile), { recursive: true });
  writeFileSync(outfile, gzipSync(tarArchive(entries)));
}

function withValues(text: string, values: Record<string, string> | undefined): string {
  if (values === undefined) return text;
  const document = parseDocument(text);
  for (const [path, value] of Object.entries(values)) document.setIn(path.split('.'), value);
  return document.toString();
}
