// The headline and its detail line: the cluster's health, or a notice that the agent or lab is unreachable.

import { render } from 'preact';
import type { ClusterView } from '../../../agent/api.ts';
import { byId, setAttributes, setText } from '../../shared/dom.ts';
import { formatCoarseDuration } from '../format.ts';
import { STALE_AFTER_MS } from '../pages/pacing.ts';
import { Cell } from '../pages/state.ts';
import { type Summary, summarize } from '../problems.ts';

/** A running lab restarts an exited agent within this time. */
const LAB_STOPPED_AFTER_MS = 5_000;

/** The other pages repeat the headline beside their titles. */
export const shownSummary = new Cell<Summary | null>(null);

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
      details: `This is the state from ${since} ago. The page resumes when the lab restarts.`,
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
  if (JSON.stringify(summary) !== JSON.stringify(shownSummary.value)) shownSummary.set(summary);
  const isLabDown = connection.isUnreachable && connection.restartCommand !== null;
  const hasLabStopped = isLabDown && elapsedMs > LAB_STOPPED_AFTER_MS;
  document.body.classList.toggle('stale', isStale);
  const page = document.querySelector('nav [aria-current]:not([data-page="cluster"])')?.textContent;
  document.title = [...(page ? [page] : []), summary.headline, view.cluster].join(' · ');
  setAttributes(byId('summary'), { class: `${summary.tone}${summary.hasLeader ? ' led' : ''}` });
  setText(byId('connection'), isStale ? 'Not connected' : `Live from the agent of ${view.node}`);
  const others = view.nodes.filter(({ id, agent }) => id !== view.node && agent?.startsWith('http'));
  render(
    <>
      <p class="headline" role="status">
        {summary.headline}
      </p>
      <p class="details" title={summary.details}>
        <span class="level">{summary.details}</span>
        {summary.counters && ` · ${summary.counters}`}
        {hasLabStopped && ' To restart it, run:'}
      </p>
      <code id="again" hidden={!hasLabStopped}>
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
