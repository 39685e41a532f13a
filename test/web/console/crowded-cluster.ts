// A fake agent with seven nodes, many faults and long texts, and with data for every page.

import type { ClusterView, FaultView, NodeVitals, TimelineEvent } from '../../../agent/api.ts';
import type { LockPage, NodesView, ServicesView } from '../../../agent/console-api.ts';
import { NO_VIOLATIONS } from '../../../lab/chaos/summary.ts';
import type { RecipeFacts } from '../../../service-manager/status/facts.ts';
import { clusterView, faultView, nodeView, problemView } from '../../support/cluster-view.ts';
import { FILES, fiveServers, happening, refusal } from './fixtures.ts';

const IDS = Array.from({ length: 7 }, (_, at) => `n${at + 1}`);
const ADDRESS = '192.168.178.153';
export const LONG_NAME = 'greenhouse-north-irrigation-controller-valve-schedule';

export const FAULTS: readonly FaultView[] = [
  faultView({ id: 'cut', node: 'n1', peer: null }),
  faultView({ id: 'delay', kind: 'delay', delayMs: 10, node: 'n2', peer: 'n5' }),
  faultView({ id: 'loss', kind: 'loss', percent: 20, node: 'n3', peer: 'n7' }),
  faultView({
    id: 'clients',
    kind: 'loss',
    percent: 50,
    node: 'n4',
    peer: 'its clients',
    clients: true,
    direction: 'out',
  }),
  faultView({ id: 'disk', kind: 'slow-disk', delayMs: 1_000, node: 'n6', peer: null }),
];

const LOCK = {
  ...FILES,
  name: 'lab-1-files',
  holders: [{ ...FILES.holders[0]!, client: 'lab client 7', paused: true as const }],
  queue: [1, 2, 3].map((session) => ({
    session,
    mode: 'exclusive' as const,
    client: `lab client ${session}`,
  })),
};

export function crowdedView(changes: Partial<ClusterView> = {}): ClusterView {
  return clusterView({
    leader: 'n2',
    nodes: IDS.map((id, at) =>
      nodeView(id, { role: id === 'n2' ? 'leader' : 'follower', address: `192.168.178.${at + 101}:7700` }),
    ),
    locks: [LOCK, { name: LONG_NAME, mode: 'exclusive', holders: FILES.holders, waiters: 0, queue: [] }],
    faults: FAULTS,
    committedPerSecond: 40,
    problems: [
      problemView('node-cut-off', { node: 'n1' }),
      problemView('node-lossy', { node: 'n4' }),
      problemView('link-slow', { node: 'n2', peer: 'n5' }),
      problemView('disk-repaired', { node: 'n5' }),
    ],
    scenario: {
      ...fiveServers().scenario!,
      text: `${NO_VIOLATIONS} (123456 operations checked)`,
      recoveredAfterMs: 12_300,
      pausable: [LOCK.name],
    },
    ...changes,
  });
}

/** What two presses of “Pause the holder” leave in the list. */
export const crowdedEvents = (): TimelineEvent[] =>
  [9_000, 4_000].flatMap((msAgo) => [
    happening({
      kind: 'healed',
      text: 'ended: the holder of lock "lab-1-files" paused (lab client 7, token 2466)',
      msAgo,
    }),
    happening({ kind: 'standstill', text: 'writes stalled for 12.3 s (n1 cut off from the others)', msAgo }),
    refusal(msAgo - 100, 2_466),
  ]);

const VITALS: NodeVitals = {
  version: '0.16.0',
  uptimeMs: 400 * 86_400_000 + 7_200_000,
  stateBytes: 123_456_789,
  freeBytes: 28_000_000_000,
  fsyncMs: 12.3,
  requestMs: 3,
  celsius: 61,
  throttled: ['under-voltage', 'frequency capped'],
  limits: [{ table: 'idempotency-keys', used: 1_234_567, limit: 8_000_000 }],
};

const age = { ms: 3_700_000, isLowerBound: true };
const party = { client: `${LONG_NAME} on pi4`, address: `${ADDRESS}:54182` };

export const NO_RECIPES = {
  elections: [],
  instances: [],
  consumers: [],
  jobs: [],
  folders: [],
  queues: [],
  lifeCycles: [],
  setUps: [],
} satisfies RecipeFacts;

/** By path. */
export const RESPONSES = {
  '/api/nodes': {
    vitals: Object.fromEntries(IDS.map((id) => [id, VITALS])),
    recordBytes: 0,
    alerts: [{ name: 'BrambleStorageNearlyFull', severity: 'warning', summary: LONG_NAME }],
    grafana: null,
  } satisfies NodesView,
  '/api/services': {
    nodes: IDS.map((id) => ({ id, address: `${id}:7700`, isDown: false, units: [] })),
    locks: [{ name: `vip-${ADDRESS}`, holder: { client: 'n3', token: 7 }, waiters: [{ client: 'n4' }] }],
  } satisfies ServicesView,
  '/api/locks': {
    total: 2,
    locks: [LONG_NAME, 'lab-1-ledger'].map((name) => ({
      ...FILES,
      name,
      holders: [{ ...FILES.holders[0]!, ...(name === LONG_NAME && party), age }],
      queue: [{ session: 9, mode: 'exclusive', ...party, age }],
    })),
  } satisfies LockPage,
  '/gateway/v1/token': { name: LONG_NAME, may: ['read', 'write', 'administer'], prefixes: null },
  '/gateway/v1/services': { ...NO_RECIPES, locks: [] },
  '/gateway/v1/keys': {
    revision: 1_234_567,
    cursor: '1',
    keys: [
      { key: LONG_NAME, revision: 1_234_567, bytes: 106, preview: LONG_NAME.repeat(2), ttlMs: 3_599_000 },
    ],
    folders: [`${LONG_NAME}/`],
    next: null,
  },
  '/gateway/v1/logs': [{ log: LONG_NAME, guard: LONG_NAME, start: 0, count: 12_345_678, bytes: 987_654_321 }],
  '/gateway/v1/recipes': {
    elections: [{ name: LONG_NAME, value: `${ADDRESS}:8080`, token: 1_234_567 }],
    consumers: [{ log: LONG_NAME, name: LONG_NAME, offset: 1, lag: 12_345_677, state: 'ok' }],
    jobs: [
      {
        name: LONG_NAME,
        everyMs: 86_400_000,
        lastSuccessAt: 1_790_000_000_000,
        overdue: true,
        lastRun: { node: 'n4', startedAt: 1_790_086_400_000, status: 'failed', exitCode: 127 },
      },
    ],
  },
};
