/** Derives timeline events from the changes between two observations of the cluster. No IO. */

import { kindsWhere } from '../../core/base/fault-kinds.ts';
import type {
  ClusterView,
  FaultView,
  HappeningKind,
  NodeReport,
  NodeView,
  PausedHolderView,
} from '../api.ts';
import { faultWords } from '../faults/describe.ts';
import { folded } from '../faults/plan/sides.ts';
import { lateNews } from './late-clients.ts';
import { stillWords } from './stall-text.ts';
import type { News } from './timeline.ts';

export interface Look {
  readonly view: ClusterView;
  readonly reports: readonly NodeReport[];
}

const news = (kind: HappeningKind, node: string | null, text: string): News => ({ kind, node, text });

/** A node under one of these faults cannot take part in an election. */
const STOPS = kindsWhere(({ stopsAll }) => stopsAll === true);

export function newsBetween(before: Look, after: Look): News[] {
  return [
    // Faults come first, since they may have caused the rest.
    ...faultNews(before.view.faults, after.view.faults),
    ...leaderNews(before.view, after.view),
    ...nodeNews(before.view, after.view),
    ...memberNews(before.view, after.view),
    ...after.reports.flatMap((report) => {
      const was = before.reports.find(({ node }) => node.id === report.node.id);
      return was === undefined ? [] : lateNews(was, report);
    }),
    ...pauseNews(before.view.scenario?.paused, after.view.scenario?.paused),
    ...standstillNews(before.view, after.view),
    ...scenarioNews(before.view, after.view),
  ];
}

function leaderNews(before: ClusterView, after: ClusterView): News[] {
  if (before.leader === after.leader) return [];
  // A fault that has just ended may still be the cause.
  const over = before.faults.filter((fault) => !after.faults.some(({ id }) => id === fault.id));
  const look = { ...after, faults: [...after.faults, ...over] };
  const why = before.leader === null ? '' : ` (${causesOf(before.leader, look)})`;
  if (after.leader === null) return [news('no-leader', before.leader, `no leader${why}`)];
  return [news('leader', after.leader, `${after.leader} is leader, term ${after.term}${why}`)];
}

/**
 * Explains why a server lost leadership: the faults that affect it, or else the problem that its agent reports. If
 * there is no leader, also lists what prevents an election. The health status `no leader` is omitted, because it is a
 * consequence.
 */
function causesOf(id: string, { faults, nodes, leader }: ClusterView): string {
  const isHurt = ({ node, peer }: FaultView): boolean => node === id || peer === id;
  const hurt = folded(faults.filter(isHurt)).map(faultWords);
  const health = nodes.find((node) => node.id === id)?.health ?? 'ok';
  const isWell = hurt.length > 0 || health === 'ok' || health === 'no leader';
  const stopped = faults.filter(
    (fault) => !isHurt(fault) && STOPS.includes(fault.kind) && fault.peer === null,
  );
  const causes = [
    ...hurt,
    ...(isWell ? [] : [`${id}: ${health}`]),
    ...(leader === null ? [...stopped.map(faultWords), ...tooFew(nodes)] : []),
  ];
  // A healthy leader on a busy machine can miss its heartbeats. From outside, that looks like a transfer.
  return causes.length > 0 ? causes.join(', ') : `${id} timed out or transferred leadership`;
}

function tooFew(nodes: readonly NodeView[]): string[] {
  const voters = nodes.filter(({ voter }) => voter);
  const answering = voters.filter(({ role }) => role !== 'unknown').length;
  // A server without a leader knows nothing about its peers, so this needs an agent on every voter.
  if (answering > voters.length / 2 || voters.some(({ agent }) => agent === null)) return [];
  return [`${answering} of ${voters.length} servers responding`];
}

/** Long enough to tolerate a few missed polls, short enough for an interactive display. */
const LOST_MS = 2_500;

function nodeNews(before: ClusterView, after: ClusterView): News[] {
  // A node that has never responded does not count as lost.
  const isLost = (heardMsAgo: number | null) => (heardMsAgo === null ? null : heardMsAgo >= LOST_MS);
  const lostBefore = new Map(before.nodes.map((node) => [node.id, isLost(node.heardMsAgo)]));
  return after.nodes.flatMap(({ id, heardMsAgo }) => {
    const lost = isLost(heardMsAgo);
    const was = lostBefore.get(id) ?? null;
    if (was === null || lost === null || was === lost) return [];
    return lost ? [news('node-lost', id, `${id} is unresponsive`)] : [news('node-back', id, `${id} is back`)];
  });
}

function memberNews(before: ClusterView, after: ClusterView): News[] {
  const voters = (view: ClusterView): string => {
    const ids = view.nodes.filter(({ voter }) => voter).map(({ id }) => id);
    return ids.join(', ');
  };
  const was = voters(before);
  const now = voters(after);
  return was === '' || now === '' || was === now ? [] : [news('members', null, `voters: ${now}`)];
}

function faultNews(earlier: readonly FaultView[], later: readonly FaultView[]): News[] {
  const [before, after] = [folded(earlier), folded(later)];
  const were = new Set(before.map(({ id }) => id));
  const are = new Set(after.map(({ id }) => id));
  const begun = after.filter(({ id }) => !were.has(id));
  const over = before.filter(({ id }) => !are.has(id));
  return [
    ...begun.map((fault) => ({ ...news('fault', fault.node, faultWords(fault)), fault })),
    ...over.map((fault) => ({ ...news('healed', fault.node, `ended: ${faultWords(fault)}`), fault })),
  ];
}

/** Reports when the lab pauses or resumes a lock holder. */
function pauseNews(was: PausedHolderView | undefined, is: PausedHolderView | undefined): News[] {
  if (was?.token === is?.token && was?.lock === is?.lock) return [];
  const words = ({ lock, token, client }: PausedHolderView): string =>
    `the holder of lock "${lock}" paused (${client}, token ${token})`;
  return [
    ...(was === undefined ? [] : [news('healed', null, `ended: ${words(was)}`)]),
    ...(is === undefined ? [] : [news('fault', null, words(is))]),
  ];
}

/** Write stalls are measured by the workload of the lab or of a scenario. */
function standstillNews({ scenario: was }: ClusterView, { scenario: is }: ClusterView): News[] {
  const standstill = is?.standstill;
  // After an outage, the agent may receive an old measurement again.
  if (standstill === undefined || was === null || was.name !== is?.name) return [];
  if (was.standstill?.faults.join() === standstill.faults.join()) return [];
  const text = `${stillWords(standstill.ms)} (${standstill.what})`;
  return [{ ...news('standstill', null, text), standstill }];
}

function scenarioNews(before: ClusterView, after: ClusterView): News[] {
  const was = before.scenario;
  const is = after.scenario;
  if (is === null || (was?.name === is.name && was.state === is.state)) return [];
  const isVerdict = is.state !== 'running' && is.state !== 'checking';
  // The lab's clients continue after a verdict, whereas a restarted scenario counts from 0.
  const goesOn = was?.name === is.name && is.operations.ok > was.operations.ok;
  if (!isVerdict && goesOn && was.state !== 'running') return [];
  return [news(isVerdict ? 'verdict' : 'scenario', null, `${is.name}: ${is.text}`)];
}
