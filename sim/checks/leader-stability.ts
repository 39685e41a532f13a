/**
 * Checks what servers owe a healthy leader, and what a leader owes its followers (Raft dissertation, §4.2.3 and §6.2).
 * - No server helps to elect another leader within T, the election timeout, of hearing the present one. An exception is
 *   an election that the present leader asked for and still wants.
 * - A leader steps down when no majority answers it.
 *
 * Safety needs neither rule, so no history shows a violation. Its only sign would be leaders that change without need.
 */

import { ELECTION_TIMEOUT_CEILING_MS, ELECTION_TIMEOUT_FLOOR_MS } from '../../core/base/limits.ts';
import { votersOf } from '../../core/raft/configuration.ts';
import { majority } from '../../core/raft/quorum.ts';
import type { Raft } from '../../core/raft/raft.ts';
import { type BadDiskOptions, watchBadDisk } from './bad-disk.ts';

/** A leader checks its followers with every heartbeat, at a third of T. After a pause it must get the time to do so. */
const LOOK_EVERY_MS = 50;
const ALONE_MS_MAX = 3 * ELECTION_TIMEOUT_CEILING_MS;

export class Loyalty {
  readonly #fail: (problem: string) => void;
  /**
   * `#transfers`: the number of the leader's newest request to campaign, by term.
   *
   * `#over`: up to which number all these requests were over when a heartbeat was sent, by term and the heartbeat's
   * round.
   */
  readonly #transfers = new Map<number, number>();
  readonly #over = new Map<string, number>();

  constructor(fail: (problem: string) => void) {
    this.#fail = fail;
  }

  /** `disk`: what is wrong with the server's disk at present. */
  watch(node: string, raft: Raft, disk: Pick<BadDiskOptions, 'isFull' | 'hangs'>): void {
    this.#watchMessages(node, raft);
    this.#watchLeader(node, raft);
    watchBadDisk(raft, { node, ...disk, fail: this.#fail });
  }

  #watchMessages(node: string, raft: Raft): void {
    const step = raft.step.bind(raft);
    const ready = raft.ready.bind(raft);
    const heard = { term: 0, at: Number.NEGATIVE_INFINITY, over: 0 };
    /**
     * For each pre-vote request, in order: whether the server was hearing a leader when the request came. The server
     * answers each request.
     */
    const asked: boolean[] = [];
    raft.step = (message, now) => {
      const { body, from } = message;
      const { term } = raft;
      const follows = heard.term === term && now - heard.at < ELECTION_TIMEOUT_FLOOR_MS;
      const isLed = follows || raft.role === 'leader';
      if (body.type === 'pre-vote') asked.push(isLed);
      step(message, now);
      if (body.type === 'vote' && isLed && raft.term > term && body.transfer <= (follows ? heard.over : 0))
        this.#fail(`${node} lets ${from.node} depose the leader of term ${term}, which it has just heard`);
      if ((body.type !== 'append' && body.type !== 'heartbeat') || message.term !== raft.term) return;
      if (heard.term !== raft.term) heard.over = 0;
      heard.term = raft.term;
      heard.at = now;
      if (body.type === 'heartbeat')
        heard.over = Math.max(heard.over, this.#over.get(`${raft.term} ${body.round}`) ?? 0);
    };
    raft.ready = (now) => {
      const result = ready(now);
      for (const { message } of result.messages) {
        const { body, term, to } = message;
        if (body.type === 'transfer') this.#transfers.set(term, body.number);
        else if (body.type === 'heartbeat' && !raft.transferring)
          this.#over.set(`${term} ${body.round}`, this.#transfers.get(term) ?? 0);
        else if (body.type === 'pre-vote-reply' && asked.shift() === true && body.granted)
          this.#fail(`${node} would vote for ${to}, and has just heard the leader of term ${raft.term}`);
      }
      return result;
    };
  }

  #watchLeader(node: string, raft: Raft): void {
    const ready = raft.ready.bind(raft);
    let lookedAt = Number.NEGATIVE_INFINITY;
    let heardMajorityAt = Number.NEGATIVE_INFINITY;
    raft.ready = (now) => {
      const result = ready(now);
      if (now - lookedAt < LOOK_EVERY_MS) return result;
      const stoodStill = now - lookedAt > ELECTION_TIMEOUT_FLOOR_MS;
      lookedAt = now;
      if (raft.role !== 'leader' || stoodStill || hearsMajority(raft, now)) heardMajorityAt = now;
      if (now - heardMajorityAt > ALONE_MS_MAX)
        this.#fail(`${node} leads term ${raft.term}, and no majority has answered it for ${ALONE_MS_MAX} ms`);
      return result;
    };
  }
}

function hearsMajority(raft: Raft, now: number): boolean {
  const voters = votersOf(raft.configuration);
  const heard = voters.filter(({ node }) => {
    const progress = raft.progress(node);
    return progress === null || now - progress.heardAt <= ELECTION_TIMEOUT_CEILING_MS;
  });
  return heard.length >= majority(Math.max(1, voters.length));
}
