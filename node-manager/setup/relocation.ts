/**
 * Records the new address of this node's server in its cluster.
 *
 * Servers without a leader accept a member at any address once they are in contact, so they only need to be told where
 * the others are. They then elect a leader as usual, which commits each address as a membership change.
 *
 * Invariants:
 * - A node records only its own address, and only while it is a member. The voters therefore never change.
 * - It records nothing while there is evidence that it runs on a copy of the member's disk.
 */

import { BrambleError } from '../../core/base/errors.ts';
import { connect } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { majority } from '../../core/raft/quorum.ts';
import type { ServerStatus } from '../../core/wire/client-messages.ts';
import type { Identity } from '../../host/installation/schema.ts';
import { type Found, findServers, SEARCH_TIMEOUT_MS } from './search.ts';

export const QUERY_TIMEOUT_MS = 2_000;
/** A leader counts a stopped member as reachable for a second. Contact for this long comes from a running one. */
const CONTACT_PROOF_MS = 4_000;
const SEARCH_PAUSE_MS_MIN = 2_000;
const SEARCH_PAUSE_MS_MAX = 60_000;

export type Progress =
  | { readonly type: 'recorded' }
  /** `missing` names the voters that two searches did not find, if the others are no majority. */
  | { readonly type: 'waiting'; readonly missing: readonly string[] }
  | { readonly type: 'clone'; readonly evidence: string }
  | { readonly type: 'removed' };

export interface RelocationOptions {
  readonly identity: Identity;
  readonly key: string;
  /** The addresses that the server already contacts. */
  readonly contacts: readonly string[];
  /** Where else the other servers may be. After a reboot, that is unknown until DHCP has given this node its subnet. */
  candidates(): readonly string[];
  /** Restarts the server, so that it also contacts these addresses. */
  introduce(addresses: readonly string[]): Promise<void>;
}

const WAITING: Progress = { type: 'waiting', missing: [] };

export class Relocation {
  readonly #options: RelocationOptions;
  readonly #contacts: Set<string>;
  /** Every address at which a server has responded. */
  readonly #seen = new Set<string>();
  #searches = 0;
  #candidateCount = 0;
  #searchAt = Number.NEGATIVE_INFINITY;
  #searchPauseMs = SEARCH_PAUSE_MS_MIN;
  /** Since when the leader has been in contact with this member, but not with this server. */
  #foreignContactSince: number | null = null;

  constructor(options: RelocationOptions) {
    this.#options = options;
    this.#contacts = new Set(options.contacts);
  }

  /** Takes the next possible step. The caller repeats it while the result is `waiting`. */
  async advance(): Promise<Progress> {
    const { identity, key, introduce } = this.#options;
    const responding = await this.#findOthers();
    // Queried last, so that its log is at least as long as the leader has reported.
    const [own] = await findServers([identity.listen], key, QUERY_TIMEOUT_MS);
    if (own?.status.node !== identity.node) return WAITING;
    // A cluster that was restored from a backup may have the same key. A server with an empty disk has no id yet.
    const others = responding.filter(({ status }) => [status.clusterId, ''].includes(own.status.clusterId));
    const original = others.find(({ status }) => status.node === identity.node);
    if (original !== undefined)
      return { type: 'clone', evidence: `${identity.node} responds at ${original.address}` };

    const [leader] = [own, ...others]
      .filter(({ status }) => status.leader === status.node)
      .sort((a, b) => b.status.term - a.status.term);
    if (leader !== undefined) return this.#record(own.status, leader);
    this.#foreignContactSince = null;
    if (own.status.leader !== null) {
      // The leader has found this server first. Search again at once.
      this.#searchAt = Number.NEGATIVE_INFINITY;
      return WAITING;
    }
    const strangers = others.map(({ address }) => address).filter((address) => !this.#contacts.has(address));
    if (strangers.length > 0) await introduce(strangers);
    for (const address of strangers) this.#contacts.add(address);
    // A busy node may miss one search.
    if (this.#searches < 2) return WAITING;
    const voters = own.status.members.filter(({ voter }) => voter).map(({ id }) => id);
    const missing = voters.filter((id) => ![own, ...others].some(({ status }) => status.node === id));
    return voters.length - missing.length >= majority(Math.max(voters.length, 1))
      ? WAITING
      : { type: 'waiting', missing };
  }

  async #findOthers(): Promise<Found[]> {
    const { identity, key } = this.#options;
    const candidates = this.#options.candidates();
    if (candidates.length > this.#candidateCount) {
      this.#searchAt = Number.NEGATIVE_INFINITY;
      this.#searchPauseMs = SEARCH_PAUSE_MS_MIN;
    }
    this.#candidateCount = candidates.length;
    const find = (addresses: readonly string[], timeoutMs: number) =>
      findServers(
        addresses.filter((address) => address !== identity.listen),
        key,
        timeoutMs,
      );
    if (nodeClock.now() >= this.#searchAt) {
      for (const { address, status } of await find(candidates, SEARCH_TIMEOUT_MS))
        for (const each of [address, ...status.members.map((member) => member.address)]) this.#seen.add(each);
      this.#searches++;
      this.#searchAt = nodeClock.now() + this.#searchPauseMs;
      this.#searchPauseMs = Math.min(2 * this.#searchPauseMs, SEARCH_PAUSE_MS_MAX);
    }
    return find([...this.#contacts, ...this.#seen], QUERY_TIMEOUT_MS);
  }

  async #record(own: ServerStatus, leader: Found): Promise<Progress> {
    const { node, listen } = this.#options.identity;
    const member = leader.status.members.find(({ id }) => id === node);
    if (member === undefined) return { type: 'removed' };
    const isOutside = own.leader === null && member.address !== listen;
    if (isOutside && member.reachable) {
      this.#foreignContactSince ??= nodeClock.now();
      if (nodeClock.now() - this.#foreignContactSince < CONTACT_PROOF_MS) return WAITING;
      return { type: 'clone', evidence: `the leader is in contact with ${node} at ${member.address}` };
    }
    this.#foreignContactSince = null;
    // An empty disk has no members, and is safe: it rejoins as a learner.
    const lastIndex = own.metrics.find(({ name }) => name === 'last_index')?.value ?? 0;
    if (isOutside && own.members.length > 0 && member.durableIndex > lastIndex) {
      if (own.term > leader.status.term) return WAITING;
      const evidence = `${node} has stored ${member.durableIndex} log entries, but this disk has only ${lastIndex}`;
      return { type: 'clone', evidence };
    }
    const { key } = this.#options;
    const client = await connect({ servers: [leader.address], key, timeoutMs: QUERY_TIMEOUT_MS });
    try {
      await client.members.add(node, listen);
      return { type: 'recorded' };
    } catch (error) {
      if (error instanceof BrambleError) return WAITING;
      throw error;
    } finally {
      await client.close();
    }
  }
}
