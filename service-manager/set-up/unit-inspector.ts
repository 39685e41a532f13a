/** Finds an adopted unit's package and its settings in /etc. It starts programs only after dpkg has changed something. */

import type { Installation, Texts } from '../records/set-ups.ts';
import { DPKG_STATUS, findOwner, queryDpkg } from '../systemd/package.ts';
import { programOf, readUnitState, UnitError } from '../systemd/unit-state.ts';
import { type Digest, FileDigests, stampOf, statOrNull } from './file-digests.ts';
import type { MainPackage } from './main-package.ts';
import type { Inspector } from './set-up-report.ts';

/** A large folder is inspected less often, so that it costs no more than a small one. */
const INTERVAL_MS_MIN = 10_000;
const INTERVAL_MS_PER_ENTRY = 250;

/** The folders in /etc to which many packages add a file. Their owners in dpkg would differ from node to node. */
const SHARED_FOLDER =
  /^(.+\.d|cron\..+|alternatives|apache2|apm|apparmor|apt|avahi|dbus-1|default|dhcp|init|kernel|lighttpd|logcheck|monit|munin|network|NetworkManager|nginx|polkit-1|ppp|resolvconf|runit|security|skel|ssl|sv|systemd|udev|ufw|X11|xdg)$/;

/** `listed` has the package's paths. An installation script may create more, which have the package's or unit's name. */
export function ownPaths(unit: string, packageName: string | null, listed: readonly string[]): string[] {
  const names = [unit.replace(/(@.*)?\.service$/, ''), ...(packageName === null ? [] : [packageName])];
  const words = names.flatMap((name) => [name, ...name.split('-')]);
  const inEtc = listed.filter((path) => path.startsWith('/etc/'));
  const ofPackage = inEtc.flatMap((path) => {
    const top = path.split('/')[2] as string;
    if (!SHARED_FOLDER.test(top) || words.includes(top.replace(/\.d$/, ''))) return `/etc/${top}`;
    // Its other files there configure other programs, such as logrotate.
    return /^\/etc\/(default|init\.d)\/./.test(path) ? path : [];
  });
  const byName = names.flatMap((name) => [`/etc/${name}`, `/etc/${name}.conf`, `/etc/default/${name}`]);
  const ofUnit = [unit, unit.replace(/@.*\./, '@.')].flatMap((file) => [file, `${file}.d`]);
  return [
    ...new Set([...ofPackage, ...byName, ...ofUnit.map((file) => `/etc/systemd/system/${file}`)]),
  ].sort();
}

interface Packages extends Pick<Installation, 'version' | 'packages'> {
  readonly roots: string[];
}

/** dpkg still lists the version of a package that is removed but not purged. */
async function readVersion(name: string): Promise<Texts> {
  const listed = await queryDpkg('--show', `--showformat=\${db:Status-Status} \${Version}\n`, name);
  return { [name]: /^(?!config-files|not-installed)\S+ (.+)$/m.exec(listed)?.[1] ?? '' };
}

/** The package of the unit's file, or else that of its program. `main` is the package of the main process. */
async function findPackages(unit: string, main: string | null): Promise<Packages> {
  const state = await readUnitState(unit);
  const fullName = await findOwner([state.SourcePath, state.FragmentPath, programOf(state)]);
  const name = fullName?.replace(/:.*/, '') ?? null;
  const packages = main === null || main === name ? undefined : await readVersion(main);
  if (fullName === null) return { version: '', packages, roots: ownPaths(state.Id, null, []) };
  const version = (await queryDpkg('--show', fullName)).trim().split('\t')[1];
  const listed = (await queryDpkg('--listfiles', fullName)).split('\n');
  return { version: `package ${name} ${version}`, packages, roots: ownPaths(state.Id, name, listed) };
}

export class UnitInspector implements Inspector {
  readonly #unit: string;
  readonly #folder: string | null;
  readonly #files: FileDigests;
  readonly #main: MainPackage | null;
  #package: (Packages & { readonly stamp: string }) | null = null;

  constructor(unit: string, folder: string | null, digest: Digest, main: MainPackage | null) {
    this.#main = main;
    this.#unit = unit;
    this.#folder = folder;
    this.#files = new FileDigests(digest);
  }

  get intervalMs(): number {
    return Math.max(INTERVAL_MS_MIN, this.#files.entries * INTERVAL_MS_PER_ENTRY);
  }

  async inspect(): Promise<Installation | null> {
    // A unit of the owner's own may be written or changed at any time, and then run another package's program.
    const sources = [DPKG_STATUS, `/etc/systemd/system/${this.#unit.replace(/\.service$/, '')}.service`];
    const ofSources = (await Promise.all(sources.map(statOrNull))).map(stampOf).join();
    const main = (await this.#main?.read(ofSources)) ?? null;
    const stamp = `${ofSources} ${main}`;
    try {
      if (this.#package?.stamp !== stamp)
        this.#package = { stamp, ...(await findPackages(this.#unit, main)) };
    } catch (error) {
      if (error instanceof UnitError) return null;
      throw error;
    }
    const { version, packages, roots } = this.#package;
    return { version, packages, ...(await this.#files.read(roots, this.#folder)) };
  }
}
