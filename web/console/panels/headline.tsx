// The headline and its detail line: the cluster's health, or a notice that the agent or lab is unreachable.

import { render } from 'preact';
import type { ClusterView } from '../../../agent/api.ts';
import { byId, setAttributes, setText } from '../../shared/dom.ts';
import { formatCoarseDuration } from '../format.ts';
import { STALE_AFTER_MS } from '../pages/pacing.ts';
import { Cell } from '../pages/state.ts';
import { type Summary, summarize } from '../problems.ts';

/** A running lab restarts an exited agent within this time. */
const LAB_RESTART_MS = 5_000;

/** The other pages repeat the headline beside their titles. */
export const shownSummary = new Cell<Summary | null>(null);

export interface ConnectionState {
  /** Whether the agent's address refuses connections. */
  readonly isUnreachable: boolean;
  /** The command that restarts the agent's lab, or null outside a lab. */
  readonly restartCommand: string | null;
  readonly token: string;
}

/** The page can reach only its own agent, so it cannot tell whether the other agents, or a whole lab, have stopped too. */
function disconnectedSummary(view: ClusterView, elapsedMs: number, { token }: ConnectionState): Summary {
  return {
    tone: 'bad',
    headline: `Cannot reach the agent of ${view.node}`,
    details: `This is the state from ${formatCoarseDuration(elapsedMs)} ago. Reconnecting …`,
    otherConsoles: view.nodes.flatMap(({ id, agent }) =>
      id !== view.node && agent?.startsWith('http') ? { node: id, url: consoleUrl(agent, token) } : [],
    ),
  };
}

/**
 * Includes the token only if the agent is on the same host, as in a lab. Otherwise another machine could have taken
 * over a dead agent's address, and its page could read the token.
 */
function consoleUrl(agent: string, token: string): string {
  const page = `${agent}${location.pathname}`;
  return new URL(agent).hostname === location.hostname ? `${page}#token=${token}` : page;
}

export function OtherConsoles({ consoles = [] }: { readonly consoles: Summary['otherConsoles'] }) {
  if (consoles.length === 0) return null;
  return (
    <span class="elsewhere">
      Open the console of another node:
      {consoles.map(({ node, url }) => (
        <a key={node} href={url}>
          {node}
        </a>
      ))}
    </span>
  );
}

export function drawHeadline(view: ClusterView, elapsedMs: number, connection: ConnectionState): void {
  const isStale = elapsedMs > STALE_AFTER_MS;
  const summary = isStale ? disconnectedSummary(view, elapsedMs, connection) : summarize(view, elapsedMs);
  if (JSON.stringify(summary) !== JSON.stringify(shownSummary.value)) shownSummary.set(summary);
  const mayLabHaveStopped =
    connection.isUnreachable && connection.restartCommand !== null && elapsedMs > LAB_RESTART_MS;
  document.body.classList.toggle('stale', isStale);
  const page = document.querySelector('nav [aria-current]:not([data-page="cluster"])')?.textContent;
  document.title = [...(page ? [page] : []), summary.headline, view.cluster].join(' · ');
  setAttributes(byId('summary'), { class: `${summary.tone}${summary.hasLeader ? ' led' : ''}` });
  setText(byId('connection'), isStale ? 'Not connected' : `Live from the agent of ${view.node}`);
  render(
    <>
      <p class="headline" role="status">
        {summary.headline}
      </p>
      <p class="details">
        <span class="level">{summary.details}</span>
        {summary.counters && ` · ${summary.counters}`} <OtherConsoles consoles={summary.otherConsoles} />
      </p>
      {mayLabHaveStopped && (
        <p class="details">
          If you have stopped the lab, restart it with <code id="again">{connection.restartCommand}</code>
        </p>
      )}
    </>,
    byId('summary'),
  );
}
