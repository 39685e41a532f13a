// The headline with the line below it: how the cluster is, or that the page has lost its agent or its lab.

import type { ClusterView, NodeView } from '../../agent/api.ts';
import { byId, html, keyedList, setAttributes, setText } from '../shared/dom.ts';
import { longSpan } from './format.ts';
import { type Summary, summarize } from './summary.ts';

/** A view comes every second. After this long without one, the page says that it is behind. */
export const STALE_AFTER_MS = 3_000;
/** A lab starts an agent that has ended again within this time. */
const LAB_OVER_MS = 5_000;

/** What the page knows of its agent. */
export interface Contact {
  /** Whether no program takes connections at the agent's address. */
  readonly isGone: boolean;
  /** The command that starts the agent's lab again; null: it is part of none. */
  readonly again: string | null;
  readonly token: string;
}

function lostWords(view: ClusterView, passedMs: number, { isGone, again }: Contact): Summary {
  const since = longSpan(passedMs);
  if (isGone && again !== null && passedMs > LAB_OVER_MS) {
    return {
      tone: 'bad',
      headline: 'The lab has stopped',
      details: `This is how it was ${since} ago. The page goes on when the lab runs again. To start it, type in its terminal:`,
    };
  }
  return {
    tone: 'bad',
    headline: `No word from the agent of ${view.node}`,
    details: `What stands here was so ${since} ago. Trying again …`,
  };
}

/**
 * The link contains the token only if the agent is on the same machine, as in a lab. Otherwise another machine may
 * have taken the address of an agent that is gone, and its page could read the token.
 */
function addressOf(agent: string, token: string): string {
  return new URL(agent).hostname === location.hostname ? `${agent}/#token=${token}` : agent;
}

export function createHeadline(): (view: ClusterView, passedMs: number, contact: Contact) => void {
  const headline = html('p', { class: 'headline', role: 'status' });
  const details = html('p', { class: 'details' });
  const command = html('code', { id: 'again' });
  const elsewhere = html('p', { id: 'elsewhere', class: 'details' }, 'See it from another server:');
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
    // The other agents of a lab have ended with it.
    elsewhere.hidden = !isStale || isOfLab || others.length === 0;
    ({ token } = contact);
    showConsoles(others);
  };
}
