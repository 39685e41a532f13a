// Formats agent events as sentences for the event list.

import type { StaleHolderView, TimelineEvent } from '../../../agent/api.ts';
import { describeFault } from '../../../agent/faults/describe.ts';
import { formatCount, protectUnits } from '../format.ts';

/** The scenario name of the lab's own workload, which is omitted from verdicts. */
const LAB_SCENARIO_NAME = 'lab';

const quoted = (name: string): string => `“${name}”`;

/** Describes the lock's holder at the time of the event, which stays on the page after that has changed. */
function describeHolder({ lock, currentToken, currentClient }: StaleHolderView): string {
  if (currentToken === null) return `no client held ${quoted(lock)}`;
  return `${currentClient ?? 'another client'} held ${quoted(lock)} with token ${formatCount(currentToken)}`;
}

/** Describes a fenced write: the client, its stale fencing token, and the current token. */
export function describeFencedWrite(staleHolder: StaleHolderView): string {
  const subject =
    staleHolder.client === undefined ? 'A stale write' : `A stale write by ${staleHolder.client}`;
  return `${subject} with token ${formatCount(staleHolder.token)} was rejected: ${describeHolder(staleHolder)}.`;
}

function describeExpiry(staleHolder: StaleHolderView): string {
  const subject = staleHolder.client === undefined ? 'A lease' : `The lease of ${staleHolder.client}`;
  return `${subject} with token ${formatCount(staleHolder.token)} expired: ${describeHolder(staleHolder)}.`;
}

const capitalised = (text: string): string => `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`;

function describeVerdict(text: string): string {
  const [name, ...rest] = text.split(': ');
  const verdict = rest.join(': ');
  return name === LAB_SCENARIO_NAME ? `Verdict: ${verdict}` : `Verdict on ${name}: ${verdict}`;
}

export function describeEvent(event: TimelineEvent): string {
  return protectUnits(sentence(event));
}

function sentence({ kind, node, text, fault, late: staleHolder }: TimelineEvent): string {
  switch (kind) {
    case 'append-refused':
      return staleHolder === undefined ? capitalised(text) : describeFencedWrite(staleHolder);
    case 'lease-expired':
      return staleHolder === undefined ? capitalised(text) : describeExpiry(staleHolder);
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
    case 'repair':
      return text;
    case 'fault':
      // Not capitalised: the text starts with a server name.
      return fault === undefined ? capitalised(text) : describeFault(fault);
    default:
      return capitalised(text);
  }
}
