/** The rules for a single node: its server, its disk and its machine. */

import { compactDuration } from '../../host/parsing/durations.ts';
import type { Facts, NodeFacts, ServerFacts } from '../facts.ts';
import { LIMITS } from '../limits.ts';
import { agentOf, causeAt, type Finding, linksOf, type Rule, runs, serverOf, when } from './finding.ts';

/** Makes a rule of the findings on one node. */
const onEachNode =
  (find: (node: NodeFacts, facts: Facts, earlier: readonly Finding[]) => Finding[]): Rule =>
  (facts, earlier) =>
    facts.nodes.flatMap((node) => find(node, facts, earlier).map((found) => ({ ...found, node: node.id })));

export const hasDiskStalled = (server: Pick<ServerFacts, 'diskStalledMs'> | undefined): boolean =>
  (server?.diskStalledMs ?? 0) > LIMITS.disk.stalledMs;

export const isDiskBusy = ({ diskStalledMs = 0 }: Pick<ServerFacts, 'diskStalledMs'>): boolean =>
  diskStalledMs > LIMITS.disk.busyMs;

/** `slowSyncs` is the number of syncs over LIMITS.disk.slowMs, and `meanMs` the mean of all. */
export const isDiskSlow = (slowSyncs: number, meanMs: number): boolean =>
  slowSyncs >= LIMITS.disk.slowSyncs && meanMs > LIMITS.disk.slowMs;

export const disks: Rule = onEachNode((node) => {
  const { isDiskReadOnly, space, diskStalledMs = 0 } = serverOf(node) ?? {};
  const { slowSyncs = 0, syncMs = Infinity, syncP99Ms = 0, ...agent } = agentOf(node) ?? {};
  const { alertMs, alertStalledMs } = LIMITS.disk;
  const isInFlight = isDiskBusy({ diskStalledMs });
  const isSlow = isDiskSlow(slowSyncs + Number(isInFlight), isInFlight ? diskStalledMs : syncMs);
  const reachesAlert = syncP99Ms > alertMs || diskStalledMs > alertStalledMs;
  const refused = space === 'full' ? 'nothing can be written' : 'appends are refused';
  return [
    ...when(serverOf(node) ? isDiskReadOnly : agent.isDiskReadOnly, { code: 'disk-read-only' }),
    ...when(space !== undefined, { code: 'disk-full', detail: refused }),
    ...(hasDiskStalled(serverOf(node))
      ? [
          {
            code: 'disk-stalled',
            detail: `an operation has taken ${compactDuration(diskStalledMs)}`,
          } as const,
        ]
      : when(isSlow || reachesAlert, {
          code: 'disk-slow',
          isBelowAlert: !reachesAlert,
          cause: isSlow ? undefined : 'alert-only',
        })),
  ];
});

export const machines: Rule = onEachNode((node) => {
  const { crashes = 0, reboots = 0, loopLagMs = 0, celsius = 0, ...agent } = agentOf(node) ?? {};
  const { aheadMs = 0, forMs = 0 } = node.clock ?? {};
  const isLate = loopLagMs >= LIMITS.loopLagMs;
  return [
    ...when(crashes + reboots >= LIMITS.crashes.count, {
      code: reboots > crashes ? 'node-rebooting' : 'server-crashing',
      detail: `${crashes + reboots} unclean exits within an hour`,
    }),
    ...when(isLate || agent.isStarved, {
      code: 'cpu-starved',
      detail: isLate ? `it runs ${compactDuration(loopLagMs)} late` : undefined,
      cause: agent.isStarved && node.server === 'silent' ? 'server-starved' : undefined,
    }),
    ...when((agent.repeatedShare ?? 0) >= LIMITS.repeats.share, { code: 'missed-responses' }),
    ...when((agent.internalErrors ?? 0) > 0, { code: 'internal-errors' }),
    ...when((agent.socketDropsPerSecond ?? 0) > LIMITS.socketDropsPerSecond, { code: 'socket-drops' }),
    ...when(agent.hasUnderVoltage, { code: 'under-voltage' }),
    ...when(celsius > LIMITS.celsius, { code: 'hot-board', detail: `${Math.round(celsius)} °C` }),
    ...when(agent.isGatewayDown, { code: 'gateway-down' }),
    ...when(forMs >= LIMITS.clock.forMs, {
      code: 'clock-wrong',
      detail: `it is ${compactDuration(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead' : 'behind'}`,
    }),
  ];
});

export const faults: Rule = ({ faults = [], injected }) => [
  ...faults.flatMap(({ expiresInMs, node, kind, peer }) =>
    when(-expiresInMs > LIMITS.faultOverdueMs, { code: 'fault-overdue', node, kind, peer }),
  ),
  ...when(injected !== undefined, { code: 'fault-injected', ...injected }),
];

function down(node: NodeFacts, facts: Facts, earlier: readonly Finding[]): Finding {
  const { id } = node;
  const agent = agentOf(node);
  if (facts.faults?.some((fault) => fault.node === id && fault.kind === 'pause'))
    return { code: 'server-paused' };
  if (agent?.isStarved) return { code: 'server-starved' };
  return {
    code: 'node-down',
    cause: causeAt(earlier, ['disk-read-only', 'wrong-key'], id),
    remedy:
      agent &&
      'the machine is on, because its agent responds. Run sudo bramble doctor there, which finds a stopped server, a firewall or a new address',
    // A node with an empty disk cannot join without a leader.
    hint: facts.leader === null ? undefined : 'If it is dead, join a new node with its name and address',
  };
}

/** A server that works for its agent or its peers, but not for the command that has collected the facts. */
function silentToClient({ id }: NodeFacts, facts: Facts, earlier: readonly Finding[]): Finding {
  const links = linksOf(facts).filter(({ peer }) => peer === id);
  const cause = causeAt(
    earlier,
    ['cpu-starved', 'wrong-key'],
    id,
    ...links.flatMap((link) => (link.hasOtherKey ? link.node : [])),
  );
  const roundTripsMs = links.flatMap(({ peakRoundTripMs }) => peakRoundTripMs ?? []);
  // A firewall does not delay the other servers' probes.
  if (cause === undefined && roundTripsMs.length > 0 && Math.min(...roundTripsMs) >= LIMITS.loopLagMs)
    return {
      code: 'cpu-starved',
      text: `${id} responds late to the other servers too, so it is starved of CPU or has a slow link`,
    };
  return { code: 'client-blocked', cause };
}

/** Whether it is long since a datagram of the node has arrived. A follower alone would mistake a cut link for that. */
function isUnheard({ id }: NodeFacts, facts: Facts): boolean {
  const links = linksOf(facts).filter(({ peer }) => peer === id);
  const hasWitness =
    facts.leader === null
      ? links.length > 0
      : links.some(({ node }) => node === facts.leader) || links.length > 1;
  return hasWitness && links.every(({ silentMs }) => silentMs >= LIMITS.silence.unreachableMs);
}

export const outages: Rule = onEachNode((node, facts, earlier) => {
  const { server, agent, isSilentToClient } = node;
  if (server === 'silent' && agentOf(node)) return [down(node, facts, earlier)];
  if (runs(facts, node))
    return [
      ...when(agent === 'silent', { code: 'agent-down' }),
      ...(isSilentToClient ? [silentToClient(node, facts, earlier)] : []),
    ];
  if (server === 'silent' || (agent === 'silent' && !facts.isForPrometheus))
    return [down(node, facts, earlier)];
  return when(isUnheard(node, facts), { code: 'node-unreachable' });
});

export const lag: Rule = onEachNode((node, _, earlier) => {
  const { upMs = 0, links = [] } = serverOf(node) ?? {};
  const isCatchingUp = upMs < LIMITS.silence.unreachableMs || links.some(({ wasCut }) => wasCut);
  const cause = causeAt(
    earlier,
    ['wrong-key', 'disk-read-only', 'disk-stalled', 'disk-full', 'node-cut-off', 'link-cut'],
    node.id,
  );
  return when((node.lagEntries ?? 0) > 0, {
    code: 'follower-lagging',
    detail: `${node.lagEntries} entries`,
    cause: cause ?? (isCatchingUp ? 'alert-only' : undefined),
  });
});
