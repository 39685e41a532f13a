/** Derives timeline events from the changes between two observations of the cluster. No IO. */

import { kindsWhere } from '../../core/base/fault-kinds.ts';
import { countOf } from '../../problems/rules/damage.ts';
import type {
  ClusterView,
  FaultView,
  NodeReport,
  NodeView,
  PausedHolderView,
  TimelineEventKind,
} from '../api.ts';
import { asRequested, requestedFaults } from '../faults/as-requested.ts';
import { describeFault } from '../faults/describe.ts';
import { staleHolderEvents } from './stale-holders.ts';
import { describeStall } from './stall-text.ts';
import type { EventDetails } from './timeline.ts';
import { isHealthy } from './view.ts';

export interface Observation {
  readonly view: ClusterView;
  readonly reports: readonly NodeReport[];
}

const event = (kind: TimelineEventKind, node: string | null, text: string): EventDetails => ({
  kind,
  node,
  text,
});

/** A node under one of these faults cannot take part in an election. */
const STOPPING_KINDS = kindsWhere(({ stopsAll }) => stopsAll === true);

export function eventsBetween(before: Observation, after: Observation): EventDetails[] {
  return [
    // Faults come first, since they may have caused the rest.
    ...faultEvents(before.view.faults, after.view.faults),
    ...leaderEvents(before.view, after.view),
    ...nodeEvents(before.view, after.view),
    ...memberEvents(before.view, after.view),
    ...repairEvents(before.view, after.view),
    ...after.reports.flatMap((report) => {
      const previous = before.reports.find(({ node }) => node.id === report.node.id);
      return previous === undefined ? [] : staleHolderEvents(previous, report);
    }),
    ...pauseEvents(before.view.scenario?.paused, after.view.scenario?.paused),
    ...stallEvents(before.view, after.view),
    ...scenarioEvents(before.view, after.view),
  ];
}

function leaderEvents(before: ClusterView, after: ClusterView): EventDetails[] {
  if (before.leader === after.leader) return [];
  // Include the faults that have just ended, because one of them may have caused the leader change.
  const ended = before.faults.filter((fault) => !after.faults.some(({ id }) => id === fault.id));
  const viewWithEndedFaults = { ...after, faults: [...after.faults, ...ended] };
  const cause = before.leader === null ? '' : ` (${leaderLossCauses(before.leader, viewWithEndedFaults)})`;
  if (after.leader === null) return [event('no-leader', before.leader, `no leader${cause}`)];
  return [event('leader', after.leader, `${after.leader} is leader, term ${after.term}${cause}`)];
}

/**
 * Explains why a server lost leadership: the faults that affect it, or else the problem that its agent reports. If
 * there is no leader, also lists what prevents an election. The ailment `no-leader` is omitted, because it is a
 * consequence.
 */
function leaderLossCauses(id: string, { faults, nodes, leader }: ClusterView): string {
  const affectsLeader = ({ node, peer, clients }: FaultView): boolean =>
    !clients && (node === id || peer === id);
  const leaderFaults = requestedFaults({ faults: faults.filter(affectsLeader) }).map(describeFault);
  const former = nodes.find((node) => node.id === id);
  const omitHealth =
    leaderFaults.length > 0 || former === undefined || isHealthy(former) || former.ailment === 'no-leader';
  const stoppingFaults = faults.filter(
    (fault) => !affectsLeader(fault) && STOPPING_KINDS.includes(fault.kind) && fault.peer === null,
  );
  const causes = [
    ...leaderFaults,
    ...(omitHealth ? [] : [`${id}: ${former.health}`]),
    ...(leader === null ? [...stoppingFaults.map(asRequested).map(describeFault), ...quorumLoss(nodes)] : []),
  ];
  // With no known cause: a healthy leader on a busy machine can miss its heartbeats, which the agent cannot distinguish
  // from a leadership transfer.
  return causes.length > 0 ? [...new Set(causes)].join(', ') : `${id} timed out or transferred leadership`;
}

function quorumLoss(nodes: readonly NodeView[]): string[] {
  const voters = nodes.filter(({ voter }) => voter);
  const respondingCount = voters.filter(({ role }) => role !== 'unknown').length;
  // Count only if every voter has an agent, because a server without a leader does not know which peers are up.
  if (respondingCount > voters.length / 2 || voters.some(({ agent }) => agent === null)) return [];
  return [`${respondingCount} of ${voters.length} servers responding`];
}

/** A node is reported as down after this long without a response. That tolerates a few missed polls. */
const NODE_DOWN_AFTER_MS = 2_500;

function nodeEvents(before: ClusterView, after: ClusterView): EventDetails[] {
  // A node that has never responded does not count as lost.
  const isLost = (heardMsAgo: number | null) =>
    heardMsAgo === null ? null : heardMsAgo >= NODE_DOWN_AFTER_MS;
  const lostBefore = new Map(before.nodes.map((node) => [node.id, isLost(node.heardMsAgo)]));
  return after.nodes.flatMap(({ id, heardMsAgo }) => {
    const lost = isLost(heardMsAgo);
    const previous = lostBefore.get(id) ?? null;
    if (previous === null || lost === null || previous === lost) return [];
    return lost ? [event('node-lost', id, `${id} is down`)] : [event('node-back', id, `${id} is up`)];
  });
}

function repairEvents(before: ClusterView, after: ClusterView): EventDetails[] {
  return after.nodes.flatMap(({ id, diskRepairs = 0 }) => {
    const previous = before.nodes.find((node) => node.id === id && node.heardMsAgo !== null);
    const count = diskRepairs - (previous?.diskRepairs ?? 0);
    if (previous === undefined || count <= 0) return [];
    return event('repair', id, `${id} repaired ${countOf(count)} on its disk`);
  });
}

function memberEvents(before: ClusterView, after: ClusterView): EventDetails[] {
  const voters = (view: ClusterView): string => {
    const ids = view.nodes.filter(({ voter }) => voter).map(({ id }) => id);
    return ids.join(', ');
  };
  const previous = voters(before);
  const current = voters(after);
  return previous === '' || current === '' || previous === current
    ? []
    : [event('members', null, `voters: ${current}`)];
}

function faultEvents(earlier: readonly FaultView[], later: readonly FaultView[]): EventDetails[] {
  const [before, after] = [requestedFaults({ faults: earlier }), requestedFaults({ faults: later })];
  const previousIds = new Set(before.map(({ id }) => id));
  const currentIds = new Set(after.map(({ id }) => id));
  const started = after.filter(({ id }) => !previousIds.has(id));
  const ended = before.filter(({ id }) => !currentIds.has(id));
  return [
    ...started.map((fault) => ({ ...event('fault', fault.node, describeFault(fault)), fault })),
    ...ended.map((fault) => ({ ...event('healed', fault.node, `ended: ${describeFault(fault)}`), fault })),
  ];
}

/** Reports when the lab pauses or resumes a lock holder. */
function pauseEvents(
  previous: PausedHolderView | undefined,
  current: PausedHolderView | undefined,
): EventDetails[] {
  if (previous?.token === current?.token && previous?.lock === current?.lock) return [];
  const describe = ({ lock, token, client }: PausedHolderView): string =>
    `the holder of lock "${lock}" paused (${client}, token ${token})`;
  return [
    ...(previous === undefined ? [] : [event('healed', null, `ended: ${describe(previous)}`)]),
    ...(current === undefined ? [] : [event('fault', null, describe(current))]),
  ];
}

/** Write stalls are measured by the workload of the lab or of a scenario. */
function stallEvents(
  { scenario: previous }: ClusterView,
  { scenario: current }: ClusterView,
): EventDetails[] {
  const standstill = current?.standstill;
  // After an outage, the agent may receive an old measurement again.
  if (standstill === undefined || previous === null || previous.name !== current?.name) return [];
  if (previous.standstill?.faults.join() === standstill.faults.join()) return [];
  const text = `${describeStall(standstill.ms)} (${standstill.what})`;
  return [{ ...event('standstill', null, text), standstill }];
}

function scenarioEvents(before: ClusterView, after: ClusterView): EventDetails[] {
  const previous = before.scenario;
  const current = after.scenario;
  if (current === null || (previous?.name === current.name && previous.state === current.state)) return [];
  const isVerdict = current.state !== 'running' && current.state !== 'checking';
  // The lab's clients continue after a verdict, whereas a restarted scenario counts from 0.
  const continues = previous?.name === current.name && current.operations.ok > previous.operations.ok;
  if (!isVerdict && continues && previous.state !== 'running') return [];
  return [event(isVerdict ? 'verdict' : 'scenario', null, `${current.name}: ${current.text}`)];
}
