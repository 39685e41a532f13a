/**
 * Changes the cluster's members and its leader. Every call may be repeated: a change that has already happened is not
 * made again.
 */

import { canonicalAddress } from '../../base/addresses.ts';
import { CODES } from '../../base/codes.ts';
import { RefusedError, UnknownOutcomeError, UnreachableError, UsageError } from '../../base/errors.ts';
import {
  FAILOVER_BOUND_MS,
  MEMBER_RETRY_MS,
  NO_LEADER_PAUSE_MS,
  NODE_ID_PATTERN,
} from '../../base/limits.ts';
import type { ClusterChange } from '../../state-machine/commands.ts';
import { isNumeric } from '../../transport/address.ts';
import type { Address } from '../../transport/interface.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import { type Doubt, keepingDoubt } from '../request/indefinite-errors.ts';
import { type About, failure, refusal } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';
import { findLeader } from './status.ts';

/** Asks only the server at `pinned`, and waits for its answer for `timeoutMs` milliseconds. */
interface Only {
  readonly pinned?: Address;
  readonly timeoutMs?: number;
}

function checkNode(node: string, action: string): void {
  if (typeof node === 'string' && NODE_ID_PATTERN.test(node)) return;
  throw new UsageError(`${action}: a server's name is 1 to 32 of a-z, 0-9 and -`, 'bad-name');
}

export class Members {
  readonly #channel: Channel;
  readonly #sessions: Sessions;
  readonly #timeoutMs: number;

  constructor(channel: Channel, sessions: Sessions, timeoutMs: number) {
    this.#channel = channel;
    this.#sessions = sessions;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Adds a server that was started with --join and asks to be let in. It first receives the log as a learner, and then
   * becomes a voter by itself. Resolves when the cluster has agreed to the change. If `address` is '', the cluster uses
   * the address that the server reports.
   *
   * @throws RefusedError code 5 with reason server-not-heard if no server of this name asks within the client's timeout
   */
  async add(node: string, address = ''): Promise<void> {
    const action = `Cannot add ${node}`;
    checkNode(node, action);
    if (address !== '' && !isNumeric(address)) {
      throw new UsageError(`${action}: its address is ${address}, not an IP address and a port`);
    }
    return this.#change({ type: 'member-add', node, address: canonicalAddress(address) }, { action });
  }

  /**
   * Removes a server from the cluster.
   *
   * @throws RefusedError code 4 with reason last-voter, or code 5 with reason too-few-left: the others could not go on
   *   without it
   */
  async remove(node: string): Promise<void> {
    const action = `Cannot remove ${node}`;
    checkNode(node, action);
    return this.#change({ type: 'member-remove', node }, { action });
  }

  /**
   * Hands the leadership to the voter `node`; if that is '', the leader chooses one. Resolves when the old leader no
   * longer leads.
   *
   * @throws RefusedError code 1 (no such voter) or 5 (no other server took over)
   */
  async transferLeader(node = ''): Promise<void> {
    const action = `Cannot hand the leadership over${node === '' ? '' : ` to ${node}`}`;
    if (node !== '') checkNode(node, action);
    else if (!(await this.#isNumbered({ action })))
      return keepingDoubt((doubt) => this.#relieve({ action }, doubt));
    return this.#change({ type: 'transfer-leader', node }, { action });
  }

  /**
   * Asks the leader to hand over to a server of its choice, where changes have no numbers.
   *
   * The client asks only the leader that it found first, however often. If it asked n1 and then repeated the request to
   * the new leader n2, n2 would take it for a new request and hand over once more, perhaps back to n1. If n1 is silent
   * and another server leads by now, the change has happened.
   */
  async #relieve(about: About, doubt: Doubt): Promise<void> {
    const { clock } = this.#channel;
    const until = clock.now() + this.#timeoutMs;
    let asked: string | null = null;
    for (;;) {
      const leader = await findLeader(this.#channel, about, Math.max(1, until - clock.now()));
      if (leader !== null && leader.node !== (asked ?? leader.node)) return;
      asked = leader?.node ?? asked;
      try {
        if (leader === null) throw refusal(about, CODES.unavailable, 'no-leader');
        const timeoutMs = Math.min(this.#timeoutMs, 2 * FAILOVER_BOUND_MS);
        return await this.#retry({ type: 'transfer-leader', node: '' }, about, doubt, {
          pinned: leader.address,
          timeoutMs,
        });
      } catch (error) {
        const reason = error instanceof RefusedError ? error.reason : null;
        if (reason === 'not-leader') return;
        const isSilent = error instanceof UnknownOutcomeError || error instanceof UnreachableError;
        // The leader may have been elected just now, and not serve yet.
        const isBetween = reason === 'no-leader' || reason === 'shutting-down';
        if (!(isSilent || isBetween) || clock.now() >= until) throw error;
      }
      await this.#pause(NO_LEADER_PAUSE_MS);
    }
  }

  /**
   * Raises the cluster version to the highest that every member supports. After that no server with an older program
   * can take part.
   *
   * @throws RefusedError code 5 with reason version-not-supported if a member does not support a higher version
   */
  raiseVersion(): Promise<void> {
    return this.#change({ type: 'raise-version' }, { action: 'Cannot raise the cluster version' });
  }

  #change(body: ClusterChange, about: About): Promise<void> {
    return keepingDoubt((doubt) => this.#retry(body, about, doubt));
  }

  /**
   * Makes a change. If the server to add is not heard yet, or another change is under way, the client tries again until
   * its timeout is over.
   */
  async #retry(body: ClusterChange, about: About, doubt: Doubt, only: Only = {}): Promise<void> {
    const { clock } = this.#channel;
    const until = clock.now() + this.#timeoutMs;
    for (;;) {
      try {
        return await this.#ask(body, about, doubt, only);
      } catch (error) {
        const waits =
          error instanceof RefusedError && ['server-not-heard', 'change-under-way'].includes(error.reason);
        if (!waits || clock.now() >= until) throw error;
      }
      await this.#pause(MEMBER_RETRY_MS);
    }
  }

  /** Waits for about `ms` milliseconds: between half and one and a half times as long. */
  #pause(ms: number): Promise<void> {
    const { clock, entropy } = this.#channel;
    return new Promise((resolve) => clock.after(ms * (0.5 + entropy.fraction()), resolve));
  }

  /** True if changes are numbered. A copy of the request that comes late, or is sent once more, then does nothing. */
  async #isNumbered(about: About): Promise<boolean> {
    try {
      return await this.#sessions.hasTable(about);
    } catch (error) {
      // There is no room for a session. The change is sent without a number, since it may be what makes room.
      if (error instanceof RefusedError) return false;
      throw error;
    }
  }

  async #ask(change: ClusterChange, about: About, doubt: Doubt, only: Only): Promise<void> {
    if (only.pinned !== undefined || !(await this.#isNumbered(about)))
      return this.#askOnce(change, about, doubt, only);
    const { code, reason } = await this.#sessions.perform(about, { type: 'administer', change });
    // Another leader began this change, and this one does not know its outcome.
    doubt.isRaised ||= code === CODES.inProgress;
    // The leader has begun to hand over, so it no longer leads.
    const isOver = code === CODES.inProgress && change.type === 'transfer-leader' && change.node === '';
    if (code !== CODES.done && !isOver) throw refusal(about, code, reason);
  }

  async #askOnce(body: ClusterChange, about: About, doubt: Doubt, only: Only): Promise<void> {
    const pace = adaptivePace(this.#channel.entropy);
    const { timeoutMs = this.#timeoutMs } = only;
    const outcome = await this.#channel.start({ body, pace, ...only, timeoutMs }).outcome;
    if (outcome.type === 'response') return;
    doubt.isRaised ||= outcome.inDoubt;
    // A refusal keeps its reason, which decides whether the caller retries.
    if (outcome.type === 'refused') throw refusal(about, outcome.code, outcome.reason);
    throw failure(about, outcome, timeoutMs);
  }
}
