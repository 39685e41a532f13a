/** The part of `bramble move` that concerns the dependents of the service that it moves, which is their root. */

import { escapeControls } from '../../core/base/printable.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import type { Client } from '../../core/index.ts';
import { ignoreRequestError } from '../life-cycle/errors.ts';
import type { Member } from '../life-cycle/membership.ts';
import { moveLock } from '../life-cycle/move-request.ts';
import { findBetterNode } from '../life-cycle/start-decision.ts';
import { readStop } from '../life-cycle/stops.ts';
import { dependentsOf, missingOn } from '../records/groups.ts';
import { parseFailures, recordKey } from '../records/life-cycles.ts';
import { serviceOfLock } from '../records/names.ts';
import { HolderView } from './holder-view.ts';
import { findFailedStart } from './next-start.ts';
import { prepareStandby, type StandbyOptions } from './prepare-standby.ts';

const TTL_MS = 10_000;

interface Party {
  readonly session: number;
}

/** Without dependents, no method has an effect. */
export class MovingGroup {
  /** Their locks, in the order of their starts. */
  readonly dependents: readonly string[];
  readonly #client: Client;
  readonly #members: readonly Member[];
  readonly #root: string;

  constructor(client: Client, members: readonly Member[], root: string) {
    this.#client = client;
    this.#members = members;
    this.#root = root;
    this.dependents = dependentsOf(members, root);
  }

  nameOf(lock: string): string {
    const alias = this.#members.find(({ name }) => name === lock)?.alias;
    return escapeControls(alias ?? serviceOfLock(lock).name);
  }

  /** A clause about the first dependent that the owner has stopped. */
  async findStopped(): Promise<string | null> {
    for (const lock of this.dependents) {
      const stop = await readStop(this.#client, lock);
      if (stop !== null)
        return `its dependent ${this.nameOf(lock)} is stopped on ${stop.node}. First run: bramble failover start ${serviceOfLock(lock).name}`;
    }
    return null;
  }

  /** A clause about the first dependent whose saves fail. A failed disk does not recover by waiting. */
  async findUnsaved(): Promise<string | null> {
    for (const lock of this.dependents) {
      const { problem, record } = await new HolderView(this.#client, lock).until(() => true);
      if (problem !== null && record?.diskFault === undefined)
        return `the changes of its dependent ${this.nameOf(lock)} are not saved: ${problem}`;
    }
    return null;
  }

  /** The owner's move tests a repair. Resolves to whether a dependent had failed starts on such a node. */
  async forgetFailures(isTarget: (node: string) => boolean): Promise<boolean> {
    const { kv } = this.#client;
    const forget = async (lock: string): Promise<boolean> => {
      const key = recordKey(lock, 'failures');
      const hasFailed = parseFailures(await kv.get(key)).some(({ node }) => isTarget(node));
      if (hasFailed) await kv.delete(key).catch(ignoreRequestError);
      return hasFailed;
    };
    return (await Promise.all(this.dependents.map(forget))).includes(true);
  }

  /** The dependents for whose sake the group would leave the node of `target` again, for that of one of `others`. */
  findLeftBehind(target: Party, others: readonly Party[]): string[] {
    const missing = this.#missingAt(target);
    const better = findBetterNode(
      missing,
      others.map((other) => ({ missing: this.#missingAt(other) })),
    );
    return missing
      .filter((lock) => better?.missing.includes(lock) === false)
      .map((lock) => this.nameOf(lock));
  }

  /** Has the node of `target` download the dependents' folders. Resolves to whether that has taken any time. */
  async prepare(
    target: Party,
    options: Pick<StandbyOptions, 'standby' | 'report' | 'progress'>,
  ): Promise<boolean> {
    const client = this.#client;
    const node = this.#nodeOf(target);
    let hasWaited = false;
    for (const { name, session } of this.#members.filter((each) => each.node === node && each.isReady)) {
      if (!this.dependents.includes(name)) continue;
      const lock = await client.lock(moveLock(name), { try: true, ttlMs: TTL_MS }).catch((error: unknown) => {
        if (!isRefusal(error, 'lock-is-held')) throw error;
      });
      if (!lock) continue;
      const view = await new HolderView(client, name).until(() => true);
      const standby = { ...options, name, session, isForLater: true, isDependent: true };
      if ((await prepareStandby(client, lock, view, standby)) !== 'skipped') hasWaited = true;
      await lock.release({ durable: true }).catch(ignoreRequestError);
    }
    return hasWaited;
  }

  /**
   * Waits for the dependents that can follow to the node of `target`. Resolves to a clause about one that fails, or
   * about the member that the owner has `named` if it cannot follow.
   */
  async findFailedStart(target: Party, named: string): Promise<string | null> {
    const missing = this.#missingAt(target);
    for (const lock of this.dependents.filter((each) => !missing.includes(each))) {
      const failure = await findFailedStart(this.#client, lock, () => {}, true);
      if (failure !== null) return `its dependent ${this.nameOf(lock)} has not started, because ${failure}`;
    }
    return missing.includes(named) ? `its dependent ${this.nameOf(named)} is not ready there` : null;
  }

  #nodeOf({ session }: Party): string | undefined {
    return this.#members.find((each) => each.name === this.#root && each.session === session)?.node;
  }

  #missingAt(party: Party): string[] {
    return missingOn(this.#members, this.#root, this.#nodeOf(party));
  }
}
