// Uses promtool to check the dashboards' expressions on series where a mistake would mislead the reader.

import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { stringify } from 'yaml';
import { expressions, withMissingNodes } from '../../dashboards/expressions.ts';
import { verdictExpressions } from '../../dashboards/problems.ts';
import { ALERT_SCOPE } from '../../dashboards/promql.ts';
import { temporaryFolder } from '../support/processes.ts';

const SCOPE = { ...ALERT_SCOPE, interval: '5s' };
const expr = expressions(SCOPE);
const now = expressions(ALERT_SCOPE);

/** Five servers, led by n1. `broken` matches the directions in which nothing arrives, such as `n1>n5`. */
function fiveServers(broken: RegExp, down: readonly string[] = []): Record<string, string> {
  const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const series: Record<string, string> = {};
  for (const node of nodes) {
    const put = (name: string, value: boolean, more = ''): void => {
      series[`${name}{job="bramble",cluster="c",node="${node}"${more}}`] = `${Number(value)}x60`;
    };
    put('up', true);
    put('bramble_server_up', !down.includes(node));
    if (down.includes(node)) continue;
    put('bramble_server_role', node === 'n1', ',role="leader"');
    for (const peer of nodes.filter((other) => other !== node))
      put('bramble_peer_reachable', !broken.test(`${peer}>${node}`), `,peer="${peer}"`);
  }
  return series;
}

interface Case {
  /** By name and labels, scraped every five seconds, in promtool's notation. */
  readonly series: Readonly<Record<string, string>>;
  readonly expression: string;
  /** By time since the first scrape: the labels and values that must come out. */
  readonly expected: Readonly<Record<string, Readonly<Record<string, number>>>>;
}

async function check(t: ExecutionContext, { series, expression, expected }: Case): Promise<void> {
  const file = join(temporaryFolder(t), 'case.yml');
  const one = {
    interval: '5s',
    input_series: Object.entries(series).map(([name, values]) => ({ series: name, values })),
    promql_expr_test: Object.entries(expected).map(([eval_time, samples]) => ({
      expr: expression,
      eval_time,
      exp_samples: Object.entries(samples).map(([labels, value]) => ({ labels, value })),
    })),
  };
  await writeFile(file, stringify({ evaluation_interval: '5s', tests: [one] }, { lineWidth: 0 }));
  await t.notThrowsAsync(promisify(execFile)('promtool', ['test', 'rules', file], { timeout: 60_000 }));
}

test('loss: a direction in which nothing arrives any more shows full loss, and the opposite direction shows none', async (t) => {
  const there = '{cluster="c",node="n1",peer="n2"}';
  const back = '{cluster="c",node="n2",peer="n1"}';
  await check(t, {
    series: {
      [`bramble_peer_datagrams_received_total${there}`]: '0+50x20 1000+0x100',
      [`bramble_peer_datagrams_lost_total${there}`]: '0+0x200',
      [`bramble_peer_reachable${there}`]: '1+0x20 0+0x100',
      [`bramble_peer_datagrams_received_total${back}`]: '0+50x200',
      [`bramble_peer_datagrams_lost_total${back}`]: '0+0x200',
      [`bramble_peer_reachable${back}`]: '1+0x200',
    },
    expression: expr.loss,
    expected: { '110s': { [there]: 1, [back]: 0 }, '500s': { [there]: 1, [back]: 0 } },
  });
});

test('board: shows the model of a Raspberry Pi, and “no Raspberry Pi” or “unknown” for other nodes', async (t) => {
  const pi = 'cluster="c",node="n1"';
  const other = 'cluster="c",node="n2"';
  const silent = 'cluster="c",node="n3"';
  await check(t, {
    series: {
      [`bramble_pi_info{${pi},model="Pi 5",boot="usb",data="usb"}`]: '1+0x9',
      [`up{${pi},job="bramble"}`]: '1+0x9',
      [`up{${other},job="bramble"}`]: '1+0x9',
      [`up{${silent},job="bramble"}`]: '0+0x9',
    },
    expression: now.board,
    expected: {
      '10s': {
        [`{${pi},model="Pi 5",data="usb",board="Pi 5, data on usb"}`]: 1,
        [`{${other},board="no Raspberry Pi"}`]: 1,
        [`{${silent},board="unknown"}`]: 0,
      },
    },
  });
});

for (const step of [5, 20, 900]) {
  test(`fault, alerts, role: an event of 40 s shows when the points are ${step} s apart`, async (t) => {
    const asked = expressions({ ...ALERT_SCOPE, interval: `${step}s` });
    const labels = 'cluster="c",node="n1"';
    const fault = 'kind="loss",peer="n2",direction="out",hand="tc"';
    // From 100 s to 140 s; a graph has its points at whole steps.
    const at = `${Math.ceil(105 / step) * step}s`;
    const series = {
      [`up{${labels},job="bramble"}`]: '1+0x200',
      [`bramble_server_up{${labels}}`]: '1+0x19 0+0x7 1+0x170',
      [`bramble_server_role{${labels},role="follower"}`]: '1+0x200',
      [`bramble_fault_requested_state{${labels},target="n1",${fault}}`]: '_x20 1+0x7 0+0x1 stale',
      [`ALERTS{alertname="BrambleA",${labels},alertstate="firing"}`]: '_x20 1+0x7 stale',
    };
    const link = `{${labels},${fault},arrow="→",link="n1 → n2"}`;
    await check(t, { series, expression: asked.fault, expected: { [at]: { [link]: 1 } } });
    const alert = `{alertname="BrambleA",${labels}}`;
    await check(t, { series, expression: asked.alerts, expected: { [at]: { [alert]: 1 } } });
    await check(t, { series, expression: asked.role, expected: { [at]: { [`{${labels}}`]: 0 } } });
  });

  test(`graphs: the effect of a fault of 40 s shows when the points are ${step} s apart`, async (t) => {
    // Grafana's $__rate_interval, for a scrape every five seconds.
    const window = `${Math.max(20, step + 5)}s`;
    const asked = expressions({ ...ALERT_SCOPE, interval: `${step}s`, window });
    const node = 'cluster="c",node="n1"';
    const link = `${node},peer="n2"`;
    const gauge = '0+0x19 1+0x7 0+0x170';
    const whileInForce = '_x20 1+0x7 stale';
    const counter = '0+0x19 10+10x7 80+0x170';
    const series = {
      [`bramble_fault_requested_delay_seconds{${link},target="n1",direction="out"}`]: whileInForce,
      [`bramble_fault_requested_loss_ratio{${link},target="n1",direction="out"}`]: whileInForce,
      [`bramble_fault_packets_total{${link},kind="loss"}`]: counter,
      [`bramble_peer_round_trip_seconds{${link}}`]: gauge,
      [`bramble_peer_datagrams_lost_total{${link}}`]: counter,
      [`bramble_peer_datagrams_received_total{${link}}`]: '0+50x200',
      [`bramble_lock_waiters{${node}}`]: gauge,
      [`bramble_lease_expiries_total{${node}}`]: counter,
      [`bramble_late_appends_refused_total{${node}}`]: counter,
      [`bramble_socket_drops_total{${node}}`]: counter,
      [`bramble_server_loop_lag_seconds{${node}}`]: gauge,
      [`bramble_pi_throttled{${node},condition="under-voltage"}`]: gauge,
      [`bramble_proposals_total{${node},outcome="lost"}`]: counter,
      [`bramble_scenario_operations_total{${node},outcome="unknown"}`]: counter,
    };
    const names = [
      'injectedDelay',
      'injectedLoss',
      'faultPackets',
      'roundTripMax',
      'roundTripByLink',
      'roundTripOfNode',
      'lossOfNode',
      'lossMax',
      'lockWaiters',
      'leaseExpiries',
      'lateAppendsRefused',
      'socketDrops',
      'loopLag',
      'throttled',
      'proposals',
      'scenarioOperations',
    ] as const;
    // One query for all: each graph that rises above 0 gives a series with its name.
    const expression = names
      .map((name) => `label_replace(group((${asked[name]}) > 0), "graph", "${name}", "", "")`)
      .join(' or ');
    const risen = Object.fromEntries(names.map((name) => [`{graph="${name}"}`, 1]));
    await check(t, { series, expression, expected: { [`${Math.ceil(105 / step) * step}s`]: risen } });
  });
}

test('leaderless: one server that was cut off does not make the cluster count as leaderless', async (t) => {
  const series = (node: string, sum: string, count: string) => ({
    [`bramble_election_duration_seconds_sum{cluster="c",node="${node}"}`]: sum,
    [`bramble_election_duration_seconds_count{cluster="c",node="${node}"}`]: count,
  });
  const calm = ['0+0x60', '0+0x60'] as const;
  const cutOff = series('n3', '0+0x20 45+0x40', '0+0x20 1+0x40');
  await check(t, {
    series: { ...series('n1', ...calm), ...series('n2', ...calm), ...cutOff },
    expression: expr.leaderless,
    expected: { '200s': {} },
  });
});

test('leaderlessOverPeriod: one outage without a quorum does not make elections look slow', async (t) => {
  const metric = (part: string) => `bramble_election_duration_seconds_${part}{cluster="c",node="n1"}`;
  const { leaderlessOverPeriod } = expressions({ ...SCOPE, window: '20s' });
  await check(t, {
    series: { [metric('sum')]: '0x9 0.25x9 0.5x9 24x9', [metric('count')]: '0x9 1x9 2x9 3x9' },
    expression: `round(${leaderlessOverPeriod}, 0.25)`,
    expected: { '190s': { '{cluster="c"}': 0.25 } },
  });
});

test('cardLifeYears: counts only the writes to an SD card', async (t) => {
  const node = (id: string, more = '') => `{${more}cluster="c",node="${id}"}`;
  const machine = (id: string, device: string, bytesPerScrape: number) => ({
    [`node_boot_time_seconds${node(id, 'job="node",')}`]: '1x200',
    [`node_disk_written_bytes_total${node(id, `job="node",device="${device}",`)}`]: `0+${bytesPerScrape}x200`,
  });
  await check(t, {
    series: {
      ...machine('n1', 'mmcblk0', 5e5),
      ...machine('n1', 'sda', 5e7),
      ...machine('n2', 'vda', 5e7),
      ...machine('n3', 'mmcblk0', 0),
    },
    expression: `round(${now.cardLifeYears.replace('$endurance', '30')}, 0.5)`,
    expected: { '1000s': { [node('n1')]: 9.5, [node('n2')]: -1, [node('n3')]: -2 } },
  });
});

test('withMissingNodes: a node that is missing still gets a series, without a value', async (t) => {
  const node = (id: string) => `{cluster="c",node="${id}"}`;
  await check(t, {
    series: {
      [`bramble_term${node('n2')}`]: '7+0x9',
      'up{cluster="c",node="n1",job="bramble"}': '0+0x9',
      'up{cluster="c",node="n2",job="bramble"}': '1+0x9',
    },
    // promtool cannot expect NaN, which is not 7 either.
    expression: `(${withMissingNodes(ALERT_SCOPE, expr.term)}) != bool 7`,
    expected: { '10s': { [node('n1')]: 1, [node('n2')]: 0 } },
  });
});

test('requestP99Now: without a leader it gives -1 instead of the latency that was measured before', async (t) => {
  const bucket = (le: string) => `bramble_request_duration_seconds_bucket{cluster="c",node="n1",le="${le}"}`;
  await check(t, {
    series: {
      [bucket('0.01')]: '0+10x60',
      [bucket('+Inf')]: '0+10x60',
      'bramble_has_leader{cluster="c",node="n1"}': '1+0x20 0+0x40',
    },
    expression: `round(${verdictExpressions(ALERT_SCOPE).requestP99Now}, 0.01)`,
    expected: { '60s': { '{cluster="c"}': 0.01 }, '200s': { '{cluster="c"}': -1 } },
  });
});

test('alerts: an alert shows while it fires, and not while it is pending', async (t) => {
  const down = 'alertname="BrambleNodeDown",cluster="c",node="n1"';
  await check(t, {
    series: {
      [`ALERTS{${down},alertstate="pending",severity="warning"}`]: '1+0x3 stale',
      [`ALERTS{${down},alertstate="firing",severity="warning"}`]: '_x4 1+0x9 stale',
    },
    expression: expr.alerts,
    expected: { '10s': {}, '30s': { [`{${down}}`]: 1 }, '80s': {} },
  });
});

test('roundTrip: all links of a server that receives nothing are unreachable', async (t) => {
  const series = fiveServers(/>n5|n4>/, ['n4']);
  await check(t, { series, expression: `sum(${now.roundTrip})`, expected: { '10s': { '{}': -14 } } });
});

test('role: tells a paused server, and one whose agent is down, from one that is down', async (t) => {
  const node = (id: string, more = '') => `{cluster="c",node="${id}"${more}}`;
  await check(t, {
    series: {
      ...fiveServers(/n[34]>/, ['n3', 'n4']),
      [`bramble_fault_expires_seconds${node('n4', ',kind="pause"')}`]: '9x9',
      'up{job="bramble",cluster="c",node="n5"}': '0x9',
      [`bramble_server_role${node('n2', ',role="follower"')}`]: '1x9',
    },
    expression: expr.role,
    expected: { '10s': Object.fromEntries([4, 3, 0, -1, -2].map((code, at) => [node(`n${at + 1}`), code])) },
  });
});

test('tiles: without enough scrapes for a rate, or without any agent, no value looks healthy', async (t) => {
  const { commitRate, requestP99Now, faultsNow } = expressions({ ...ALERT_SCOPE, window: '20s' });
  const labels = '{cluster="c",node="n1",job="bramble",le="+Inf"}';
  const names = ['server_up', 'has_leader', 'commit_index', 'request_duration_seconds_count'];
  const rarely = Object.fromEntries(names.map((name) => [`bramble_${name}${labels}`, '1 _x5 1']));
  await check(t, {
    series: { ...rarely, [`up${labels}`]: '1 _x5 1' },
    expression: `${commitRate} or ${requestP99Now}`,
    expected: { '30s': {} },
  });
  await check(t, {
    series: { [`up${labels}`]: '0x9' },
    expression: `${commitRate} or ${faultsNow}`,
    expected: { '30s': {} },
  });
});

test('faultsNow: lists a fault only while it is active', async (t) => {
  await check(t, {
    series: {
      'up{cluster="c",node="n1",job="bramble"}': '1x9',
      'bramble_fault_requested_state{cluster="c",node="n1",target="n1",kind="pause",peer="none"}':
        '_x2 0 1 0 0',
    },
    expression: `sum(${now.faultsNow})`,
    expected: { '12s': { '{}': 0 }, '17s': { '{}': 1 }, '22s': { '{}': 0 } },
  });
});

test('faults: the parts of a fault give one row and one line', async (t) => {
  const link = 'peer="all",direction="both"';
  const series: Record<string, string> = {};
  for (const [node, peer] of Object.entries({ n1: 'n3', n2: 'n3', n3: 'all' })) {
    const at = `cluster="c",node="${node}"`;
    series[`bramble_fault_active{${at},kind="delay",peer="${peer}",direction="out",hand="tc"}`] = '1x9';
    series[`bramble_fault_delay_seconds{${at},peer="${peer}"}`] = '1x9';
    series[`bramble_fault_requested_state{${at},kind="delay",target="n3",${link},hand="tc"}`] =
      node === 'n1' ? '1x4 2x4' : '1x9';
    series[`bramble_fault_requested_delay_seconds{${at},target="n3",${link}}`] = '1x9';
  }
  const whole = '{node="n3",link="n3 ↔ all"}';
  const rows = { '12s': { [whole]: 1 }, '42s': { [whole]: 2 } };
  for (const expression of [expr.faultRows, now.faultsNow])
    await check(t, { series, expression: `sum by (node, link) (${expression})`, expected: rows });
  await check(t, {
    series,
    expression: `sum by (node, link) (${expr.injectedDelay})`,
    expected: { '12s': { [whole]: 1 } },
  });
});

test('fault: one that was added and cleared between two scrapes shows once', async (t) => {
  await check(t, {
    series: {
      'bramble_fault_requested_state{cluster="c",node="n1",target="n1",kind="pause",peer="none"}':
        '_x4 0 0 stale',
    },
    expression: `sum(${expr.fault})`,
    expected: { '17s': {}, '22s': { '{}': 1 }, '27s': {}, '32s': {} },
  });
});

const vip = (node: string, state: string): Record<string, string> => ({
  [`bramble_vip_held{cluster="c",address="a",node="${node}"}`]: `${Number(state === 'holder')}x9`,
  [`bramble_vip_state{cluster="c",address="a",node="${node}",state="${state}"}`]: '1x9',
});

/** The round trips and losses of five servers. Each function gets a direction, such as `n1>n5`. */
function links(roundTrip: (link: string) => string, lost = (_link: string) => '0x9'): Record<string, string> {
  const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const pairs = nodes.flatMap((node) => nodes.filter((peer) => peer !== node).map((peer) => [node, peer]));
  return Object.fromEntries(
    pairs.flatMap(([node, peer]) => {
      const labels = `{job="bramble",cluster="c",node="${node}",peer="${peer}"}`;
      return [
        [`bramble_peer_round_trip_seconds${labels}`, roundTrip(`${node}>${peer}`)],
        [`bramble_peer_datagrams_lost_total${labels}`, lost(`${peer}>${node}`)],
        [`bramble_peer_datagrams_received_total${labels}`, '0+45x9'],
      ];
    }),
  );
}

const slowAt = (pattern: RegExp) => (link: string) => (pattern.test(link) ? '0.2x9' : '0.001x9');
const lossyAt = (pattern: RegExp, lost = '0+5x9') =>
  links(slowAt(/none/), (link) => (pattern.test(link) ? lost : '0x9'));

test('vipRole: tells a standby from a failed unit, and marks all nodes while none holds the address', async (t) => {
  const codes = (...values: number[]) =>
    Object.fromEntries(values.map((value, at) => [`{cluster="c",address="a",node="n${at + 1}"}`, value]));
  const others = { ...vip('n2', 'standby'), ...vip('n3', 'failed') };
  for (const [first, expected] of [
    ['holder', codes(1, 2, 4)],
    ['unhealthy', codes(0, 0, 0)],
  ] as const) {
    const series = { ...vip('n1', first), ...others };
    await check(t, { series, expression: expr.vipRole, expected: { '10s': expected } });
  }
});

test('roundTripOfNode, lossOfNode: only the line of a bad node rises, and none for a bad link', async (t) => {
  const expression = `count by (node) (${expr.roundTripOfNode} > 0.05 or ${expr.lossOfNode} > 0.01)`;
  for (const series of [links(slowAt(/n3|n1>n2|n2>n1/)), lossyAt(/n3>|n1>n2/), lossyAt(/>n3/)])
    await check(t, { series, expression, expected: { '30s': { '{node="n3"}': 1 } } });
});
