/**
 * Keeps a node without --folder from starting a service whose files the cluster has saved. It would serve its own old
 * files, and nothing would save its changes.
 *
 * Invariant: only the read under the lock allows a start. A standby's reads merely keep it out of the queue, and a
 * holder that already runs is never checked.
 */

import { outlastOutage } from '../../core/client/request/retry.ts';
import { hasSave } from '../records/folders.ts';
import { remedyForMissingFolder } from '../records/missing-folder.ts';
import { serviceOfLock } from '../records/names.ts';
import { tolerate } from './errors.ts';
import { unlessSlow } from './pause.ts';
import type { Participant, Site } from './resource.ts';
import type { Impediment } from './start-decision.ts';
import { readLock } from './ticks.ts';

/** An outage holds a campaign up for this long. A later response counts at the next check. */
const READ_WAIT_MS = 500;

export class MissingFolder implements Participant {
  readonly #site: Site;
  #isSaved = false;
  #isReading = false;
  /** The holders' fencing tokens at the last two checks, the latest last. */
  #tokens: (number | null)[] = [];

  constructor(site: Site) {
    this.#site = site;
  }

  async check(): Promise<Impediment | null> {
    if (!this.#isReading) await unlessSlow(this.#site.client.clock, this.#refresh(), READ_WAIT_MS);
    if (!this.#isSaved) return null;
    const remedy = remedyForMissingFolder(serviceOfLock(this.#site.name).name);
    return {
      kind: 'no-folder',
      detail: `it runs without --folder, although the service has a save; ${remedy}`,
    };
  }

  /** Resolves to whether the service has a save. */
  async readAsHolder(signal: AbortSignal): Promise<boolean> {
    const { client, name } = this.#site;
    this.#isSaved = await outlastOutage(client.clock, () => hasSave(client, name), { signal });
    return this.#isSaved;
  }

  /** Polling a key would keep the cluster from becoming idle. A first save comes early in its holder's term. */
  async #refresh(): Promise<void> {
    const { client, name } = this.#site;
    this.#isReading = true;
    try {
      const token = (await readLock(client, name))?.grants[0]?.token ?? null;
      const isNewTerm = this.#tokens.length < 2 || this.#tokens[0] !== token;
      if (this.#isSaved || isNewTerm) this.#isSaved = await hasSave(client, name);
      this.#tokens = [...this.#tokens.slice(-1), token];
    } catch (error) {
      tolerate(this.#site)(error);
    } finally {
      this.#isReading = false;
    }
  }
}
