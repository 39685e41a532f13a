/** Membership changes and leadership transfer. Every call is idempotent. */

import { canonicalAddress } from '../../base/addresses.ts';
import { CODES } from '../../base/codes.ts';
import { RefusedError, UsageError } from '../../base/errors.ts';
import {
  FAILOVER_BOUND_MS,
  MEMBER_RETRY_MS,
  NO_LEADER_PAUSE_MS,
  NODE_ID_PATTERN,
} from '../../base/limits.ts';
import { sleep } from '../../base/ports.ts';
import type { ClusterChange } from '../../state-machine/commands.ts';
import { isNumeric } from '../../transport/address.ts';
import type { Address } from '../../transport/interface.ts';
import { checkNoOptions } from '../options/validate-names.ts';
import type { Channel } from '../request/channel.ts';
import { type CallOutcome, preservingIndefinite } from '../request/indefinite-errors.ts';
import { failure, isRefusal, type RequestContext, refusal } from '../request/outcome.ts';
import { isOutage, retry } from '../request/retry.ts';
import type { Sessions } from '../session/sessions.ts';
import { findLeader } from './status.ts';

/** Sends the request only to `pinned`, with its own timeout. */
interface Target {
  readonly pinned?: Address;
  readonly timeoutMs?: number;
}

function checkNode(node: string, action: string): void {
  if (typeof node === 'string' && NODE_ID_PATTERN.test(node)) return;
  throw new UsageError(`${action}: a server's name is 1 to 32 characters of a-z, 0-9 and -`, 'bad-name');
}

/** Cluster administration, available as `client.members`. Every call is safe to retry. */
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
   * Adds a server that was started with --join. It catches up as a learner and is then promoted to a voter
   * automatically. Resolves when the change is committed. If `address` is '', the cluster uses the address that the
   * server reports.
   *
   * @throws RefusedError code 5 with reason server-not-heard if no server of this name requests to join within the
   * client's timeout
   */
  async add(node: string, address = ''): Promise<void> {
    const action = `Cannot add ${node}`;
    checkNoOptions(arguments[2], action);
    checkNode(node, action);
    if (address !== '' && !isNumeric(address)) {
      throw new UsageError(`${action}: its address is ${address}, not an IP address and a port`);
    }
    return this.#change({ type: 'member-add', node, address: canonicalAddress(address) }, { action });
  }

  /**
   * Removes a server from the cluster.
   *
   * @throws RefusedError code 4 with reason last-voter, or code 5 with reason too-few-left if the cluster would lose
   * its quorum
   */
  async remove(node: string): Promise<void> {
    const action = `Cannot remove ${node}`;
    checkNoOptions(arguments[1], action);
    checkNode(node, action);
    return this.#change({ type: 'member-remove', node }, { action });
  }

  /**
   * Transfers leadership to the voter `node`, or to one that the leader chooses if `node` is ''. Resolves when the old
   * leader has stepped down.
   *
   * @throws RefusedError code 1 (no such voter) or 5 (no other server took over)
   */
  async transferLeader(node = ''): Promise<void> {
    const action = `Cannot transfer leadership${node === '' ? '' : ` to ${node}`}`;
    checkNoOptions(arguments[1], action);
    if (node !== '') checkNode(node, action);
    else if (!(await this.#isSequenced({ action })))
      return preservingIndefinite((callOutcome) => this.#transferFromLeader({ action }, callOutcome));
    return this.#change({ type: 'transfer-leader', node }, { action });
  }

  /**
   * Transfers leadership to any voter, without a session, so that the servers do not deduplicate the request.
   *
   * All retries go to the leader found first. If the client retried n1's request at the new leader n2, n2 would
   * transfer leadership again, perhaps back to n1. If n1 is unresponsive and another server is now the leader, the
   * transfer is done.
   */
  async #transferFromLeader(errorContext: RequestContext, callOutcome: CallOutcome): Promise<void> {
    const { clock } = this.#channel;
    const deadline = clock.now() + this.#timeoutMs;
    let firstLeader: string | null = null;
    for (;;) {
      const leader = await findLeader(this.#channel, errorContext, Math.max(1, deadline - clock.now()));
      if (leader !== null && leader.node !== (firstLeader ?? leader.node)) return;
      firstLeader = leader?.node ?? firstLeader;
      try {
        if (leader === null) throw refusal(errorContext, CODES.unavailable, 'no-leader');
        const timeoutMs = Math.min(this.#timeoutMs, 2 * FAILOVER_BOUND_MS);
        return await this.#retry({ type: 'transfer-leader', node: '' }, errorContext, callOutcome, {
          pinned: leader.address,
          timeoutMs,
        });
      } catch (error) {
        const reason = error instanceof RefusedError ? error.reason : null;
        if (reason === 'not-leader') return;
        // The leader may have just been elected and not be serving yet.
        const isInTransition = reason === 'no-leader' || reason === 'shutting-down';
        if (!(isOutage(error) || isInTransition) || clock.now() >= deadline) throw error;
      }
      await this.#sleep(NO_LEADER_PAUSE_MS);
    }
  }

  /**
   * Raises the cluster version to the highest that every member supports. After that, a server that does not support it
   * cannot join.
   *
   * @throws RefusedError code 5 with reason version-not-supported if a member does not support a higher version
   */
  async raiseVersion(): Promise<void> {
    const action = 'Cannot raise the cluster version';
    checkNoOptions(arguments[0], action);
    return this.#change({ type: 'raise-version' }, { action });
  }

  #change(body: ClusterChange, errorContext: RequestContext): Promise<void> {
    return preservingIndefinite((callOutcome) => this.#retry(body, errorContext, callOutcome));
  }

  /**
   * Requests a change. While the joining server has not been seen or another change is in progress, retries until the
   * timeout.
   */
  async #retry(
    body: ClusterChange,
    errorContext: RequestContext,
    callOutcome: CallOutcome,
    target: Target = {},
  ): Promise<void> {
    const { clock } = this.#channel;
    const deadline = clock.now() + this.#timeoutMs;
    const request = () => this.#request(body, errorContext, callOutcome, target);
    return retry(request, (error) => {
      const isRetriable = isRefusal(error, 'server-not-heard', 'change-under-way');
      if (!isRetriable || clock.now() >= deadline) throw error;
      return this.#sleep(MEMBER_RETRY_MS);
    });
  }

  /** Sleeps for `ms` milliseconds with ±50% jitter. */
  #sleep(ms: number): Promise<void> {
    const { clock, entropy } = this.#channel;
    return sleep(clock, ms * (0.5 + entropy.fraction()));
  }

  /** True if changes have sequence numbers, so that the servers ignore late or duplicate requests. */
  async #isSequenced(errorContext: RequestContext): Promise<boolean> {
    try {
      await this.#sessions.open(errorContext);
      return true;
    } catch (error) {
      // No session is available. Send the change without a sequence number: it may be needed to repair the cluster.
      if (error instanceof RefusedError) return false;
      throw error;
    }
  }

  async #request(
    change: ClusterChange,
    errorContext: RequestContext,
    callOutcome: CallOutcome,
    target: Target,
  ): Promise<void> {
    if (target.pinned !== undefined || !(await this.#isSequenced(errorContext)))
      return this.#requestUnsequenced(change, errorContext, callOutcome, target);
    const { code, reason } = await this.#sessions.perform(errorContext, { type: 'administer', change });
    // A previous leader started this change, and the current one does not know its outcome.
    callOutcome.isIndefinite ||= code === CODES.inProgress;
    // The old leader had started the transfer, so it has stepped down.
    const isDone = code === CODES.inProgress && change.type === 'transfer-leader' && change.node === '';
    if (code !== CODES.done && !isDone) throw refusal(errorContext, code, reason);
  }

  async #requestUnsequenced(
    body: ClusterChange,
    errorContext: RequestContext,
    callOutcome: CallOutcome,
    target: Target,
  ): Promise<void> {
    const { timeoutMs = this.#timeoutMs } = target;
    const outcome = await this.#channel.start({ body, ...target, timeoutMs }).outcome;
    if (outcome.type === 'response') return;
    callOutcome.isIndefinite ||= outcome.isIndefinite;
    // Throw a RefusedError even if the outcome is indefinite, because the caller retries based on its reason.
    if (outcome.type === 'refused') throw refusal(errorContext, outcome.code, outcome.reason);
    throw failure(errorContext, outcome, timeoutMs);
  }
}
