/** The shell commands that install a monitoring program where installations.ts finds it. */

import { existsSync } from 'node:fs';
import process from 'node:process';
import { hasHomebrew, type Places } from './installations.ts';

export type Program = 'Prometheus' | 'node_exporter' | 'Grafana';
export type Installer = 'apt' | 'homebrew' | 'archive';

export function localInstaller(places: Places): Installer {
  if (process.platform === 'darwin') return 'homebrew';
  if (existsSync('/etc/debian_version')) return 'apt';
  return hasHomebrew(places) ? 'homebrew' : 'archive';
}

const GRAFANA_KEY = '/etc/apt/keyrings/grafana.asc';

const APT: Readonly<Record<Program, readonly string[]>> = {
  Prometheus: ['sudo apt-get install prometheus'],
  node_exporter: ['sudo apt-get install prometheus-node-exporter'],
  // Debian has no Grafana package.
  Grafana: [
    'sudo mkdir -p /etc/apt/keyrings',
    `curl -fsSL https://apt.grafana.com/gpg-full.key | sudo tee ${GRAFANA_KEY} >/dev/null`,
    `echo 'deb [signed-by=${GRAFANA_KEY}] https://apt.grafana.com stable main' | sudo tee /etc/apt/sources.list.d/grafana.list`,
    'sudo apt-get update && sudo apt-get install grafana',
  ],
};

/** The download URLs of the release archives. The versions are pinned, because no URL points to the latest one. */
const ARCHIVES: Readonly<Record<Program, string>> = {
  Prometheus: 'https://github.com/prometheus/prometheus/releases/download/v3.4.1/prometheus-3.4.1',
  node_exporter: 'https://github.com/prometheus/node_exporter/releases/download/v1.9.1/node_exporter-1.9.1',
  Grafana: 'https://dl.grafana.com/oss/release/grafana-12.0.2',
};

export function installCommands(
  program: Program,
  installer: Installer,
  arch: string = process.arch,
): readonly string[] {
  if (installer === 'apt') return APT[program];
  if (installer === 'homebrew') return [`brew install ${program.toLowerCase()}`];
  return [`curl -fL ${ARCHIVES[program]}.linux-${arch === 'x64' ? 'amd64' : arch}.tar.gz | tar -xz -C ~`];
}
