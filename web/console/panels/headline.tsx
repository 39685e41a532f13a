// The headline and its detail line: the cluster's health, or a notice that the agent or lab is unreachable.

import { render } from 'preact';
import type { ClusterView } from '../../../agent/api.ts';
import { byId, setAttributes, setText } from '../../shared/dom.ts';
import { formatCoarseDuration } from '../format.ts';
import { type Summary, summarize } from './summary.ts';

/** The agent sends a view every second. After this long without one, the page is marked stale. */
export const STALE_AFTER_MS = 3_000;
/** A running lab restarts an exited agent within this time. */
const LAB_STOPPED_AFTER_MS = 5_000;

export interface ConnectionState {
  /** Whether the agent's address refuses connections. */
  readonly isUnreachable: boolean;
  /** The command that restarts the agent's lab, or null outside a lab. */
  readonly restartCommand: string | null;
  readonly token: string;
}

function disconnectedSummary(
  view: ClusterView,
  elapsedMs: number,
  { isUnreachable, restartCommand }: ConnectionState,
): Summary {
  const since = formatCoarseDuration(elapsedMs);
  if (isUnreachable && restartCommand !== null && elapsedMs > LAB_STOPPED_AFTER_MS) {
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
function consoleUrl(agent: string, token: string): string {
  return new URL(agent).hostname === location.hostname ? `${agent}/#token=${token}` : agent;
}

export function drawHeadline(view: ClusterView, elapsedMs: number, connection: ConnectionState): void {
  const isStale = elapsedMs > STALE_AFTER_MS;
  const summary = isStale ? disconnectedSummary(view, elapsedMs, connection) : summarize(view, elapsedMs);
  const isLabDown = connection.isUnreachable && connection.restartCommand !== null;
  document.body.classList.toggle('stale', isStale);
  const page = document.querySelector('nav [aria-current]:not([data-page="cluster"])')?.textContent;
  document.title = [...(page ? [page] : []), summary.headline, view.cluster].join(' · ');
  setAttributes(byId('summary'), { class: summary.tone });
  setText(byId('connection'), isStale ? 'Not connected' : `Live from the agent of ${view.node}`);
  const others = view.nodes.filter(({ id, agent }) => id !== view.node && agent?.startsWith('http'));
  render(
    <>
      <p class="headline" role="status">
        {summary.headline}
      </p>
      <p class="details">{summary.details}</p>
      <code id="again" hidden={!isStale || !isLabDown || elapsedMs <= LAB_STOPPED_AFTER_MS}>
        {connection.restartCommand}
      </code>
      {/* When a lab stops, its other agents stop too. */}
      <p id="elsewhere" class="details" hidden={!isStale || isLabDown || others.length === 0}>
        Open the console of another node:
        <span>
          {others.map(({ id, agent }) => (
            <a key={id} href={consoleUrl(agent!, connection.token)}>
              {id}
            </a>
          ))}
        </span>
      </p>
    </>,
    byId('summary'),
  );
}
