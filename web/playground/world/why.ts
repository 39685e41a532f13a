/** Answers “why?” about a server, an entry or a client, from what can be seen of the cluster at one moment. */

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

/** Why a server lacks an entry on its disk. */
function lack(
  glance: Glance,
  node: string,
  entry: { readonly index: number; readonly term: number },
): string {
  const view = glance.servers.get(node) as ServerView;
  const leader = leaderOf(glance)?.node;
  if (view.state === 'down') return `${node} is down`;
  if (view.state === 'paused') return `${node} stands still`;
  if (termAt(view, entry.index) === entry.term) return `${node} is still writing it to its disk`;
  if (glance.cuts.has(`${leader}>${node}`)) return `${node} cannot hear ${leader}`;
  return `it is on its way to ${node}`;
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
        answer: `It is on ${disks}. ${needed} of ${names.length} are a majority, so no later leader can lack it.`,
      };
    return {
      question,
      answer: `It should not be! It is on ${disks}${onDisk.length === 0 ? '' : ' only'}, and ${needed} of ${names.length} are needed. A power cut now would lose what a client was promised.`,
    };
  }
  const question = 'Why is it not committed yet?';
  const leader = leaderOf(glance);
  if (leader === null) return { question, answer: 'No server leads. The next leader decides about it.' };
  const replaced = termAt(leader, index);
  if (replaced !== null && replaced !== term)
    return {
      question,
      answer: `It never will be: ${leader.node} leads and has another entry at ${index}. No client was promised this one.`,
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
      answer: `It is of term ${term}. A leader commits an older term’s entry only together with one of its own, term ${leader.term}.`,
    };
  return { question, answer: `A majority has it on disk. ${leader.node} learns that with the next answer.` };
}

// --- servers -----------------------------------------------------------------------------------------------------------

/** Why a server does not vote for a candidate, or does. */
function whyVote(glance: Glance, node: string, candidate: string): Answer {
  const voter = glance.servers.get(node) as ServerView;
  const asker = glance.servers.get(candidate) as ServerView;
  const isFor = voter.term === asker.term && voter.votedFor === candidate;
  const question = `Why does it ${isFor ? '' : 'not '}vote for ${candidate}?`;
  const since = (answer: string): Answer => ({ question, answer });
  if (isFor) return since(`${candidate} asked first in term ${voter.term}, and its log lacks nothing.`);
  if (glance.cuts.has(`${candidate}>${node}`))
    return since(`It does not hear ${candidate}: the link is cut.`);
  if (voter.leader !== '' && voter.leader !== candidate)
    return since(
      `It still counts on leader ${voter.leader}, and helps no server to depose it before its ring is empty.`,
    );
  if (isAhead(voter, asker))
    return since(`Its log is ahead of ${candidate}’s. It votes only for those who lack nothing that it has.`);
  if (voter.term === asker.term && voter.votedFor !== '')
    return since(`It has given its vote of term ${voter.term} to ${voter.votedFor}, and has only one.`);
  return since(
    'Nothing speaks against it. The question is on its way, or the vote is being written to the disk.',
  );
}

export function whyServer(glance: Glance, node: string): readonly Answer[] {
  const view = glance.servers.get(node);
  if (view === undefined) return [];
  if (view.state === 'down')
    return [
      { question: 'Why does it do nothing?', answer: 'Its process is dead. What is on its disk stays.' },
    ];
  if (view.state === 'paused')
    return [
      {
        question: 'Why does it do nothing?',
        answer: 'Its process stands still, and does not know it. It will go on as if no time had passed.',
      },
    ];
  if (view.state === 'starting') return [{ question: 'What is it doing?', answer: 'It reads its disk.' }];
  const voters = [...glance.servers]
    .filter(([, one]) => one.votedFor === node && one.term === view.term)
    .map(([name]) => name);
  if (view.role === 'leader') {
    const others = [...glance.servers].find(
      ([name, one]) => name !== node && one.role === 'leader' && one.term > view.term,
    );
    const led = {
      question: 'Why does it lead?',
      answer: `In term ${view.term} it got the votes of ${voters.length < majorityOf(glance) ? 'a majority' : list(voters)}.`,
    };
    if (others === undefined) return [led];
    return [
      led,
      {
        question: `But ${others[0]} leads, too?`,
        answer: `${others[0]} leads term ${others[1].term}, which is newer. ${node} has not heard of it yet, and cannot commit anything: no majority listens to it.`,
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
        question: 'Why does it ask for votes?',
        answer: `It has heard no leader for too long. It has ${voters.length} of the ${majorityOf(glance)} votes that it needs.`,
      },
    ];
  return [
    {
      question: 'Why does it not lead?',
      answer: `${view.leader === '' ? 'It knows no leader' : `It hears ${view.leader}`}. If it hears none for another ${leftMs.toFixed(0)} ms, it asks for votes.`,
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
        question: 'Why was it refused?',
        answer: `It came with token ${view.held.token}. ${current === undefined ? 'That lock is free now' : `The lock’s token is ${current.token}, and ${current.client} has it`}.`,
      });
  }
  if (view.asks.length > 0 && leaderOf(glance) === null)
    answers.push({
      question: 'Why does it get no answer?',
      answer: 'No server leads, so none may promise anything. It asks again and again.',
    });
  return answers;
}
