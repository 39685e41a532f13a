// The headline and its detail line: the cluster's health, or a notice that the agent or lab is unreachable.

import type { ClusterView, NodeView } from '../../agent/api.ts';
import { byId, html, keyedList, setAttributes, setText } from '../shared/dom.ts';
import { longSpan } from './format.ts';
import { type Summary, summarize } from './summary.ts';

/** The agent sends a view every second. After this long without one, the page is marked stale. */
export const STALE_AFTER_MS = 3_000;
/** A running lab restarts an exited agent within this time. */
const LAB_OVER_MS = 5_000;

export interface Contact {
  /** Whether the agent's address refuses connections. */
  readonly isGone: boolean;
  /** The command that restarts the agent's lab, or null outside a lab. */
  readonly again: string | null;
  readonly token: string;
}

function lostWords(view: ClusterView, passedMs: number, { isGone, again }: Contact): Summary {
  const since = longSpan(passedMs);
  if (isGone && again !== null && passedMs > LAB_OVER_MS) {
    return {
      tone: 'bad',
      headline: 'The lab has stopped',
      details: `This is the state from ${since} ago. The page resumes when the lab restarts. To restart it, run:`,
    };
  }
  return {
    tone: 'bad',
    headline: `Cannot reach the agent of ${view.node}`,
    details: `This is the state from ${since} ago. Reconnecting …`,
  };
}

/**
 * Includes the token only if the agent is on the same host, as in a lab. Otherwise another machine could have taken
 * over a dead agent's address, and its page could read the token.
 */
function addressOf(agent: string, token: string): string {
  return new URL(agent).hostname === location.hostname ? `${agent}/#token=${token}` : agent;
}

export function createHeadline(): (view: ClusterView, passedMs: number, contact: Contact) => void {
  const headline = html('p', { class: 'headline', role: 'status' });
  const details = html('p', { class: 'details' });
  const command = html('code', { id: 'again' });
  const elsewhere = html('p', { id: 'elsewhere', class: 'details' }, 'Open the console of another node:');
  const consoles = html('span');
  elsewhere.append(consoles);
  byId('summary').append(headline, details, command, elsewhere);
  let token = '';
  const showConsoles = keyedList<NodeView, HTMLAnchorElement>(
    consoles,
    ({ id }) => id,
    ({ id }) => html('a', {}, id),
    (element, { agent }) => setAttributes(element, { href: addressOf(agent!, token) }),
  );
  return (view, passedMs, contact) => {
    const isStale = passedMs > STALE_AFTER_MS;
    const summary = isStale ? lostWords(view, passedMs, contact) : summarize(view, passedMs);
    const isOfLab = contact.isGone && contact.again !== null;
    document.body.classList.toggle('stale', isStale);
    document.title = `${summary.headline} · ${view.cluster}`;
    setAttributes(byId('summary'), { class: summary.tone });
    setText(headline, summary.headline);
    setText(details, summary.details);
    setText(command, contact.again ?? '');
    command.hidden = !isStale || !isOfLab || passedMs <= LAB_OVER_MS;
    setText(byId('connection'), isStale ? 'Not connected' : `Live from the agent of ${view.node}`);
    const others = view.nodes.filter(({ id, agent }) => id !== view.node && agent?.startsWith('http'));
    // When a lab stops, its other agents stop too.
    elsewhere.hidden = !isStale || isOfLab || others.length === 0;
    ({ token } = contact);
    showConsoles(others);
  };
}
