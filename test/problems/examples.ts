// Made-up facts: a healthy cluster, ways to change it, and one example of each problem that a rule finds.

import type { Unit } from '#service-manager/status/facts.ts';
import type {
  AgentFacts,
  Facts,
  LinkFacts,
  NodeFacts,
  ServerFacts,
  ServiceFacts,
} from '../../problems/facts.ts';
import type { Code } from '../../problems/table.ts';

export type Change = (facts: Facts) => Facts;

/** n1 leads. */
export function healthy(size = 3): Facts {
  const ids = Array.from({ length: size }, (_, at) => `n${at + 1}`);
  const link = { silentMs: 100, roundTripMs: 1, peakRoundTripMs: 1, recentLoss: 0 };
  const nodes = ids.map((id): NodeFacts => {
    const links = ids.flatMap((peer) => (peer === id ? [] : { peer, ...link }));
    const server = { leader: 'n1', term: 2, upMs: 600_000, links, ...(id === 'n1' && { unreachable: [] }) };
    return { id, isVoter: true, server, agent: { leaderChanges: 0 }, units: [] };
  });
  return { cluster: 'bramble', leader: 'n1', nodes };
}

export const all =
  (...changes: Change[]): Change =>
  (facts) =>
    changes.reduce((result, change) => change(result), facts);
export const cluster = (...changes: Change[]): Facts => all(...changes)(healthy());
export const set =
  (fields: Partial<Facts>): Change =>
  (facts) => ({ ...facts, ...fields });

/** `id` may be `*`, for all nodes. */
const each =
  (id: string, change: (node: NodeFacts) => Partial<NodeFacts>): Change =>
  (facts) => ({
    ...facts,
    nodes: facts.nodes.map((one) => (id === '*' || one.id === id ? { ...one, ...change(one) } : one)),
  });
export const node = (id: string, fields: Partial<NodeFacts>): Change => each(id, () => fields);
export const server = (id: string, fields: Partial<ServerFacts>): Change =>
  each(id, (one) => (typeof one.server === 'object' ? { server: { ...one.server, ...fields } } : {}));
export const agent = (id: string, fields: AgentFacts): Change =>
  each(id, (one) => (typeof one.agent === 'object' ? { agent: { ...one.agent, ...fields } } : {}));
/** What `id` measures of `peer`. */
export const link = (id: string, peer: string, fields: Partial<LinkFacts>): Change =>
  each(id, ({ server: own }) => {
    if (typeof own !== 'object') return {};
    const links = own.links.map((one) => (peer === '*' || one.peer === peer ? { ...one, ...fields } : one));
    return { server: { ...own, links } };
  });
export const linksOf = (id: string, fields: Partial<LinkFacts>): Change =>
  all(link(id, '*', fields), link('*', id, fields));

export const SILENT = {
  silentMs: 60_000,
  roundTripMs: undefined,
  peakRoundTripMs: undefined,
  recentLoss: undefined,
};
export const slow = (ms: number) => ({ roundTripMs: ms, peakRoundTripMs: ms });
export const lossy = (loss: number) => ({ loss, recentLoss: loss, minuteLoss: loss, hasLossLasted: true });

const unheard = (id: string): Change => all(link('*', id, SILENT), server('n1', { unreachable: [id] }));
export const stopped = (id: string): Change => all(unheard(id), node(id, { server: 'silent' }));
export const unplugged = (id: string): Change =>
  all(unheard(id), node(id, { server: 'unknown', agent: 'silent' }));
export const cutOff = (id: string): Change =>
  all(unheard(id), link(id, '*', SILENT), server(id, { leader: null }));
export const leaderless: Change = all(
  set({ leader: null }),
  server('*', { leader: null, unreachable: undefined }),
);
export const withoutMajority: Change = all(stopped('n2'), stopped('n3'), leaderless);

export const ADDRESS = '10.0.0.83';
const UNIT = { kind: 'address', name: ADDRESS, state: 'running', reason: null, hasAddress: false } as const;
export const unit = (id: string, fields: Partial<Unit> = {}): Change =>
  node(id, { units: [{ ...UNIT, ...fields }] });
/** n1 holds the address, and the others stand by. */
export const address: Change = all(unit('*'), unit('n1', { hasAddress: true }));
export const ELECTION = { kind: 'election', name: 'web' } as const;
export const service = (fields: Partial<ServiceFacts>): Change =>
  set({ services: [{ ...ELECTION, level: 'ok', state: 'ok', holder: 'n1', ...fields }] });

const made = { node: 'n1', ageMs: 200_000_000 };
const backups = (fields: Partial<NonNullable<Facts['backups']>>): Change =>
  set({
    backups: { newest: made, newestCopy: made, haveCopiesEnded: false, overdue: [], failures: [], ...fields },
  });
const fault = (kind: string, expiresInMs: number): Change =>
  set({ faults: [{ node: 'n3', kind, peer: 'none', expiresInMs }] });
const exported = (code: Code): Change =>
  set({ monitoring: { state: 'watching', found: [{ code, node: 'n3' }] } });
export const keys = (used: number): Change =>
  server('*', { tables: [{ table: 'keys', used, limit: 1_000, unit: 'entries' }] });

/** Each reaches the threshold of its alert. Only Prometheus can tell that an agent is outdated. */
export const EXAMPLES: Readonly<Record<Exclude<Code, 'agent-outdated'>, Facts>> = {
  'two-leaders': cluster(server('n2', { leader: 'n2' })),
  'no-leader': cluster(leaderless),
  'majority-lost': cluster(withoutMajority),
  'writes-stalled': cluster(set({ writeStallMs: 20_000 })),
  'writes-late': cluster(agent('n1', { areWritesLate: true })),
  'second-cluster': cluster(
    set({ otherServers: [{ node: 'n4', address: '10.0.0.4:7700', relation: 'outdated' }] }),
  ),
  'not-serving': cluster(server('n1', { isNotServing: true })),
  'table-full': cluster(keys(1_000)),
  'table-nearly-full': cluster(keys(900)),
  'no-tolerance': cluster(stopped('n3')),
  'leader-flapping': cluster(agent('*', { leaderChanges: 4 })),
  'slow-failover': cluster(set({ slowFailover: { text: 'the cluster is slow', remedy: 'raise the TTL' } })),
  'disk-read-only': cluster(stopped('n3'), agent('n3', { isDiskReadOnly: true })),
  'wrong-key': cluster(cutOff('n3'), linksOf('n3', { hasOtherKey: true })),
  'node-down': cluster(stopped('n3')),
  'server-paused': cluster(stopped('n3'), fault('pause', 9_000)),
  'disk-stalled': cluster(server('n3', { diskStalledMs: 20_000 })),
  'disk-full': cluster(server('n3', { space: 'full' })),
  'server-crashing': cluster(agent('n3', { crashes: 5 })),
  'node-rebooting': cluster(agent('n3', { reboots: 3 })),
  'cpu-starved': cluster(agent('n3', { loopLagMs: 900 })),
  'disk-slow': cluster(agent('n3', { slowSyncs: 9, syncMs: 700, syncP99Ms: 900 })),
  'disk-nearly-full': cluster(exported('disk-nearly-full')),
  'follower-lagging': cluster(node('n3', { lagEntries: 500 })),
  'missed-responses': cluster(agent('n1', { repeatedShare: 0.3 })),
  'internal-errors': cluster(agent('n1', { internalErrors: 1 })),
  'under-voltage': cluster(agent('n3', { hasUnderVoltage: true })),
  'hot-board': cluster(agent('n3', { celsius: 85 })),
  'clock-wrong': cluster(node('n3', { clock: { aheadMs: -259_200_000, forMs: 300_000 } })),
  'clock-unsynchronised': cluster(exported('clock-unsynchronised')),
  'gateway-down': cluster(agent('n3', { isGatewayDown: true })),
  'fault-overdue': cluster(fault('slow-disk', -20_000)),
  'fault-injected': cluster(set({ injected: { text: 'somebody has injected a fault', remedy: 'clear it' } })),
  'node-cut-off': cluster(cutOff('n3')),
  'node-unreachable': cluster(unplugged('n3'), node('n3', { agent: 'unknown' })),
  'link-cut': cluster(link('n2', 'n3', SILENT)),
  'client-blocked': cluster(node('n3', { isSilentToClient: true })),
  'node-slow': cluster(linksOf('n3', slow(80))),
  'link-slow': cluster(link('n2', 'n3', slow(1_500))),
  'node-lossy': cluster(linksOf('n3', lossy(0.05))),
  'link-lossy': cluster(link('n2', 'n3', lossy(0.3))),
  'socket-drops': cluster(agent('n3', { socketDropsPerSecond: 5 })),
  'address-unheld': cluster(unit('*')),
  'address-conflict': cluster(address, unit('n1', { hasAddress: true, conflict: '02:00:00:00:00:09' })),
  'service-down': cluster(withoutMajority, unit('*', ELECTION)),
  'job-overdue': cluster(service({ kind: 'job', name: 'report', level: 'failure', state: 'overdue' })),
  'service-failure': cluster(service({ level: 'failure', state: 'failing' })),
  'address-pinned': cluster(address, unit('n1', { hasAddress: true, isPermanent: true })),
  'address-last-resort': cluster(address, unit('n1', { hasAddress: true, state: 'unhealthy' })),
  'address-no-standby': cluster(unit('n1', { hasAddress: true })),
  'unit-failed': cluster(address, unit('n3', { state: 'failed' })),
  'unit-stopped': cluster(address, unit('n3', { state: 'stopped' })),
  'unit-unhealthy': cluster(address, unit('n3', { state: 'unhealthy' })),
  'folder-unsaved': cluster(service({ level: 'warning', state: 'not saved' })),
  'folder-disk-failing': cluster(service({ level: 'warning', state: 'disk failing', failingDisks: ['n3'] })),
  'service-rescued': cluster(unit('n1', { ...ELECTION, rescue: { startedAt: 0, isRunning: true } })),
  'service-crashing': cluster(service({ level: 'warning', state: 'crashing', crashes: 3 })),
  'service-starting': cluster(service({ state: 'starting', startingMs: 90_000 })),
  'service-warning': cluster(service({ level: 'warning', state: 'newer files' })),
  'service-stopped': cluster(service({ state: 'stopped', stoppedMsAgo: 5_000 })),
  'agent-down': cluster(node('n3', { server: 'unknown', agent: 'silent' })),
  'prometheus-down': cluster(set({ monitoring: { state: 'down', found: [] } })),
  'prometheus-blind': cluster(set({ monitoring: { state: 'blind', found: [] } })),
  'exporter-down': cluster(exported('exporter-down')),
  'backup-too-old': cluster(backups({ overdue: ['local'] })),
  'backup-not-copied': cluster(backups({ haveCopiesEnded: true })),
  'backup-failed': cluster(backups({ failures: [{ node: 'n3', step: 'local' }] })),
};
