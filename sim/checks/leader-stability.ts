/**
 * Checks leader stickiness and CheckQuorum (Raft dissertation, §4.2.3 and §6.2):
 * - No server votes for another candidate within one election timeout of hearing from the current leader, except during
 *   a leadership transfer that is still active.
 * - A leader steps down when it loses contact with a majority.
 *
 * Safety depends on neither rule, so a violation does not appear in the history. It only causes needless leader
 * changes.
 */

import { ELECTION_TIMEOUT_CEILING_MS, ELECTION_TIMEOUT_FLOOR_MS } from '../../core/base/limits.ts';
import { votersOf } from '../../core/raft/configuration.ts';
import { majority } from '../../core/raft/quorum.ts';
import type { Raft } from '../../core/raft/raft.ts';
import { type BadDiskOptions, watchBadDisk } from './bad-disk.ts';

/**
 * The interval between checks of a leader. It leaves a resumed leader time for its own quorum check, which runs on
 * every heartbeat (a third of the election timeout).
 */
const SAMPLE_INTERVAL_MS = 50;
const NO_QUORUM_MS_MAX = 3 * ELECTION_TIMEOUT_CEILING_MS;

export class LeaderStability {
  readonly #fail: (problem: string) => void;
  /** By term: the number of the leader's latest leadership transfer request. */
  readonly #transfers = new Map<number, number>();
  /** By term and heartbeat round: the highest transfer number that had ended when the heartbeat was sent. */
  readonly #endedTransfers = new Map<string, number>();

  constructor(fail: (problem: string) => void) {
    this.#fail = fail;
  }

  /** `disk` reports the current faults of the server's disk. */
  watch(node: string, raft: Raft, disk: Omit<BadDiskOptions, 'node' | 'fail'>): void {
    this.watchMessages(node, raft);
    this.#watchLeader(node, raft);
    watchBadDisk(raft, { node, ...disk, fail: this.#fail });
  }

  /** The checks that also hold for the previous release. */
  watchMessages(node: string, raft: Raft): void {
    const step = raft.step.bind(raft);
    const ready = raft.ready.bind(raft);
    const contact = { term: 0, at: Number.NEGATIVE_INFINITY, endedTransfer: 0 };
    /**
     * For each pre-vote request, in order: whether the server had a live leader when it arrived. Every request gets a
     * reply.
     */
    const hadLeader: boolean[] = [];
    raft.step = (message, now) => {
      const { body, from } = message;
      const { term } = raft;
      const hasRecentContact = contact.term === term && now - contact.at < ELECTION_TIMEOUT_FLOOR_MS;
      const hasLeader = hasRecentContact || raft.role === 'leader';
      if (body.type === 'pre-vote') hadLeader.push(hasLeader);
      step(message, now);
      if (
        body.type === 'vote' &&
        hasLeader &&
        raft.term > term &&
        body.transfer <= (hasRecentContact ? contact.endedTransfer : 0)
      )
        this.#fail(
          `${node} lets ${from.node} depose the leader of term ${term}, despite recent contact with it`,
        );
      if ((body.type !== 'append' && body.type !== 'heartbeat') || message.term !== raft.term) return;
      if (contact.term !== raft.term) contact.endedTransfer = 0;
      contact.term = raft.term;
      contact.at = now;
      if (body.type === 'heartbeat')
        contact.endedTransfer = Math.max(
          contact.endedTransfer,
          this.#endedTransfers.get(`${raft.term} ${body.round}`) ?? 0,
        );
    };
    raft.ready = (now) => {
      const result = ready(now);
      for (const { message } of result.messages) {
        const { body, term, to } = message;
        if (body.type === 'transfer') this.#transfers.set(term, body.number);
        else if (body.type === 'heartbeat' && !raft.transferring)
          this.#endedTransfers.set(`${term} ${body.round}`, this.#transfers.get(term) ?? 0);
        else if (body.type === 'pre-vote-reply' && hadLeader.shift() === true && body.granted)
          this.#fail(
            `${node} grants a pre-vote to ${to} despite recent contact with the leader of term ${raft.term}`,
          );
      }
      return result;
    };
  }

  #watchLeader(node: string, raft: Raft): void {
    const ready = raft.ready.bind(raft);
    let sampledAt = Number.NEGATIVE_INFINITY;
    let quorumContactAt = Number.NEGATIVE_INFINITY;
    raft.ready = (now) => {
      const result = ready(now);
      if (now - sampledAt < SAMPLE_INTERVAL_MS) return result;
      const wasPaused = now - sampledAt > ELECTION_TIMEOUT_CEILING_MS / 2;
      sampledAt = now;
      if (raft.role !== 'leader' || wasPaused || hasQuorumContact(raft, now)) quorumContactAt = now;
      if (now - quorumContactAt > NO_QUORUM_MS_MAX)
        this.#fail(
          `${node} leads term ${raft.term}, but has had no response from a majority for ${NO_QUORUM_MS_MAX} ms`,
        );
      return result;
    };
  }
}

function hasQuorumContact(raft: Raft, now: number): boolean {
  const voters = votersOf(raft.configuration);
  const contact = voters.filter(({ node }) => {
    const progress = raft.progress(node);
    return progress === null || now - progress.heardAt <= 2 * raft.electionTimeoutMs;
  });
  return contact.length >= majority(Math.max(1, voters.length));
}
