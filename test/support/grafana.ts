// A stand-in for Grafana, which the tests cannot install, in the layouts of Grafana's packages.

import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Serves its arguments, its environment, and the provisioned files that it can read. */
const PROGRAM = `#!${process.execPath}
const { readFileSync } = require('node:fs');
const environment = process.env;
const read = (...path) => readFileSync(path.join('/'), 'utf8');
const body = JSON.stringify({
  arguments: process.argv.slice(2),
  environment,
  config: read(process.argv.at(-1)),
  provisioning: ['datasources', 'dashboards'].map((kind) => read(environment.GF_PATHS_PROVISIONING, kind, 'bramble.yaml')),
  uid: JSON.parse(read(environment.BRAMBLE_DASHBOARDS, 'bramble', 'cluster.json')).uid,
});
require('node:http')
  .createServer((_, response) => response.end(body))
  .listen(Number(environment.GF_SERVER_HTTP_PORT), environment.GF_SERVER_HTTP_ADDR);
`;

export interface GrafanaReport {
  readonly arguments: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly provisioning: readonly string[];
  readonly uid: string;
}

/** Writes an executable file, and returns its path. */
export function install(path: string, text = PROGRAM): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

/** An unpacked archive, or the packages' /usr/share/grafana. Returns the program. */
export function installGrafana(home: string, name = 'grafana'): string {
  install(join(home, 'conf', 'defaults.ini'), '');
  return install(join(home, 'bin', name));
}

/** Returns Grafana's home. */
export function brewGrafana(prefix: string): string {
  const keg = join(prefix, 'Cellar', 'grafana', '13.0.0');
  install(join(keg, 'share', 'grafana', 'conf', 'defaults.ini'), '');
  mkdirSync(join(prefix, 'bin'), { recursive: true });
  symlinkSync(install(join(keg, 'bin', 'grafana')), join(prefix, 'bin', 'grafana'));
  return join(keg, 'share', 'grafana');
}
