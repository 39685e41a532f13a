// Formats agent events as sentences for the event list.

import type { StaleHolderView, TimelineEvent } from '../../../agent/api.ts';
import { describeFault } from '../../../agent/faults/describe.ts';
import { formatCount, protectUnits } from '../format.ts';

/** The scenario name of the lab's own workload, which is omitted from verdicts. */
const LAB = 'lab';

const quoted = (name: string): string => `“${name}”`;

/** Describes the lock's current holder. */
function describeHolder({ lock, currentToken, currentClient }: StaleHolderView): string {
  if (currentToken === null) return `no client holds ${quoted(lock)} now`;
  return `${currentClient ?? 'another client'} holds ${quoted(lock)} with token ${formatCount(currentToken)}`;
}

/** Describes a fenced write: the client, its stale fencing token, and the current token. */
export function describeFencedWrite(late: StaleHolderView): string {
  const subject = late.client === undefined ? 'A stale write' : `A stale write by ${late.client}`;
  return `${subject} with token ${formatCount(late.token)} was rejected: ${describeHolder(late)}.`;
}

function describeExpiry(late: StaleHolderView): string {
  const subject = late.client === undefined ? 'A lease' : `The lease of ${late.client}`;
  return `${subject} with token ${formatCount(late.token)} expired: ${describeHolder(late)}.`;
}

const capitalised = (text: string): string => `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`;

function describeVerdict(text: string): string {
  const [name, ...rest] = text.split(': ');
  const verdict = rest.join(': ');
  return name === LAB ? `Verdict: ${verdict}` : `Verdict on ${name}: ${verdict}`;
}

export function describeEvent(event: TimelineEvent): string {
  return protectUnits(sentence(event));
}

function sentence({ kind, node, text, fault, late }: TimelineEvent): string {
  switch (kind) {
    case 'append-refused':
      return late === undefined ? capitalised(text) : describeFencedWrite(late);
    case 'lease-expired':
      return late === undefined ? capitalised(text) : describeExpiry(late);
    case 'healed':
      return fault === undefined ? capitalised(text) : `Ended: ${describeFault(fault)}`;
    case 'no-leader':
      return text.replace(/^no leader/, 'No leader');
    case 'node-lost':
      return node === null ? text : `${node} is down`;
    case 'node-back':
      return node === null ? text : `${node} is up`;
    case 'members':
      return text.replace(/^voters: /, 'Voters: ');
    case 'verdict':
      return describeVerdict(text);
    case 'leader':
      return text;
    case 'fault':
      // Not capitalised: the text starts with a server name.
      return fault === undefined ? capitalised(text) : describeFault(fault);
    default:
      return capitalised(text);
  }
}
