// How a server's status becomes metrics: their units, and which unknown values are left out.

import test from 'ava';
import type { ServerStatus } from 'bramble';
import { NO_PI } from '../../../agent/collectors/pi.ts';
import { StatusMetrics } from '../../../agent/collectors/status-metrics.ts';
import { buildSample } from '../../../agent/metrics/sample.ts';

const NUMBERS = {
  loop_lag_ms: 20,
  disk_stalled_ms: 1_500,
  commit_index: 9,
  'proposals.committed': 4,
  'table_used.client-ids': 12,
  'table_limit.client-ids': 20_000,
  'internal-errors': 2,
  'repeated.answered': 6,
  'datagrams_refused.forged': 2,
  'datagrams_refused.replayed': 3,
  'fsync_ms.count': 7,
  'fsync_ms.sum': 50,
  'fsync_ms.le.1': 2,
  'fsync_ms.le.10': 6,
  'peer_silent_ms.n2': 100,
  'peer_round_trip_ms.n2': 4,
  'peer_sent.n2': 11,
  'peer_silent_ms.n3': 5_000,
  'peer_round_trip_ms.n3': 4,
};

/** Returns the metrics by name and labels. */
function exported(change: Partial<ServerStatus> = {}, isResponsive = true): Record<string, number> {
  const member = { address: '', role: 'follower', voter: true, commitIndex: 9, reachable: true };
  const status = {
    node: 'n1',
    leader: 'n1',
    term: 3,
    uptimeMs: 60_000,
    version: '1',
    insecure: false,
    members: [
      { ...member, id: 'n1', role: 'leader' },
      { ...member, id: 'n2' },
      { ...member, id: 'n3', reachable: false },
    ],
    metrics: Object.entries(NUMBERS).map(([name, value]) => ({ name, value })),
    ...change,
  } as unknown as ServerStatus;
  const rest = { socketDrops: 1, faults: [], scenario: null, pi: NO_PI };
  const { values } = buildSample({
    isResponsive,
    status,
    numbers: new StatusMetrics(status),
    ...rest,
  });
  const lines = [...values].flatMap(([name, all]) =>
    all.map(({ labels, part, value }) => {
      const shown = Object.values(labels).join(' ');
      return [[name.replace('bramble_', ''), part, shown].filter(Boolean).join(' '), value] as const;
    }),
  );
  return Object.fromEntries(lines);
}

test('buildSample: converts the server’s units to seconds, and passes bucket counts on unchanged', (t) => {
  t.like(exported(), {
    server_up: 1,
    server_uptime_seconds: 60,
    server_loop_lag_seconds: 0.02,
    disk_stalled_seconds: 1.5,
    'server_role leader': 1,
    'server_role follower': 0,
    has_leader: 1,
    term: 3,
    commit_index: 9,
    'proposals_total committed': 4,
    lease_expiries_total: 0,
    'table_used client-ids': 12,
    'table_limit client-ids': 20_000,
    internal_errors_total: 2,
    'repeated_requests_total answered': 6,
    'repeated_requests_total pending': 0,
    datagrams_refused_total: 5,
    'fsync_duration_seconds bucket 0.001': 2,
    'fsync_duration_seconds bucket 0.01': 6,
    'fsync_duration_seconds bucket +Inf': 7,
    'fsync_duration_seconds sum': 0.05,
    'peer_reachable n2': 1,
    'peer_round_trip_seconds n2': 0.004,
    'peer_datagrams_sent_total n2': 11,
  });
});

test('buildSample: a cut link has no round trip, and only a leader reports how many voters it reaches', (t) => {
  const leads = exported();
  t.like(leads, { 'peer_reachable n3': 0, voters: 3, voters_reachable: 2 });
  t.false('peer_round_trip_seconds n3' in leads);
  t.false('voters_reachable' in exported({ leader: 'n2' }));
});

test('buildSample: reports an unresponsive gateway as down, and no gateway metrics on a node without one', (t) => {
  const of = (gateway: StatusMetrics | null) => {
    const rest = {
      numbers: new StatusMetrics(null),
      socketDrops: null,
      faults: [],
      scenario: null,
      pi: NO_PI,
    };
    const { values } = buildSample({ isResponsive: false, status: null, ...rest, gateway });
    return [...values]
      .filter(([name]) => name.startsWith('bramble_gateway'))
      .map(([name, [one]]) => [name, one?.value]);
  };
  t.deepEqual(of(null), [['bramble_gateway_up', 0]]);
  t.deepEqual(of(new StatusMetrics({ metrics: [{ name: 'streams', value: 3 }] })), [
    ['bramble_gateway_up', 1],
    ['bramble_gateway_streams', 3],
  ]);
  t.false(Object.keys(exported()).some((name) => name.startsWith('gateway')));
});

test('buildSample: reports nothing about an unresponsive server except that it is down', (t) => {
  t.deepEqual(exported({}, false), { server_up: 0, scenario_running: 0 });
});

test('buildSample: tells a standby from a failed unit, and shows an unhealthy holder', (t) => {
  const unit = { kind: 'address', reason: null, hasAddress: false } as const;
  const { values } = buildSample({
    ...{ isResponsive: false, status: null, numbers: new StatusMetrics(null) },
    ...{ socketDrops: null, faults: [], scenario: null, pi: NO_PI },
    units: [
      { ...unit, name: 'a', state: 'running' },
      { ...unit, name: 'b', state: 'failed' },
      { ...unit, name: 'c', state: 'unhealthy', hasAddress: true },
      { ...unit, name: 'd', state: 'running', kind: 'election' },
    ],
  });
  const raised = (['bramble_vip_state', 'bramble_vip_held', 'bramble_vip_unhealthy'] as const).map((name) =>
    values.get(name)?.flatMap(({ labels, value }) => (value === 1 ? Object.values(labels).join(' ') : [])),
  );
  t.deepEqual(raised, [['a standby', 'b failed', 'c holder'], ['c'], ['c']]);
});
