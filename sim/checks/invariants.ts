/**
 * Raft's invariants (Raft figure 3), and the durability of what a server sends. They are checked after every event of every
 * server.
 *
 * - Election safety: a term has at most one leader.
 * - Log matching: an entry of one index and term is the same on all servers, and so are all entries before it.
 * - Leader completeness: a new leader has every entry that was committed in an earlier term.
 * - State machine safety: no index is committed with two different entries.
 * - Terms and commit indexes only grow.
 * - Persistence: a restarted server still has the term, vote and entries that it reported to its peers.
 * - Durability: a leader commits only entries of its own term that a majority of the voters has on disk.
 * - Membership: a leader changes one member at a time, after an entry of its own term is committed. A snapshot has the
 *   configuration that was committed last.
 */

import { equalBytes } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { ELECTION_TIMEOUT_CEILING_MS, STALL_LIMIT_MS } from '../../core/base/limits.ts';
import { decodeConfiguration, findMember, isVoter, votersOf } from '../../core/raft/configuration.ts';
import type { RaftMessage } from '../../core/raft/messages.ts';
import { majority } from '../../core/raft/quorum.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { HardState, LogEntry } from '../../core/raft/types.ts';
import type { NewSnapshot, Recovered } from '../../core/storage/interface.ts';

/**
 * The maximum duration of a learner's last catch-up round (Raft dissertation §4.2.1): an election timeout and one
 * write, plus a margin for clock drift.
 */
function catchUpRoundMsMax(raft: Raft): number {
  const writesMs = raft.configuration.members.map(({ node }) => raft.progress(node)?.writeMs ?? 0);
  return 1.1 * (Math.max(ELECTION_TIMEOUT_CEILING_MS, raft.electionTimeoutMs) + Math.max(...writesMs));
}

/** The state of one server incarnation at the last check. */
interface LastObservedState {
  raft: Raft | null;
  term: number;
  commitIndex: number;
  lastIndex: number;
  lastTerm: number;
  lastTermAsLeader: number;
  /** The terms of the log's entries, by index. */
  terms: number[];
  /** The history of the log's last index, with the time of each change. */
  lastIndexHistory: { readonly at: number; readonly lastIndex: number }[];
}

/** The state that a server has reported to its peers as durable. */
interface ReportedState {
  term: number;
  /** The candidate that got the server's vote, by term. */
  readonly votes: Map<number, string>;
  ackedIndex: number;
  ackedTerm: number;
}

interface Change {
  readonly hardState?: HardState;
  readonly entries?: readonly LogEntry[];
}

/** The state that is definitely on disk: what the server recovered at startup, plus all writes synced since. */
interface DurableState {
  hardState: HardState;
  readonly terms: number[];
  /** A snapshot covers all entries up to this one. */
  snapshotIndex: number;
  readonly writes: (Change & { readonly write: number })[];
}

interface CommittedEntry {
  readonly term: number;
  /** The earliest term in which any server considered the entry committed. */
  readonly committedByTerm: number;
}

export class Invariants {
  readonly #fail: (problem: string) => void;
  readonly #views = new Map<string, LastObservedState>();
  readonly #reported = new Map<string, ReportedState>();
  /** Each disk's durable state, by storage id. */
  readonly #disks = new Map<string, DurableState>();
  /** The last log position that each candidate advertised, by term and node. */
  readonly #candidates = new Map<string, { readonly lastIndex: number; readonly lastTerm: number }>();
  /** The leader of each term. */
  readonly #leaders = new Map<number, string>();
  #latestTerm = 0;
  /** By term and index: a checksum of the entry, together with the term of the entry before it. */
  readonly #entries = new Map<string, number>();
  readonly #committed: (CommittedEntry | undefined)[] = [];
  /** The committed configurations, in order. */
  readonly #configurations: { readonly index: number; readonly data: Uint8Array }[] = [];

  constructor(fail: (problem: string) => void) {
    this.#fail = fail;
  }

  /** The number of terms that had a leader. */
  get leaders(): number {
    return this.#leaders.size;
  }

  /** The highest commit index on any server. */
  get committed(): number {
    return Math.max(0, this.#committed.length - 1);
  }

  /** The latest term that had a leader. */
  get latestTerm(): number {
    return this.#latestTerm;
  }

  /**
   * Whether the node's membership equals `isMember` in some committed configuration that was in effect at entry `index`
   * or later.
   */
  wasCommitted(
    { node, isMember }: { readonly node: string; readonly isMember: boolean },
    index: number,
  ): boolean {
    const first = this.#configurations.findLastIndex((configuration) => configuration.index <= index);
    return this.#configurations.slice(Math.max(0, first)).some(({ data }) => {
      const decoded = decodeConfiguration(data);
      return decoded.ok && (findMember(decoded.value, node) !== null) === isMember;
    });
  }

  #reportedState(storageId: string): ReportedState {
    let reported = this.#reported.get(storageId);
    if (reported === undefined) {
      reported = { term: 0, votes: new Map(), ackedIndex: 0, ackedTerm: 0 };
      this.#reported.set(storageId, reported);
    }
    return reported;
  }

  /** Checks the state that a server recovered at startup. */
  recovered(node: string, recovered: Recovered): void {
    this.#views.delete(node);
    const { hardState, entries, snapshot, storageId } = recovered;
    const terms: number[] = [];
    for (const entry of entries) terms[entry.index] = entry.term;
    this.#disks.set(storageId, { hardState, terms, snapshotIndex: snapshot?.index ?? 0, writes: [] });
    const reported = this.#reportedState(storageId);
    if (hardState.term < reported.term)
      this.#fail(`${node} sent messages in term ${reported.term} but restarts in term ${hardState.term}`);
    const vote = reported.votes.get(hardState.term);
    if (vote !== undefined && hardState.votedFor?.split('/')[0] !== vote) {
      const now = hardState.votedFor?.split('/')[0] ?? 'no server';
      this.#fail(`${node} voted for ${vote} in term ${hardState.term} but restarts with a vote for ${now}`);
    }
    const last = entries.at(-1) ?? snapshot ?? { index: 0, term: 0 };
    if (last.index < reported.ackedIndex && last.term <= reported.ackedTerm) {
      this.#fail(
        `${node} has acknowledged entry ${reported.ackedIndex} but restarts with a log that ends at ${last.index}`,
      );
    }
  }

  /** Records a write that a server has submitted to its disk. */
  wrote(storageId: string, write: number, change: Change): void {
    this.#disks.get(storageId)?.writes.push({ ...change, write });
  }

  /** Called when a disk has synced all writes up to this one. */
  synced(storageId: string, write: number): void {
    const disk = this.#disks.get(storageId);
    while (disk !== undefined && (disk.writes[0]?.write ?? Number.POSITIVE_INFINITY) <= write) {
      const { hardState = disk.hardState, entries = [] } = disk.writes.shift() as Change;
      disk.hardState = hardState;
      for (const entry of entries) {
        disk.terms.length = entry.index;
        disk.terms[entry.index] = entry.term;
      }
    }
  }

  /**
   * Called when a snapshot is durable. Everything in it was committed, so its configuration must be the committed one.
   */
  saved(storageId: string, { index, configuration }: Pick<NewSnapshot, 'index' | 'configuration'>): void {
    const disk = this.#disks.get(storageId);
    if (disk !== undefined) disk.snapshotIndex = Math.max(disk.snapshotIndex, index);
    const committed = this.#configurations.findLast((candidate) => candidate.index <= index);
    if (committed !== undefined && !equalBytes(committed.data, configuration))
      this.#fail(`a snapshot at ${index} has another configuration than entry ${committed.index}`);
  }

  /** Checks an outgoing Raft message: the state that it reports must be durable on the sender. */
  sent(raft: Raft, message: RaftMessage): void {
    const { body, from, to, term } = message;
    // A pre-vote request and a granted pre-vote reply carry a future term, which need not be durable.
    if (body.type === 'pre-vote' || (body.type === 'pre-vote-reply' && body.granted)) return;
    const reported = this.#reportedState(from.storageId);
    reported.term = Math.max(reported.term, term);
    const stored = this.#disks.get(from.storageId)?.hardState;
    if (stored !== undefined && stored.term < term)
      this.#fail(`${from.node} sends a message in term ${term}, but its disk has term ${stored.term}`);
    if (body.type === 'vote') {
      this.#candidates.set(`${term} ${from.node}`, body);
      this.#recordVote(message, from.node, stored);
    } else if (body.type === 'vote-reply' && body.granted) {
      this.#recordVote(message, to, stored);
      this.#checkVote(raft, message);
    } else if (body.type === 'append-reply') this.#recordAcknowledgement(raft, message, body.durableIndex);
  }

  #recordVote({ from, term }: RaftMessage, candidate: string, stored: HardState | undefined): void {
    const { votes } = this.#reportedState(from.storageId);
    const previous = votes.get(term);
    if (previous !== undefined && previous !== candidate)
      this.#fail(`${from.node} votes for ${candidate} in term ${term}, after a vote for ${previous}`);
    votes.set(term, candidate);
    if (stored?.term === term && stored.votedFor?.split('/')[0] !== candidate)
      this.#fail(`${from.node} votes for ${candidate} in term ${term}, but the vote is not durable`);
  }

  /** Raft §5.4.1: a server does not vote for a candidate whose log is less up to date than its own. */
  #checkVote({ term, log }: Raft, { from, to, term: voteTerm }: RaftMessage): void {
    const candidate = this.#candidates.get(`${voteTerm} ${to}`);
    // The vote is sent after an fsync. If the term has a leader by then, the voter's log may have grown.
    if (candidate === undefined || term !== voteTerm || this.#leaders.has(term)) return;
    const { lastTerm, lastIndex } = candidate;
    if (lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex)) return;
    this.#fail(
      `${from.node} votes for ${to}, whose log ends with ${lastIndex} of term ${lastTerm}, its own with ${log.lastIndex} of term ${log.lastTerm}`,
    );
  }

  #recordAcknowledgement(raft: Raft, { from, term }: RaftMessage, index: number): void {
    const reported = this.#reportedState(from.storageId);
    // A reply from an earlier term may refer to entries that have since been overwritten.
    if (raft.term !== term || index <= reported.ackedIndex) return;
    reported.ackedIndex = index;
    reported.ackedTerm = raft.log.term(index) ?? reported.ackedTerm;
  }

  /** Checks a server after one of its events. */
  check(node: string, raft: Raft, now: number): void {
    let view = this.#views.get(node);
    if (view === undefined || view.raft !== raft) {
      view = {
        raft,
        term: 0,
        commitIndex: 0,
        lastIndex: 0,
        lastTerm: 0,
        lastTermAsLeader: 0,
        terms: [],
        lastIndexHistory: [],
      };
      this.#views.set(node, view);
    }
    const { term, commitIndex, log } = raft;
    if (term !== view.term) {
      if (term < view.term) this.#fail(`${node} went from term ${view.term} back to ${term}`);
      view.term = term;
    }
    if (log.lastIndex !== view.lastIndex || log.lastTerm !== view.lastTerm) {
      this.#checkLog(node, raft, view, now);
      view.lastIndexHistory.push({ at: now, lastIndex: log.lastIndex });
    }
    if (commitIndex !== view.commitIndex) this.#checkCommit(node, raft, view);
    const { durableIndex } = raft;
    if (
      durableIndex > log.snapshotIndex &&
      !this.#isOnDisk(raft.self.storageId, durableIndex, log.term(durableIndex))
    )
      this.#fail(
        `${node} considers entry ${durableIndex} of term ${log.term(durableIndex)} durable, but it is not on disk`,
      );
    if (raft.role === 'leader' && view.lastTermAsLeader !== term) {
      view.lastTermAsLeader = term;
      this.#checkLeader(node, raft);
    }
  }

  #checkLog(node: string, raft: Raft, view: LastObservedState, now: number): void {
    const { log, self } = raft;
    let index = log.lastIndex;
    for (; index > log.snapshotIndex; index--) {
      const term = log.term(index) as number;
      if (view.terms[index] === term) break;
      view.terms[index] = term;
      const entry = log.slice(index, index + 1)[0];
      if (entry?.type === 'configuration' && raft.role === 'leader' && term === raft.term)
        this.#checkConfiguration(
          node,
          raft,
          index,
          view.lastIndexHistory.findLast(({ at }) => at < now - catchUpRoundMsMax(raft)),
        );
      const key = `${term}/${index}`;
      const checksum = crc32c(entry?.data ?? new Uint8Array()) * 64 + ((log.term(index - 1) ?? 0) % 64);
      const previous = this.#entries.get(key);
      if (previous === undefined) this.#entries.set(key, checksum);
      else if (previous !== checksum)
        this.#fail(`entry ${index} of term ${term} differs between ${node} and another server`);
    }
    const { configurationIndex: at } = log;
    const [source] = at > log.snapshotIndex && at <= log.lastIndex ? log.slice(at, at + 1) : [];
    if (at > log.snapshotIndex && source?.type !== 'configuration')
      this.#fail(`${node} uses the configuration of entry ${at}, which is not in its log`);
    const reported = this.#reportedState(self.storageId);
    // Entries of a later leader have replaced acknowledged ones, so the acknowledgement no longer counts.
    if (index < view.lastIndex && index < reported.ackedIndex) reported.ackedIndex = index;
    view.terms.length = log.lastIndex + 1;
    view.lastIndex = log.lastIndex;
    view.lastTerm = log.lastTerm;
  }

  /** Checks a configuration that a leader has just proposed. */
  #checkConfiguration(
    node: string,
    raft: Raft,
    index: number,
    earlier: { readonly lastIndex: number } | undefined,
  ): void {
    const { log, commitIndex, term } = raft;
    if (commitIndex >= index) return;
    if (log.term(commitIndex) !== term)
      this.#fail(`${node} changes the members before an entry of its term ${term} is committed`);
    const pendingChange = log.slice(commitIndex + 1, index).find((entry) => entry.type === 'configuration');
    if (pendingChange !== undefined)
      this.#fail(
        `${node} proposes a membership change at entry ${index} while entry ${pendingChange.index} is uncommitted`,
      );
    const before = log.configurationAt(index - 1);
    for (const { node: member, storageId } of votersOf(log.configurationAt(index))) {
      const isPromoted = findMember(before, member)?.voter === false;
      const { disk, syncMs = 0 } = raft.progress(member) ?? {};
      if (isPromoted && (disk?.roomy === false || (disk?.stalledMs ?? 0) >= STALL_LIMIT_MS + syncMs))
        this.#fail(`${node} promotes ${member}, which reports a full or stalled disk`);
      const requiredIndex = Math.min(earlier?.lastIndex ?? 0, commitIndex);
      if (
        !isPromoted ||
        requiredIndex <= log.snapshotIndex ||
        this.#isOnDisk(storageId, requiredIndex, log.term(requiredIndex))
      )
        continue;
      this.#fail(`${node} promotes ${member}, which has not caught up to entry ${requiredIndex}`);
    }
  }

  #isOnDisk(storageId: string, index: number, term: number | null): boolean {
    const disk = this.#disks.get(storageId);
    return disk !== undefined && (disk.snapshotIndex >= index || disk.terms[index] === term);
  }

  /** Checks a commit index that a leader advanced by counting replicas. */
  #checkMajority(node: string, raft: Raft): void {
    const { commitIndex, log, term } = raft;
    if (log.term(commitIndex) !== term)
      this.#fail(
        `${node} commits entry ${commitIndex} of term ${log.term(commitIndex)} by counting, in term ${term}`,
      );
    // The latest configuration takes effect as soon as it is appended. It may have been appended right after this entry
    // was committed, so a majority of the previous configuration also suffices.
    const hasQuorum = [log.configuration, log.configurationAt(commitIndex)].some((configuration) => {
      const voters = votersOf(configuration);
      const replicas = voters.filter(({ storageId }) => this.#isOnDisk(storageId, commitIndex, term));
      return replicas.length >= majority(voters.length);
    });
    if (!hasQuorum)
      this.#fail(`${node} commits entry ${commitIndex}, which no majority of the voters has on disk`);
  }

  /** Records an entry that is committed for the first time. */
  #recordCommitted({ log, term: committedByTerm }: Raft, index: number, term: number): void {
    this.#committed[index] = { term, committedByTerm };
    const [entry] = index > log.snapshotIndex ? log.slice(index, index + 1) : [];
    if (entry?.type === 'configuration') this.#configurations.push({ index, data: entry.data.slice() });
  }

  #checkCommit(node: string, raft: Raft, view: LastObservedState): void {
    const { commitIndex, log, term } = raft;
    if (commitIndex < view.commitIndex)
      this.#fail(`${node} had committed up to ${view.commitIndex}, now ${commitIndex}`);
    const wasCommitted = this.#committed[commitIndex] !== undefined;
    for (let index = Math.max(view.commitIndex + 1, log.snapshotIndex); index <= commitIndex; index++) {
      const entryTerm = log.term(index);
      if (entryTerm === null || index === 0) continue;
      const previous = this.#committed[index];
      if (previous === undefined) this.#recordCommitted(raft, index, entryTerm);
      else if (previous.term !== entryTerm)
        this.#fail(
          `entry ${index} is committed with term ${previous.term}, but with term ${entryTerm} on ${node}`,
        );
      else if (term < previous.committedByTerm)
        this.#committed[index] = { term: entryTerm, committedByTerm: term };
    }
    // The leader may have learned from another server that an entry of an older term is committed, without counting
    // replicas.
    const wasLearned = wasCommitted && log.term(commitIndex) !== term;
    if (raft.role === 'leader' && view.commitIndex !== 0 && !wasLearned) this.#checkMajority(node, raft);
    if (
      raft.role === 'leader' &&
      log.configurationIndex <= commitIndex &&
      !isVoter(log.configuration, raft.self)
    )
      this.#fail(`${node} is still the leader, although entry ${log.configurationIndex} removed it`);
    view.commitIndex = commitIndex;
  }

  #checkLeader(node: string, raft: Raft): void {
    const { term, log } = raft;
    const previous = this.#leaders.get(term);
    if (previous !== undefined && previous !== node)
      this.#fail(`term ${term} has two leaders, ${previous} and ${node}`);
    this.#leaders.set(term, node);
    this.#latestTerm = Math.max(this.#latestTerm, term);
    for (let index = log.snapshotIndex + 1; index < this.#committed.length; index++) {
      const committed = this.#committed[index];
      if (committed === undefined || committed.committedByTerm >= term || log.term(index) === committed.term)
        continue;
      this.#fail(
        `${node} leads term ${term} without entry ${index}, committed in term ${committed.committedByTerm} or before`,
      );
      return;
    }
  }
}
