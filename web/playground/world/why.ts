/** Explains the state of a server, log entry or client from the cluster state at one instant. */

import { leaderOf } from '../scenes/scene.ts';
import type { Glance } from './record.ts';
import type { ServerView } from './view.ts';

export interface Answer {
  readonly question: string;
  readonly answer: string;
}

const list = (names: readonly string[]): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

function termAt({ log }: ServerView, index: number): number | null {
  return log.terms[index - log.from] ?? null;
}

const majorityOf = ({ servers }: Glance): number => Math.floor(servers.size / 2) + 1;

function logEnd({ lastIndex, log }: ServerView): readonly [number, number] {
  return [log.terms.at(-1) ?? 0, lastIndex];
}

function isAhead(one: ServerView, other: ServerView): boolean {
  const [term, index] = logEnd(one);
  const [otherTerm, otherIndex] = logEnd(other);
  return term > otherTerm || (term === otherTerm && index > otherIndex);
}

// --- entries -----------------------------------------------------------------------------------------------------------

/** Why a server does not have an entry on disk. */
function lack(
  glance: Glance,
  node: string,
  entry: { readonly index: number; readonly term: number },
): string {
  const view = glance.servers.get(node) as ServerView;
  const leader = leaderOf(glance)?.node;
  if (view.state === 'down') return `${node} is down`;
  if (view.state === 'paused') return `${node} is paused`;
  if (termAt(view, entry.index) === entry.term) return `${node} is still writing it to its disk`;
  if (glance.cuts.has(`${leader}>${node}`)) return `${node} is cut off from ${leader}`;
  return `it is in flight to ${node}`;
}

export function whyEntry(glance: Glance, entry: { readonly index: number; readonly term: number }): Answer {
  const { index, term } = entry;
  const names = [...glance.servers.keys()];
  const has = (node: string): boolean => termAt(glance.servers.get(node) as ServerView, index) === term;
  const onDisk = names.filter((node) => has(node) && glance.servers.get(node)!.durableIndex >= index);
  const committed = names.filter((node) => has(node) && glance.servers.get(node)!.commitIndex >= index);
  const needed = majorityOf(glance);
  const disks = onDisk.length === 0 ? 'no disk' : `the disks of ${list(onDisk)}`;
  if (committed.length > 0) {
    const question = 'Why is it committed?';
    if (onDisk.length >= needed || glance.servers.get(committed[0]!)!.state === 'down')
      return {
        question,
        answer: `It is on ${disks}. ${needed} of ${names.length} are a majority, so every later leader will have it.`,
      };
    return {
      question,
      answer: `It should not be! It is on ${disks}${onDisk.length === 0 ? '' : ' only'}, and ${needed} of ${names.length} are needed. A power cut now would lose an acknowledged write.`,
    };
  }
  const question = 'Why is it not committed yet?';
  const leader = leaderOf(glance);
  if (leader === null)
    return { question, answer: 'There is no leader. The next leader will commit or overwrite it.' };
  const replaced = termAt(leader, index);
  if (replaced !== null && replaced !== term)
    return {
      question,
      answer: `It never will be: the leader, ${leader.node}, has a different entry at index ${index}. This one was never acknowledged.`,
    };
  if (onDisk.length < needed) {
    const reasons = names.filter((node) => !onDisk.includes(node)).map((node) => lack(glance, node, entry));
    return {
      question,
      answer: `It is on ${disks}, and ${needed} of ${names.length} are needed: ${reasons.join('; ')}.`,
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

/** Why a server does not vote for a candidate, or does. */
function whyVote(glance: Glance, node: string, candidate: string): Answer {
  const voter = glance.servers.get(node) as ServerView;
  const asker = glance.servers.get(candidate) as ServerView;
  const isFor = voter.term === asker.term && voter.votedFor === candidate;
  const question = `Why does it ${isFor ? '' : 'not '}vote for ${candidate}?`;
  const since = (answer: string): Answer => ({ question, answer });
  if (isFor)
    return since(`${candidate} sent the first request in term ${voter.term}, and its log is up to date.`);
  if (glance.cuts.has(`${candidate}>${node}`)) return since(`The link from ${candidate} is cut.`);
  if (voter.leader !== '' && voter.leader !== candidate)
    return since(
      `It still follows ${voter.leader}, and rejects vote requests until its election timeout expires.`,
    );
  if (isAhead(voter, asker))
    return since(
      `Its log is ahead of ${candidate}’s. It votes only for a candidate whose log is at least as up to date.`,
    );
  if (voter.term === asker.term && voter.votedFor !== '')
    return since(`It has already voted for ${voter.votedFor} in term ${voter.term}.`);
  return since('Nothing prevents it. The request is in flight, or the vote is being written to disk.');
}

export function whyServer(glance: Glance, node: string): readonly Answer[] {
  const view = glance.servers.get(node);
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
  const voters = [...glance.servers]
    .filter(([, one]) => one.votedFor === node && one.term === view.term)
    .map(([name]) => name);
  if (view.role === 'leader') {
    const others = [...glance.servers].find(
      ([name, one]) => name !== node && one.role === 'leader' && one.term > view.term,
    );
    const led = {
      question: 'Why is it the leader?',
      answer: `In term ${view.term} it got the votes of ${voters.length < majorityOf(glance) ? 'a majority' : list(voters)}.`,
    };
    if (others === undefined) return [led];
    return [
      led,
      {
        question: `Why is ${others[0]} also a leader?`,
        answer: `${others[0]} leads the newer term ${others[1].term}. ${node} has not learned of it yet, and cannot commit anything: no majority accepts its entries.`,
      },
    ];
  }
  const candidate = [...glance.servers].find(
    ([name, one]) => name !== node && one.role.endsWith('candidate') && one.state === 'up',
  );
  if (candidate !== undefined) return [whyVote(glance, node, candidate[0])];
  const leftMs = Math.max(0, view.timerUntil - glance.at);
  if (view.role !== 'follower')
    return [
      {
        question: 'Why is it requesting votes?',
        answer: `Its election timeout expired. It has ${voters.length} of the ${majorityOf(glance)} votes that it needs.`,
      },
    ];
  return [
    {
      question: 'Why is it not the leader?',
      answer: `${view.leader === '' ? 'It knows no leader' : `It follows ${view.leader}`}. Without a heartbeat in the next ${leftMs.toFixed(0)} ms, it starts an election.`,
    },
  ];
}

// --- clients -----------------------------------------------------------------------------------------------------------

export function whyClient(glance: Glance, name: string): readonly Answer[] {
  const view = glance.clients.get(name);
  if (view === undefined) return [];
  const answers: Answer[] = [];
  const locks = glance.locks?.locks ?? [];
  for (const { lock, holders, queue } of locks) {
    const [holder] = holders;
    if (queue.includes(name) && holder !== undefined)
      answers.push({
        question: `Why does it wait for “${lock}”?`,
        answer: `${holder.client} holds it with token ${holder.token}. ${queue.indexOf(name) === 0 ? `${name} is next` : `Before ${name}: ${list(queue.slice(0, queue.indexOf(name)))}`}.`,
      });
  }
  if (view.told?.isGood === false && view.held !== null) {
    const current = locks.find(({ lock }) => lock === view.held?.lock)?.holders[0];
    if (/holder|token/.test(view.told.words))
      answers.push({
        question: 'Why was it rejected?',
        answer: `It sent fencing token ${view.held.token}. ${current === undefined ? 'That lock is free now' : `The lock’s token is ${current.token}, and ${current.client} has it`}.`,
      });
  }
  if (view.asks.length > 0 && leaderOf(glance) === null)
    answers.push({
      question: 'Why does it get no response?',
      answer: 'There is no leader, so nothing can be committed. The client keeps retrying.',
    });
  return answers;
}
