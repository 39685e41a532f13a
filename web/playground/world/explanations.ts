/** Explains the state of a server, log entry or client from the cluster state at one instant. */

import { currentLeader } from '../scenes/scene.ts';
import type { ClusterState } from './recording.ts';
import type { ServerView } from './view.ts';

export interface Explanation {
  readonly question: string;
  readonly answer: string;
}

const list = (names: readonly string[]): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

function termAt({ log }: ServerView, index: number): number | null {
  return log.terms[index - log.from] ?? null;
}

const quorumSize = ({ servers }: ClusterState): number => Math.floor(servers.size / 2) + 1;

function logEnd({ lastIndex, log }: ServerView): readonly [number, number] {
  return [log.terms.at(-1) ?? 0, lastIndex];
}

function isAhead(server: ServerView, other: ServerView): boolean {
  const [term, index] = logEnd(server);
  const [otherTerm, otherIndex] = logEnd(other);
  return term > otherTerm || (term === otherTerm && index > otherIndex);
}

// --- entries -----------------------------------------------------------------------------------------------------------

/** Why a server does not have an entry on disk. */
function whyMissing(
  cluster: ClusterState,
  node: string,
  entry: { readonly index: number; readonly term: number },
): string {
  const view = cluster.servers.get(node) as ServerView;
  const leader = currentLeader(cluster)?.node;
  if (view.state === 'down') return `${node} is down`;
  if (view.state === 'paused') return `${node} is paused`;
  if (termAt(view, entry.index) === entry.term) return `${node} is still writing it to its disk`;
  if (cluster.cuts.has(`${leader}>${node}`)) return `${node} is cut off from ${leader}`;
  return `it is in flight to ${node}`;
}

export function whyEntry(
  cluster: ClusterState,
  entry: { readonly index: number; readonly term: number },
): Explanation {
  const { index, term } = entry;
  const names = [...cluster.servers.keys()];
  const hasEntry = (node: string): boolean => termAt(cluster.servers.get(node) as ServerView, index) === term;
  const onDisk = names.filter((node) => hasEntry(node) && cluster.servers.get(node)!.durableIndex >= index);
  const committed = names.filter((node) => hasEntry(node) && cluster.servers.get(node)!.commitIndex >= index);
  const quorum = quorumSize(cluster);
  const disks = onDisk.length === 0 ? 'no disk' : `the disks of ${list(onDisk)}`;
  if (committed.length > 0) {
    const question = 'Why is it committed?';
    if (onDisk.length >= quorum || cluster.servers.get(committed[0]!)!.state === 'down')
      return {
        question,
        answer: `It is on ${disks}. ${quorum} of ${names.length} are a majority, so every later leader will have it.`,
      };
    return {
      question,
      answer: `It should not be! It is on ${disks}${onDisk.length === 0 ? '' : ' only'}, and ${quorum} of ${names.length} are needed. A power cut now would lose an acknowledged write.`,
    };
  }
  const question = 'Why is it not committed yet?';
  const leader = currentLeader(cluster);
  if (leader === null)
    return { question, answer: 'There is no leader. The next leader will commit or overwrite it.' };
  const leaderEntryTerm = termAt(leader, index);
  if (leaderEntryTerm !== null && leaderEntryTerm !== term)
    return {
      question,
      answer: `It never will be: the leader, ${leader.node}, has a different entry at index ${index}. This one was never acknowledged.`,
    };
  if (onDisk.length < quorum) {
    const reasons = names
      .filter((node) => !onDisk.includes(node))
      .map((node) => whyMissing(cluster, node, entry));
    return {
      question,
      answer: `It is on ${disks}, and ${quorum} of ${names.length} are needed: ${reasons.join('; ')}.`,
    };
  }
  if (term < leader.term)
    return {
      question,
      answer: `It is from term ${term}. A leader commits an older term’s entry only together with one from its own term, ${leader.term}.`,
    };
  return { question, answer: `A majority has it on disk. ${leader.node} learns that from the next reply.` };
}

// --- servers -----------------------------------------------------------------------------------------------------------

/** Why a server refuses a campaign in `term` for a reason that applies to votes and pre-votes alike, or null. */
function whyRefused(cluster: ClusterState, node: string, candidate: string, term: number): string | null {
  const voter = cluster.servers.get(node) as ServerView;
  if (cluster.cuts.has(`${candidate}>${node}`)) return `The link from ${candidate} is cut.`;
  if (voter.term > term)
    return `It is already in term ${voter.term}, and ${candidate} asks for term ${term}.`;
  if (cluster.at < voter.loyalUntil && voter.leader !== candidate)
    return `It has just heard from ${voter.leader}, and rejects requests for ${(voter.loyalUntil - cluster.at).toFixed(0)} ms more.`;
  if (isAhead(voter, cluster.servers.get(candidate) as ServerView))
    return `Its log is ahead of ${candidate}’s. It supports only a candidate whose log is at least as up to date.`;
  return null;
}

function whyVote(cluster: ClusterState, node: string, candidate: string): Explanation {
  const voter = cluster.servers.get(node) as ServerView;
  const { term } = cluster.servers.get(candidate) as ServerView;
  const hasVoted = voter.term === term && voter.votedFor !== '';
  if (hasVoted && voter.votedFor === candidate)
    return {
      question: `Why does it vote for ${candidate}?`,
      answer: `${candidate} sent the first request in term ${term}, and its log is up to date.`,
    };
  return {
    question: `Why does it not vote for ${candidate}?`,
    answer:
      whyRefused(cluster, node, candidate, term) ??
      (hasVoted
        ? `It has already voted for ${voter.votedFor} in term ${term}.`
        : 'Nothing prevents it. The request is in flight, or the vote is being written to disk.'),
  };
}

/** A pre-vote asks about the next term and binds nobody, so a vote in the current term does not matter. */
function whyPreVote(cluster: ClusterState, node: string, candidate: string): Explanation {
  const term = (cluster.servers.get(candidate) as ServerView).term + 1;
  const isTooLate = cluster.servers.get(node)?.term === term;
  const refusal =
    whyRefused(cluster, node, candidate, term) ?? (isTooLate ? `It is already in term ${term}.` : null);
  return {
    question: `Why does it ${refusal === null ? '' : 'not '}grant ${candidate}’s pre-vote?`,
    answer:
      refusal ??
      `It hears no leader, and ${candidate}’s log is up to date. ${candidate} starts term ${term} only if ${quorumSize(cluster)} of ${cluster.servers.size} agree.`,
  };
}

/** What a server that is not the leader does about an election: its own campaign, and that of another server. */
function whyElection(cluster: ClusterState, node: string, votes: number): Explanation[] {
  const { role, term } = cluster.servers.get(node) as ServerView;
  const quorum = quorumSize(cluster);
  const answers: Explanation[] = [];
  if (role === 'pre-candidate')
    answers.push({
      question: 'Why is it requesting pre-votes?',
      answer: `Its election timeout expired. It starts term ${term + 1} only if ${quorum} of ${cluster.servers.size} would vote for it.`,
    });
  if (role === 'candidate')
    answers.push({
      question: 'Why is it requesting votes?',
      answer: `Its election timeout expired. It has ${votes} of the ${quorum} votes that it needs.`,
    });
  const rivalAs = (wanted: ServerView['role']): string | undefined =>
    [...cluster.servers].find(
      ([name, item]) => name !== node && item.role === wanted && item.state === 'up',
    )?.[0];
  const [candidate, preCandidate] = [rivalAs('candidate'), rivalAs('pre-candidate')];
  if (candidate !== undefined) answers.push(whyVote(cluster, node, candidate));
  else if (preCandidate !== undefined) answers.push(whyPreVote(cluster, node, preCandidate));
  return answers;
}

export function whyServer(cluster: ClusterState, node: string): readonly Explanation[] {
  const view = cluster.servers.get(node);
  if (view === undefined) return [];
  if (view.state === 'down')
    return [
      {
        question: 'Why does it do nothing?',
        answer: 'Its process is down. The data on its disk is preserved.',
      },
    ];
  if (view.state === 'paused')
    return [
      {
        question: 'Why does it do nothing?',
        answer: 'Its process is paused and cannot notice that. It will resume as if no time had passed.',
      },
    ];
  if (view.state === 'starting')
    return [{ question: 'What is it doing?', answer: 'It is recovering its state from disk.' }];
  const voters = [...cluster.servers]
    .filter(([, item]) => item.votedFor === node && item.term === view.term)
    .map(([name]) => name);
  if (view.role === 'leader') {
    const newerLeader = [...cluster.servers].find(
      ([name, item]) => name !== node && item.role === 'leader' && item.term > view.term,
    );
    const leadership = {
      question: 'Why is it the leader?',
      answer: `In term ${view.term} it got the votes of ${voters.length < quorumSize(cluster) ? 'a majority' : list(voters)}.`,
    };
    if (newerLeader === undefined) return [leadership];
    return [
      leadership,
      {
        question: `Why is ${newerLeader[0]} also a leader?`,
        answer: `${newerLeader[0]} leads the newer term ${newerLeader[1].term}. ${node} has not learned of it yet, and cannot commit anything: no majority accepts its entries.`,
      },
    ];
  }
  const election = whyElection(cluster, node, voters.length);
  if (election.length > 0) return election;
  const remainingMs = Math.max(0, view.timerUntil - cluster.at);
  return [
    {
      question: 'Why is it not the leader?',
      answer: `${view.leader === '' ? 'It knows no leader' : `It follows ${view.leader}`}. Without a heartbeat in the next ${remainingMs.toFixed(0)} ms, it starts an election.`,
    },
  ];
}

// --- clients -----------------------------------------------------------------------------------------------------------

/** Why a client has no response yet, although no lock keeps it waiting. */
function whyNoResponse(cluster: ClusterState, name: string, asked: string | null): string {
  if (cluster.clients.get(name)?.isAsleep) return 'It is asleep, so it neither sends nor receives.';
  const leader = currentLeader(cluster);
  if (leader === null) return 'There is no leader, so nothing can be committed. The client keeps retrying.';
  const { node } = leader;
  const isCut = (other: string): boolean =>
    cluster.cuts.has(`${other}>${node}`) || cluster.cuts.has(`${node}>${other}`);
  if (isCut(name)) return `Its link to the leader, ${node}, is cut, and no other server can respond for it.`;
  if (asked !== null && asked !== node)
    return `It last sent to ${asked}, and has not found the leader, ${node}, yet. It tries another server after a timeout or a redirect.`;
  const reached = [...cluster.servers].filter(([other, { state }]) => state === 'up' && !isCut(other));
  if (reached.length < quorumSize(cluster))
    return `The leader, ${node}, reaches ${reached.length} of ${cluster.servers.size} servers, itself included, and needs ${quorumSize(cluster)} to commit a write or to confirm a read.`;
  const slow = reached.filter(([, { isDiskSlow }]) => isDiskSlow).map(([other]) => other);
  const disks = slow.length === 0 ? '' : ` The disk of ${list(slow)} is slow.`;
  return `The leader, ${node}, responds once a majority has stored the write or confirmed the read. A lost datagram is sent again after a timeout.${disks}`;
}

/** `asked` is the server to which the client has last sent a request. */
export function whyClient(cluster: ClusterState, name: string, asked: string | null): readonly Explanation[] {
  const view = cluster.clients.get(name);
  if (view === undefined) return [];
  const answers: Explanation[] = [];
  const locks = cluster.locks?.locks ?? [];
  for (const { lock, holders, queue } of locks) {
    const [holder] = holders;
    if (queue.includes(name) && holder !== undefined)
      answers.push({
        question: `Why does it wait for “${lock}”?`,
        answer: `${holder.client} holds it with token ${holder.token}. ${queue.indexOf(name) === 0 ? `${name} is next` : `Before ${name}: ${list(queue.slice(0, queue.indexOf(name)))}`}.`,
      });
  }
  if (view.pending.length === 0 && view.lastResult?.isOk === false && view.held !== null) {
    const current = locks.find(({ lock }) => lock === view.held?.lock)?.holders[0];
    if (/holder|token/.test(view.lastResult.text))
      answers.push({
        question: 'Why was it rejected?',
        answer: `It sent fencing token ${view.held.token}. ${current === undefined ? 'That lock is free now' : `The lock’s token is ${current.token}, and ${current.client} has it`}.`,
      });
  }
  if (view.pending.length > 0 && (answers.length === 0 || currentLeader(cluster) === null))
    answers.push({ question: 'Why does it get no response?', answer: whyNoResponse(cluster, name, asked) });
  return answers;
}
