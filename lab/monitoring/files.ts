/** The configuration files of Prometheus and Grafana: dashboards/ in a checkout, and an embedded copy in a release. */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';

/** The bundler replaces this constant with the result of `packFiles` (deploy/build/bundle.ts). */
declare const BRAMBLE_MONITORING_FILES: string | undefined;

/** Returns the checkout's files by their paths in dashboards/, as gzipped JSON in base64. */
export function packFiles(): string {
  const root = join(import.meta.dirname, '..', '..', 'dashboards');
  const paths = ['grafana', 'prometheus']
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true }).map((name) =>
        `${folder}/${name}`.replaceAll('\\', '/'),
      ),
    )
    .filter((path) => /\.(json|ya?ml)$/.test(path))
    .sort();
  const files = Object.fromEntries(paths.map((path) => [path, readFileSync(join(root, path), 'utf8')]));
  return gzipSync(JSON.stringify(files)).toString('base64');
}

/** Creates `prometheus/` and `grafana/` in `directory`, replacing the files of an earlier run. */
export function unpackFiles(directory: string): void {
  const packed = typeof BRAMBLE_MONITORING_FILES === 'string' ? BRAMBLE_MONITORING_FILES : packFiles();
  const files: Record<string, string> = JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString());
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
}
