/**
 * Records in the cluster that this node has a member of a group, and whether that is ready, and reads the records of
 * all members (records/groups.ts). A root records itself once it has found a dependent.
 *
 * Invariant: a record never changes under its grant. A lock listing, which lets the cluster stay idle, therefore shows
 * whether the keys must be read again.
 */

import type { Client, LockHandle, LockInfo } from '../../core/index.ts';
import {
  dependentsOf,
  GROUPS_LOCK,
  MEMBERS_PREFIX,
  type MemberRecord,
  parseMembers,
} from '../records/groups.ts';
import { type Condition, parseFailures, recordKey } from '../records/life-cycles.ts';
import { tolerate } from './errors.ts';
import type { State } from './machine.ts';
import type { Participant, Site } from './resource.ts';
import type { Runs } from './runs.ts';
import { type Impediment, isReadyForGroup } from './start-decision.ts';
import { pollOnTicks, readLock } from './ticks.ts';
import { IDLE_POLL_MS, MEMBER_TTL_MS } from './timeouts.ts';

/** The session identifies the member in the queue of its own lock. */
export type Member = MemberRecord & { readonly session: number };

type Grants = LockInfo['grants'];

const unexpired = (lock: LockInfo | null): Grants =>
  lock?.grants.filter(({ remainingMs }) => remainingMs > 0) ?? [];

/** It is incomplete if a member has its grant, but has yet to write its key. */
async function readRecords(
  client: Client,
  grants: Grants,
): Promise<{ members: Member[]; isComplete: boolean }> {
  const { entries } = grants.length === 0 ? { entries: [] } : await client.kv.snapshot(MEMBERS_PREFIX);
  const sessions = new Map(grants.map(({ token, session }) => [MEMBERS_PREFIX + token, session]));
  const current = entries.filter(({ key }) => sessions.has(key));
  const members = parseMembers(current).map(({ token, ...record }) => ({
    ...record,
    session: sessions.get(MEMBERS_PREFIX + token) as number,
  }));
  return { members, isComplete: current.length === grants.length };
}

export const readMembers = async (client: Client): Promise<Member[]> =>
  (await readRecords(client, unexpired(await client.locks.find(GROUPS_LOCK)))).members;

export interface MembershipOptions {
  readonly alias: string | undefined;
  /** Undefined for a root. */
  readonly primaryName: string | undefined;
  readonly folder: { readonly hasFailingSaves: boolean; readonly hasDiskFault: boolean } | null;
  readonly runs: Runs;
}

export class Membership implements Participant {
  /** Those of all groups, as they were last read. It has none of a root that has yet to record itself. */
  members: readonly Member[] = [];
  readonly #site: Site;
  readonly #options: MembershipOptions;
  readonly #left = new AbortController();
  #isWatching = false;
  #readTokens = '';
  #published: { readonly lock: LockHandle; readonly value: string } | null = null;
  #publishing: Promise<unknown> = Promise.resolve();
  #state: State['name'] = 'joining';
  #condition: Condition | null = null;
  /** Whether no impediment stood against this node at its last check. Null before the first. */
  #isFit: boolean | null = null;
  /** Whether the service has recently failed at its start here. Null if that must be read. */
  #hasFailed: boolean | null = null;
  #hasFailedStart = false;

  constructor(site: Site, options: MembershipOptions) {
    this.#site = site;
    this.#options = options;
  }

  /** With this service, which may have no record. */
  get services(): readonly MemberRecord[] {
    const { name, node } = this.#site;
    return [...this.members, { name, node, alias: this.#options.alias, isReady: true }];
  }

  async standBy(): Promise<void> {
    this.#hasFailed = null;
    if (!this.#isWatching)
      void pollOnTicks(this.#site, IDLE_POLL_MS, this.#left.signal, () =>
        this.refresh().then(() => this.#publishInTurn()),
      );
    this.#isWatching = true;
  }

  /** Receives the result of each check of a campaign. */
  assess(impediments: readonly Impediment[]): void {
    const wasFit = this.#isFit;
    this.#isFit = isReadyForGroup(impediments);
    if (this.#isFit !== wasFit) void this.#publishInTurn();
  }

  onCondition(condition: Condition | null): void {
    this.#condition = condition;
  }

  onChange({ name }: State): void {
    this.#state = name;
  }

  async leave(): Promise<void> {
    this.#left.abort();
  }

  async refresh(): Promise<void> {
    const { client } = this.#site;
    const grants = unexpired(await readLock(client, GROUPS_LOCK));
    const tokens = grants.map(({ token }) => token).join();
    if (tokens === this.#readTokens) return;
    const { members, isComplete } = await readRecords(client, grants);
    this.members = members;
    this.#readTokens = isComplete ? tokens : 'incomplete';
  }

  #publishInTurn(): Promise<void> {
    const published = this.#publishing.then(() => this.#publish()).catch(tolerate(this.#site));
    this.#publishing = published;
    return published;
  }

  async #publish(): Promise<void> {
    const { client } = this.#site;
    const { signal } = this.#left;
    const record = await this.#describe();
    const value = record && JSON.stringify(record);
    const former = this.#published;
    if (signal.aborted || (former?.lock.held && former.value === value)) return;
    const release = (lock: LockHandle | undefined): void => {
      if (lock?.held) lock.release({ durable: true }).catch(tolerate(this.#site));
    };
    if (value === null) this.#published = null;
    else {
      const lock = await client.lock(GROUPS_LOCK, { shared: true, ttlMs: MEMBER_TTL_MS, signal });
      await client.kv
        .put(MEMBERS_PREFIX + lock.token, value, { lock, bound: true })
        .catch((error: unknown) => {
          release(lock);
          throw error;
        });
      this.#published = { lock, value };
    }
    release(former?.lock);
  }

  async #describe(): Promise<MemberRecord | null> {
    const { name, node } = this.#site;
    const { alias, primaryName, folder } = this.#options;
    // The queue of its own lock shows whether a root is ready.
    if (primaryName === undefined)
      return dependentsOf(this.services, name).length > 0 ? { name, alias, node, isReady: true } : null;
    if (this.#isFit === null) return null;
    // A failed disk does not recover by waiting, so the group leaves it.
    const isUnsaved = folder?.hasFailingSaves === true && !folder.hasDiskFault;
    const isPinned = this.#state === 'stopped' || isUnsaved || undefined;
    const isReady = await this.#isReady();
    const hasFailedStart = (this.#condition === null && this.#hasFailedStart) || undefined;
    return { name, alias, node, with: primaryName, isReady, hasFailedStart, isPinned };
  }

  /** A start that is in progress gets its chance, however long it takes. */
  async #isReady(): Promise<boolean> {
    const { client, name, node } = this.#site;
    if (this.#options.folder?.hasDiskFault) return false;
    if (this.#condition !== null) return this.#condition !== 'unproven';
    if (this.#state === 'stopped') return true;
    if (this.#hasFailed !== false) {
      this.#hasFailedStart = await this.#options.runs.hasFailedStart();
      const failures = parseFailures(await client.kv.get(recordKey(name, 'failures')));
      this.#hasFailed =
        failures.some((each) => each.node === node) || (await this.#options.runs.hasFailedProbe());
    }
    return this.#isFit === true && !this.#hasFailed;
  }
}
