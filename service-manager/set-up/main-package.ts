/** Shares the name of the package of a service's main process, which only the holder can see, with the standbys. */

import { tolerate } from '../life-cycle/errors.ts';
import type { Site } from '../life-cycle/resource.ts';
import { mainPackageKey } from '../records/set-ups.ts';
import { findOwner, PACKAGE_NAME, readProgram } from '../systemd/package.ts';

export class MainPackage {
  readonly #site: Site;
  readonly #job: { readonly mainPid: number | null };
  #own = { source: '', name: '' };
  #name = '';

  constructor(site: Site, job: { readonly mainPid: number | null }) {
    this.#site = site;
    this.#job = job;
  }

  /** Resolves to null if the main process has no package, or has never run. `stamp` changes with dpkg's database. */
  async read(stamp: string): Promise<string | null> {
    await this.#update(stamp).catch(tolerate(this.#site));
    return PACKAGE_NAME.test(this.#name) ? this.#name : null;
  }

  async #update(stamp: string): Promise<void> {
    const { client, name } = this.#site;
    const key = mainPackageKey(name);
    // A stale read lets the cluster stay idle.
    this.#name = (await client.kv.get(key, { stale: true }))?.value ?? '';
    const program = readProgram(this.#job.mainPid);
    if (program === null) return;
    const source = `${stamp} ${program}`;
    // The nodes may have different architectures.
    if (source !== this.#own.source)
      this.#own = { source, name: (await findOwner([program]).catch(() => null))?.replace(/:.*/, '') ?? '' };
    if (this.#own.name === this.#name) return;
    this.#name = this.#own.name;
    await client.kv.put(key, this.#name);
  }
}
