/**
 * Records in the cluster how this node has set up a service, so that a difference shows before a failover. The key is
 * a lasting one, because an ephemeral key would cost each standby a lease, and a write at each start.
 *
 * Invariant: it writes only a value that differs from the stored one, and the service never waits for it.
 */

import { utf8 } from '../../core/base/bytes.ts';
import { BrambleError } from '../../core/base/errors.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { briefly, pause } from '../life-cycle/pause.ts';
import type { Participant, Site } from '../life-cycle/resource.ts';
import { nextTick } from '../life-cycle/ticks.ts';
import { type Installation, type SetUpRecord, setUpKey, setUpPrefix } from '../records/set-ups.ts';

const RETRY_MS = 30_000;
/** A restore of the cluster may bring back an earlier record. Each read keeps the cluster from idling for a moment. */
const REREAD_MS = 900_000;
/** Machines whose names keep changing must not fill the table of keys. */
const NODES_MAX = 16;

export interface Inspector {
  readonly intervalMs: number;
  /** Resolves to null if the installation cannot be read now. */
  inspect(): Promise<Installation | null>;
}

export interface LocalSetUp extends Pick<SetUpRecord, 'settings' | 'digests' | 'keyId'> {
  /** Null without a unit or a container. */
  readonly inspector: Inspector | null;
}

export interface SetUpOptions {
  /** Resolves to null if nothing can be recorded. */
  open(): Promise<LocalSetUp | null>;
  readonly unit: { readonly wasEnabled: boolean; readonly isDisabled: boolean } | null;
  /** A script's election may never run again, so it records itself only beside the records of others. */
  readonly isLasting: boolean;
}

/** Every `status` reads the records of all nodes, so a larger one omits the digests of single files. */
const DETAILED_BYTES_MAX = 2_048;

function encode(record: SetUpRecord): string {
  const whole = JSON.stringify(record);
  if (utf8(whole).length <= DETAILED_BYTES_MAX || !record.installation) return whole;
  return JSON.stringify({ ...record, installation: { ...record.installation, files: undefined } });
}

export class SetUpReport implements Participant {
  readonly #site: Site;
  readonly #options: SetUpOptions;
  readonly #left = new AbortController();
  #isStarted = false;
  #local: LocalSetUp | null = null;
  #installation: Installation | undefined;
  #recorded = { value: '', untilMs: 0 };

  constructor(site: Site, options: SetUpOptions) {
    this.#site = site;
    this.#options = options;
  }

  async standBy(): Promise<void> {
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.#run().catch((error: unknown) => this.#site.onDefect(error));
  }

  async leave(): Promise<void> {
    this.#left.abort();
    if (this.#local !== null && this.#options.unit?.isDisabled)
      await briefly(this.#site, this.#record(this.#local));
  }

  async #run(): Promise<void> {
    const { signal } = this.#left;
    const local = await this.#options.open();
    if (local === null || signal.aborted) return;
    this.#local = local;
    // The first inspection takes seconds on a Pi, and a failing service may end this process before that.
    if (local.inspector !== null) await this.#record(local);
    while (!signal.aborted) {
      this.#installation = (await local.inspector?.inspect()) ?? this.#installation;
      if (signal.aborted) return;
      const { clock } = this.#site.client;
      if (!(await this.#record(local))) await pause(clock, RETRY_MS, signal);
      else if (local.inspector === null) await pause(clock, REREAD_MS, signal);
      else await nextTick(clock, local.inspector.intervalMs, signal);
    }
  }

  #valueOf({ settings, digests, keyId }: LocalSetUp): string {
    const { wasEnabled, isDisabled } = this.#options.unit ?? {};
    const unit = isDisabled && this.#left.signal.aborted ? 'disabled' : wasEnabled ? 'enabled' : 'none';
    return encode({
      node: this.#site.node,
      unit,
      settings,
      digests,
      keyId,
      installation: this.#installation,
    });
  }

  /** Resolves to false if the cluster does not respond, or refuses the key. */
  async #record(local: LocalSetUp): Promise<boolean> {
    const { client, name, node } = this.#site;
    if (this.#valueOf(local) === this.#recorded.value && client.clock.now() < this.#recorded.untilMs)
      return true;
    this.#recorded = { value: '', untilMs: 0 };
    try {
      const key = setUpKey(name, node);
      const { entries } = await client.kv.snapshot(setUpPrefix(name));
      if (entries.length === 0 && !this.#options.isLasting) return true;
      const own = entries.find((entry) => entry.key === key);
      const stored = own && parseValue<SetUpRecord>(own, { keyId: 'string' });
      if (local.inspector !== null && stored?.keyId === local.keyId)
        this.#installation ??= stored.installation;
      const value = this.#valueOf(local);
      if (value !== own?.value) await client.kv.put(key, value);
      const others = entries.filter((entry) => entry !== own).sort((a, b) => b.revision - a.revision);
      for (const oldest of others.slice(NODES_MAX - 1)) await client.kv.delete(oldest.key);
      this.#recorded = { value, untilMs: client.clock.now() + REREAD_MS };
      return true;
    } catch (error) {
      if (error instanceof BrambleError) return false;
      throw error;
    }
  }
}
