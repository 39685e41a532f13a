/**
 * Finds Prometheus, node_exporter and Grafana. The PATH comes first, then Homebrew's prefixes, then unpacked release
 * archives. Grafana's layouts are:
 *
 *   Debian, RPM   /usr/sbin/grafana is a wrapper; the program and its home are in /usr/share/grafana
 *   archive       grafana-VERSION/bin/grafana, whose home is grafana-VERSION
 *   Homebrew      PREFIX/bin/grafana links into a keg, whose share/grafana is the home
 */

import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import process from 'node:process';
import { findProgram } from '../../core/node/programs.ts';

/** The directories and the environment in which to search for the programs. */
export interface Places {
  /** `/`, except in tests. */
  readonly root: string;
  readonly home: string;
  readonly workingDirectory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export const localPlaces = (workingDirectory: string): Places => ({
  root: '/',
  home: homedir(),
  workingDirectory,
  environment: process.env,
});

export interface GrafanaInstallation {
  /** The program, and its subcommand if it needs one. */
  readonly command: readonly string[];
  readonly home: string;
  /** Null if Grafana's default applies. Since Grafana 13.2, the Prometheus datasource is a bundled plugin. */
  readonly bundledPlugins: string | null;
}

const HOMEBREW_PREFIXES = ['opt/homebrew', 'usr/local', 'home/linuxbrew/.linuxbrew'];
/** Before 9.4, Grafana had only `grafana-server`. */
const GRAFANA_PROGRAMS = ['grafana', 'grafana-server'];

/** Yields the directories that may hold a product's program. It is lazy, since macOS prompts for access to Downloads. */
function* directoriesOf(
  product: string,
  { root, home, workingDirectory, environment }: Places,
): Generator<string> {
  yield* (environment.PATH ?? '').split(delimiter).filter((entry) => entry !== '');
  yield join(root, 'usr', 'share', product, 'bin');
  const prefixes = HOMEBREW_PREFIXES.map((prefix) => join(root, prefix));
  if (environment.HOMEBREW_PREFIX) prefixes.unshift(environment.HOMEBREW_PREFIX);
  // Homebrew's `opt` directory also has the formulae that are not linked into `bin`.
  for (const prefix of prefixes) yield* [join(prefix, 'bin'), join(prefix, 'opt', product, 'bin')];
  for (const parent of [
    workingDirectory,
    home,
    join(root, 'opt'),
    join(root, 'usr', 'local'),
    join(home, 'Downloads'),
  ])
    for (const archive of archivesIn(parent, product)) yield* [archive, join(archive, 'bin')];
}

/** The unpacked archives of a product, newest first. */
function archivesIn(parent: string, product: string): string[] {
  const pattern = new RegExp(`^${product}(?:(?:-enterprise)?[-_]v?(\\d.*))?$`);
  const version = (name: string): string => pattern.exec(name)?.[1] ?? '';
  try {
    // Anyone could have put a program into a shared directory such as /tmp.
    const isShared = (statSync(parent).mode & 0o002) !== 0;
    return readdirSync(parent)
      .filter((name) => pattern.test(name))
      .sort((a, b) => version(b).localeCompare(version(a), 'en', { numeric: true }))
      .map((name) => join(parent, name))
      .filter((archive) => !isShared || statSync(archive).uid === process.getuid?.());
  } catch {
    return [];
  }
}

/** Yields the executable files with one of these names. */
function* programsOf(product: string, names: readonly string[], places: Places): Generator<string> {
  for (const directory of directoriesOf(product, places)) {
    // `findProgram` falls back to the sbin directories, which must not precede later directories.
    yield* names
      .map((name) => join(directory, name))
      .filter((file) => findProgram(basename(file), directory) === file);
  }
}

function find(product: string, names: readonly string[], places: Places): string | null {
  const [first = null] = programsOf(product, names, places);
  return first;
}

export const findPrometheus = (places: Places): string | null => find('prometheus', ['prometheus'], places);

export const findExporter = (places: Places): string | null =>
  find('node_exporter', ['prometheus-node-exporter', 'node_exporter'], places);

export const hasHomebrew = (places: Places): boolean => find('brew', ['brew'], places) !== null;

export function findGrafana(places: Places): GrafanaInstallation | null {
  for (const found of programsOf('grafana', GRAFANA_PROGRAMS, places)) {
    const above = dirname(dirname(realpathSync(found)));
    const home = [above, join(above, 'share', 'grafana')].find((path) =>
      existsSync(join(path, 'conf', 'defaults.ini')),
    );
    if (home === undefined) continue;
    // The packages' wrapper loads /etc/grafana/grafana.ini, which only root and Grafana's user can read.
    const program = GRAFANA_PROGRAMS.map((name) => join(home, 'bin', name)).find(existsSync) ?? found;
    // The packages move the bundled plugins out of the home.
    const moved = join(places.root, 'var', 'lib', 'grafana', 'plugins-bundled');
    const isPackage = home.endsWith(join('usr', 'share', 'grafana'));
    return {
      command: basename(program) === 'grafana' ? [program, 'server'] : [program],
      home,
      bundledPlugins: isPackage && existsSync(moved) ? moved : null,
    };
  }
  return null;
}
