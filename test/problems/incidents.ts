// For each row of the table, a made-up cluster of three nodes that has that problem.

import type { ClusterBackups } from '../../problems/backups.ts';
import type {
  AgentFacts,
  Facts,
  LinkFacts,
  NodeFacts,
  ServerFacts,
  ServiceFacts,
} from '../../problems/facts.ts';
import type { Code } from '../../problems/table.ts';
import type { Unit } from '../../service-manager/status/facts.ts';

export interface Incident {
  /** What every agent knows. */
  readonly facts: Facts;
  /** The expected place. The cluster's name is left out. */
  readonly where: string;
  /** Further samples from the node n3, by `name` or `name,label="value"`. */
  readonly samples?: Readonly<Record<string, number>>;
}

const IDS = ['n1', 'n2', 'n3'];
const CLUSTER = '';
const VIP = '10.0.0.53';
const SILENT = { silentMs: 60_000 };

interface Change {
  readonly leader?: string | null;
  /** The changes of n3, or of the nodes in `on`. */
  readonly server?: Partial<ServerFacts>;
  readonly agent?: AgentFacts;
  readonly node?: Partial<NodeFacts>;
  readonly on?: readonly string[];
  /** What `node` measures of the datagrams from `peer`. */
  readonly link?: (node: string, peer: string) => Partial<LinkFacts> | false;
  readonly facts?: Partial<Facts>;
}

export function cluster({ leader = 'n1', on = ['n3'], link, ...change }: Change = {}): Facts {
  const nodes = IDS.map((id): NodeFacts => {
    const links = IDS.filter((peer) => peer !== id).map(
      (peer): LinkFacts => ({
        peer,
        silentMs: 50,
        roundTripMs: 1,
        peakRoundTripMs: 1,
        recentLoss: 0,
        ...link?.(id, peer),
      }),
    );
    const unreachable =
      id === leader ? links.flatMap(({ peer, silentMs }) => (silentMs > 50 ? peer : [])) : undefined;
    const { server, agent = {}, node } = on.includes(id) ? change : ({} as Change);
    const running = { leader, term: 5, upMs: 1e6, links, unreachable, ...server };
    return { id, isVoter: true, server: running, agent, units: [], ...node };
  });
  return { cluster: CLUSTER, leader, nodes, ...change.facts };
}

const at = (where: string, change: Change, samples?: Incident['samples']): Incident => ({
  where,
  facts: cluster(change),
  ...(samples && { samples }),
});
const onN3 = (change: Change, samples?: Incident['samples']): Incident => at('n3', change, samples);

const fromN3 = (facts: Partial<LinkFacts>) => (_: string, peer: string) => peer === 'n3' && facts;
const withN3 = (facts: Partial<LinkFacts>) => (node: string, peer: string) =>
  [node, peer].includes('n3') && facts;
const n2ToN3 = (facts: Partial<LinkFacts>) => (node: string, peer: string) =>
  node === 'n3' && peer === 'n2' && facts;
const SLOW = { roundTripMs: 2_000, peakRoundTripMs: 2_000 };
const LOSSY = { loss: 0.3, recentLoss: 0.3, minuteLoss: 0.3, hasLossLasted: true };
const NO_DAMAGE = { damaged: 0, lostRecords: 0, lost: [], repairs: 0 };
const STOPPED: Change = { node: { server: 'silent' }, link: fromN3(SILENT) };

const table = (used: number): Change => ({
  on: IDS,
  server: { tables: [{ table: 'keys', used, limit: 100, unit: 'entries' }] },
});
const exporterFinds = (code: Code): Change => ({
  facts: { monitoring: { state: 'watching', found: [{ code, node: 'n3' }] } },
});

function backups(change: Partial<ClusterBackups>): Change {
  const made = { node: 'n3', ageMs: 3e8 };
  const none = { newest: made, newestCopy: made, haveCopiesEnded: false, overdue: [], failures: [] };
  return { facts: { backups: { ...none, ...change } } };
}

/** Each node's unit of one service, in order. */
function units(kind: Unit['kind'], changes: readonly Partial<Unit>[], change: Change = {}): Facts {
  const facts = cluster(change);
  const unit: Unit = {
    kind,
    name: kind === 'address' ? VIP : 'web',
    state: 'running',
    reason: null,
    hasAddress: false,
  };
  return {
    ...facts,
    nodes: facts.nodes.map((node, index) => ({
      ...node,
      units: index < changes.length ? [{ ...unit, ...changes[index] }] : [],
    })),
  };
}
const address = (where: string, ...changes: Partial<Unit>[]): Incident => ({
  where,
  facts: units('address', changes),
});
const HELD = { hasAddress: true };
const VIP_ON_N3 = `${VIP} on n3`;

const service = (verdict: Partial<ServiceFacts>, where = 'web'): Incident =>
  at(where, {
    facts: { services: [{ kind: 'election', name: 'web', level: 'ok', state: 'ok', ...verdict }] },
  });

export const INCIDENTS: Readonly<Record<Code, Incident>> = {
  'two-leaders': at(CLUSTER, { server: { leader: 'n3' } }),
  'no-leader': at(CLUSTER, { leader: null }),
  'majority-lost': at(CLUSTER, {
    leader: null,
    on: ['n2', 'n3'],
    node: { server: 'silent' },
    link: () => SILENT,
  }),
  'writes-stalled': at(CLUSTER, { facts: { writeStallMs: 20_000 } }),
  'writes-late': at(CLUSTER, { on: ['n1'], agent: { areWritesLate: true } }),
  'second-cluster': at('n4', {
    facts: { otherServers: [{ node: 'n4', address: 'n4:1', relation: 'outdated' }] },
  }),
  'not-serving': at('n1', { on: ['n1'], server: { isNotServing: true } }),
  'records-lost': at('readings', {
    on: ['n1'],
    server: {
      disk: {
        ...NO_DAMAGE,
        damaged: 1,
        lostRecords: 1,
        lost: [{ log: 'readings', start: 0, from: 7, to: 8 }],
      },
    },
  }),
  'table-full': at('keys', table(100)),
  'table-nearly-full': at('keys', table(90)),
  'no-tolerance': at(CLUSTER, STOPPED),
  'leader-flapping': at(CLUSTER, { on: IDS, agent: { leaderChanges: 9 } }),
  'slow-failover': at(CLUSTER, {}, { lasting_sync_ms: 5_000 }),

  'disk-read-only': onN3({ ...STOPPED, agent: { isDiskReadOnly: true } }),
  'wrong-key': onN3({ server: { leader: null }, link: withN3({ ...SILENT, hasOtherKey: true }) }),
  'node-down': onN3({ node: { server: 'silent', agent: 'silent' }, link: fromN3(SILENT) }),
  'server-paused': onN3({
    ...STOPPED,
    facts: { faults: [{ node: 'n3', kind: 'pause', peer: '', expiresInMs: 1e6 }] },
  }),
  'server-starved': onN3({ ...STOPPED, node: { server: 'silent', agent: { isStarved: true } } }),
  'disk-stalled': onN3({ server: { diskStalledMs: 20_000 } }),
  'disk-full': onN3({ server: { space: 'low' } }),
  'disk-damaged': onN3({ server: { disk: { ...NO_DAMAGE, damaged: 2 } } }),
  'disk-repaired': onN3({ server: { disk: { ...NO_DAMAGE, repairs: 2, repairedMsAgo: 60_000 } } }),
  'server-crashing': onN3({ agent: { crashes: 5 } }),
  'node-rebooting': onN3({ agent: { reboots: 5 } }),
  'cpu-starved': onN3({ agent: { loopLagMs: 2_000 } }),
  'disk-slow': onN3({ agent: { slowSyncs: 9, syncMs: 900, syncP99Ms: 900 } }),
  'disk-nearly-full': onN3(exporterFinds('disk-nearly-full'), {
    'node_filesystem_avail_bytes,fstype="ext4",mountpoint="/"': 5,
    'node_filesystem_size_bytes,fstype="ext4",mountpoint="/"': 100,
  }),
  'follower-lagging': onN3({ node: { lagEntries: 500 } }),
  'missed-responses': onN3({ agent: { repeatedShare: 0.5 } }),
  'internal-errors': onN3({ agent: { internalErrors: 1 } }),
  'under-voltage': onN3({ agent: { hasUnderVoltage: true } }),
  'hot-board': onN3({ agent: { celsius: 85 } }, { 'node_thermal_zone_temp,type="cpu-thermal"': 85 }),
  'clock-wrong': onN3({ node: { clock: { aheadMs: -3 * 86_400_000, forMs: 600_000 } } }),
  'clock-unsynchronised': onN3(exporterFinds('clock-unsynchronised'), { node_timex_sync_status: 0 }),
  'gateway-down': onN3({ agent: { isGatewayDown: true } }),
  'fault-overdue': onN3({
    facts: { faults: [{ node: 'n3', kind: 'delay', peer: 'n2', expiresInMs: -60_000 }] },
  }),
  'fault-injected': at(CLUSTER, {
    facts: { faults: [{ node: 'n3', kind: 'delay', peer: 'n2', expiresInMs: 1e6 }] },
  }),

  'node-cut-off': onN3({ server: { leader: null }, link: withN3(SILENT) }),
  'node-unreachable': onN3({ node: { server: 'unknown', agent: 'unknown' }, link: fromN3(SILENT) }),
  'link-cut': at('n2 → n3', { link: n2ToN3(SILENT) }),
  'client-blocked': onN3({ node: { isSilentToClient: true } }),
  'node-slow': onN3({ link: withN3(SLOW) }),
  'link-slow': at('n3 → n2', { link: n2ToN3(SLOW) }),
  'node-lossy': onN3({ link: withN3(LOSSY) }),
  'link-lossy': at('n2 → n3', { link: n2ToN3(LOSSY) }),
  'socket-drops': onN3({ agent: { socketDropsPerSecond: 9 } }),

  'address-unheld': address(VIP, {}, {}),
  'address-conflict': address(VIP, {}, {}, { ...HELD, conflict: '02:00:00:00:00:0a' }),
  'service-down': { where: 'web', facts: units('election', [{}, {}], { leader: null }) },
  'job-overdue': service({ kind: 'job', level: 'failure', state: 'overdue' }),
  'service-failure': service({ level: 'failure', state: 'failing' }),
  'address-pinned': address(VIP_ON_N3, {}, {}, { ...HELD, isPermanent: true }),
  'address-last-resort': address(VIP_ON_N3, {}, {}, { ...HELD, state: 'unhealthy' }),
  'address-no-standby': address(VIP, HELD),
  'unit-failed': address(VIP_ON_N3, HELD, {}, { state: 'failed' }),
  'unit-stopped': address(VIP_ON_N3, HELD, {}, { state: 'stopped' }),
  'unit-unhealthy': address(VIP_ON_N3, HELD, {}, { state: 'unhealthy' }),
  'folder-unsaved': service({ level: 'warning', state: 'not saved' }),
  'folder-disk-failing': service(
    { level: 'warning', state: 'disk failing', failingDisks: ['n3'] },
    'web on n3',
  ),
  'service-rescued': {
    where: 'web on n3',
    facts: units('election', [{}, {}, { rescue: { startedAt: 1, isRunning: true } }]),
  },
  'service-crashing': service({ level: 'warning', state: 'crashing', crashes: 5 }),
  'service-starting': service({ state: 'starting', holder: 'n3', startingMs: 120_000 }, 'web on n3'),
  'service-warning': service({ level: 'warning', state: 'newer files' }),
  'service-stopped': service({ state: 'stopped', stoppedMsAgo: 1 }),

  'agent-down': onN3({ node: { agent: 'silent' } }),
  'agent-outdated': onN3(
    { node: { agent: 'unknown' } },
    { up: 1, bramble_server_up: 1, bramble_has_leader: 1 },
  ),
  'prometheus-down': at(CLUSTER, { facts: { monitoring: { state: 'down', found: [] } } }),
  'prometheus-blind': at(CLUSTER, { facts: { monitoring: { state: 'blind', found: [] } } }),
  'notifications-failing': at(
    'Alertmanager',
    {
      facts: {
        monitoring: { state: 'watching', found: [{ code: 'notifications-failing', kind: 'Alertmanager' }] },
      },
    },
    { 'up,job="bramble-alertmanager"': 0 },
  ),
  'exporter-down': onN3(exporterFinds('exporter-down'), { 'up,job="node"': 0 }),
  'backup-too-old': at('local', backups({ overdue: ['local'] }), {
    'bramble_backup_last_success_timestamp_seconds,location="local"': -1e6,
    bramble_backup_max_age_seconds: 3_600,
  }),
  'backup-not-copied': at(CLUSTER, backups({ haveCopiesEnded: true })),
  'backup-failed': onN3(backups({ failures: [{ node: 'n3', step: 'local' }] })),
};
