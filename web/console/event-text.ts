// Says in a sentence what happened, for a person who does not know the agents' own words.

import type { Happening, LateView } from '../../agent/api.ts';
import { faultWords } from '../../agent/faults/describe.ts';
import { count, unbroken } from './format.ts';

/** The name of the lab's own work, which needs no mention in its verdicts. */
const LAB = 'lab';

const quoted = (name: string): string => `“${name}”`;

/** Names the client that has the lock in place of one that came too late. */
function successor({ lock, currentToken, currentClient }: LateView): string {
  if (currentToken === null) return `no client holds ${quoted(lock)} now`;
  return `${currentClient ?? 'another client'} holds ${quoted(lock)} with token ${count(currentToken)}`;
}

/** Whose late write was refused, with which token, and which one is current. */
export function refusalWords(late: LateView): string {
  const whose = late.client === undefined ? 'A late write' : `A late write of ${late.client}`;
  return `${whose} with token ${count(late.token)} was refused: ${successor(late)}.`;
}

function expiryWords(late: LateView): string {
  const whose = late.client === undefined ? 'A lease' : `The lease of ${late.client}`;
  return `${whose} with token ${count(late.token)} ran out: ${successor(late)}.`;
}

const capitalised = (text: string): string => `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`;

function verdictWords(text: string): string {
  const [name, ...rest] = text.split(': ');
  const words = rest.join(': ');
  return name === LAB ? `Verdict: ${words}` : `Verdict on ${name}: ${words}`;
}

export function eventWords(happening: Happening): string {
  return unbroken(sentence(happening));
}

function sentence({ kind, node, text, fault, late }: Happening): string {
  switch (kind) {
    case 'append-refused':
      return late === undefined ? capitalised(text) : refusalWords(late);
    case 'lease-expired':
      return late === undefined ? capitalised(text) : expiryWords(late);
    case 'healed':
      return fault === undefined ? capitalised(text) : `Over: ${faultWords(fault)}`;
    case 'no-leader':
      return text.replace(/^no leader/, 'No server leads');
    case 'node-lost':
      return node === null ? text : `${node} does not answer`;
    case 'node-back':
      return node === null ? text : `${node} answers again`;
    case 'members':
      return text.replace(/^voters: /, 'These servers vote: ');
    case 'verdict':
      return verdictWords(text);
    case 'leader':
      return text;
    case 'fault':
      // The words of a server's fault begin with its name.
      return fault === undefined ? capitalised(text) : faultWords(fault);
    default:
      return capitalised(text);
  }
}
