// Formats agent events as sentences for the event list.

import type { Happening, LateView } from '../../agent/api.ts';
import { faultWords } from '../../agent/faults/describe.ts';
import { count, unbroken } from './format.ts';

/** The scenario name of the lab's own workload, which is omitted from verdicts. */
const LAB = 'lab';

const quoted = (name: string): string => `“${name}”`;

/** Describes the lock's current holder. */
function successor({ lock, currentToken, currentClient }: LateView): string {
  if (currentToken === null) return `no client holds ${quoted(lock)} now`;
  return `${currentClient ?? 'another client'} holds ${quoted(lock)} with token ${count(currentToken)}`;
}

/** Describes a fenced write: the client, its stale fencing token, and the current token. */
export function refusalWords(late: LateView): string {
  const whose = late.client === undefined ? 'A stale write' : `A stale write by ${late.client}`;
  return `${whose} with token ${count(late.token)} was rejected: ${successor(late)}.`;
}

function expiryWords(late: LateView): string {
  const whose = late.client === undefined ? 'A lease' : `The lease of ${late.client}`;
  return `${whose} with token ${count(late.token)} expired: ${successor(late)}.`;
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
      return fault === undefined ? capitalised(text) : `Ended: ${faultWords(fault)}`;
    case 'no-leader':
      return text.replace(/^no leader/, 'No leader');
    case 'node-lost':
      return node === null ? text : `${node} is unresponsive`;
    case 'node-back':
      return node === null ? text : `${node} is responding again`;
    case 'members':
      return text.replace(/^voters: /, 'Voters: ');
    case 'verdict':
      return verdictWords(text);
    case 'leader':
      return text;
    case 'fault':
      // Not capitalised: the text starts with a server name.
      return fault === undefined ? capitalised(text) : faultWords(fault);
    default:
      return capitalised(text);
  }
}
