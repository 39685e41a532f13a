// What the first screen and the alerts make of the agents' reports, and of the problems that only Prometheus can find.

import test from 'ava';
import { agent, type Reported, type Scrape, type State, scraped } from './made-up-cluster.ts';
import { firstScreen, panelTitled, type Query, queryOf, simulate } from './simulated-prometheus.ts';

const SECONDS = 120;
const ruleSeconds = 15;

interface Situation {
  readonly agents?: State;
  readonly exporters?: State;
  /** Each as level, problem and place. A row about the cluster has no place here. */
  readonly rows: readonly string[];
  readonly alerts?: readonly string[];
  /** Leader, Fault tolerance and Nodes down. */
  readonly tiles?: string;
  /** The codes in Problem history that are not 0. */
  readonly history?: Readonly<Record<string, number>>;
}

const all =
  (...problems: Reported[]): State =>
  (node) =>
    agent(node, { problems });
const exporting =
  (scrape: Scrape): State =>
  () =>
    scrape;
const unreachable = (...nodes: string[]): Reported[] =>
  nodes.map((node) => ({ code: 'node-unreachable', node }));
const disk = (labels: string): Scrape => ({
  [`node_filesystem_avail_bytes{${labels}}`]: 1,
  [`node_filesystem_size_bytes{${labels}}`]: 100,
});
const NO_PROBLEM = { rows: ['0 No problem'], tiles: 'n1 1 0', history: {} };
const WEB = { kind: 'election', name: 'web', title: 'web' };

const SITUATIONS: Readonly<Record<string, Situation>> = {
  'a healthy cluster': NO_PROBLEM,
  'a dead node': {
    agents: (node) =>
      node === 'n3' ? 'down' : agent(node, { unheard: ['n3'], problems: unreachable('n3') }),
    exporters: (node) => (node === 'n3' ? 'down' : {}),
    rows: ['2 Node is down: n3'],
    alerts: ['BrambleNodeDown n3'],
    tiles: 'n1 0 1',
    history: { n3: 125 },
  },
  'the dead agent of the leader': {
    agents: (node) => (node === 'n1' ? 'down' : agent(node)),
    rows: ['1 Agent is down: n1'],
    alerts: ['BrambleAgentDown n1'],
    tiles: 'none 1 1',
    history: { n1: 30 },
  },
  'two dead agents': {
    agents: (node) => (node === 'n3' ? agent(node) : 'down'),
    rows: ['1 Agent is down: n1', '1 Agent is down: n2'],
    alerts: ['BrambleAgentDown n1', 'BrambleAgentDown n2'],
  },
  'no agent at all': {
    agents: () => 'down',
    rows: ['2 Majority is lost', '2 Node is down: n1', '2 Node is down: n2', '2 Node is down: n3'],
    alerts: ['BrambleMajorityLost', 'BrambleNodeDown n1', 'BrambleNodeDown n2', 'BrambleNodeDown n3'],
    tiles: 'none -1 3',
  },
  'a node that is cut off, accuses the others, and has a full disk': {
    agents: (node) =>
      node === 'n3'
        ? agent(node, {
            leader: null,
            unheard: ['n1', 'n2'],
            problems: [{ code: 'no-leader' }, ...unreachable('n1', 'n2'), { code: 'disk-full', node }],
          })
        : agent(node, { unheard: ['n3'], problems: unreachable('n3') }),
    rows: ['2 Disk is full: n3', '2 Node is unreachable: n3'],
    alerts: ['BrambleNodeUnreachable n3', 'BrambleStorageNearlyFull n3'],
    tiles: 'n1 0 1',
    history: { n3: 120 },
  },
  'a lost majority, whose last agent is believed': {
    agents: (node) =>
      node === 'n3'
        ? agent(node, {
            leader: null,
            unheard: ['n1', 'n2'],
            problems: [{ code: 'no-leader' }, { code: 'service-down', ...WEB }, ...unreachable('n1', 'n2')],
          })
        : 'down',
    rows: [
      '2 Majority is lost',
      '2 No leader',
      '2 Node is down: n1',
      '2 Node is down: n2',
      '2 Service is down: web',
    ],
    alerts: ['BrambleMajorityLost', 'BrambleNoLeader', 'BrambleNodeDown n1', 'BrambleNodeDown n2'],
    tiles: 'none -1 2',
    history: { n1: 125, n2: 125, 'whole cluster': 145 },
  },
  'a problem that one agent knows, beside unrelated ones': {
    agents: (node) =>
      agent(node, {
        problems: [
          { code: 'link-cut', node: 'n2', peer: 'n3' },
          ...(node === 'n1' ? [{ code: 'table-nearly-full', table: 'keys' } as const] : []),
        ],
      }),
    exporters: (node) => ({ node_hwmon_in_lcrit_alarm_volts: node === 'n1' ? 0.001 : 0 }),
    rows: ['2 Link is cut: n3 → n2', '1 Table is nearly full: keys', '1 Under-voltage: n1'],
    alerts: ['BrambleLinkDown n2', 'BrambleTableNearlyFull', 'BrambleUnderVoltage n1'],
    history: { n1: 40, n2: 105, n3: 105, 'whole cluster': 10 },
  },
  'a slow node, whose links keep their alerts': {
    agents: all(
      { code: 'node-slow', node: 'n3' },
      { code: 'link-slow', node: 'n1', peer: 'n3', cause: 'node-slow' },
    ),
    rows: ['1 Node has slow links: n3'],
    alerts: ['BrambleLinkSlow n1'],
    history: { n3: 60 },
  },
  'a service whose state changes while it fails': {
    agents: (node, at) =>
      agent(node, {
        problems: [{ code: 'service-failure', ...WEB, state: at < 60 ? 'no leader' : 'failing' }],
      }),
    rows: ['2 election: failing: web'],
    alerts: ['BrambleServiceDown'],
    history: { 'whole cluster': 100 },
  },
  'a stopped service': {
    ...NO_PROBLEM,
    agents: all({ code: 'service-stopped', ...WEB }),
    rows: ['0 No problem', '0 Stopped by its owner: web'],
  },
  'agents without the metric, of which one has a dead server': {
    agents: (node) =>
      node === 'n3' ? { bramble_server_up: 0 } : agent(node, { unheard: ['n3'], problems: null }),
    rows: [
      '1 Agent is outdated: n1',
      '1 Agent is outdated: n2',
      '1 Agent is outdated: n3',
      '2 Node is down: n3',
    ],
    alerts: [
      'BrambleAgentOutdated n1',
      'BrambleAgentOutdated n2',
      'BrambleAgentOutdated n3',
      'BrambleNodeDown n3',
    ],
    tiles: 'n1 0 1',
  },
  'the only new agent, which is cut off': {
    agents: (node) =>
      agent(node, node === 'n3' ? { leader: null, problems: [{ code: 'no-leader' }] } : { problems: null }),
    rows: ['1 Agent is outdated: n1', '1 Agent is outdated: n2'],
    alerts: ['BrambleAgentOutdated n1', 'BrambleAgentOutdated n2'],
  },
  'a tolerance that the agents know better than a count of the voters': {
    ...NO_PROBLEM,
    agents: (node) => ({ ...agent(node), bramble_fault_tolerance: 0 }),
    tiles: 'n1 0 0',
  },
  'the leader of an older term': {
    agents: (node) => (node === 'n3' ? { ...agent(node, { leader: node }), bramble_term: 4 } : agent(node)),
    rows: NO_PROBLEM.rows,
  },
  'a node that restarts within 40 s': {
    ...NO_PROBLEM,
    agents: (node, at) => {
      const isDown = at >= 60 && at < 100;
      return isDown && node === 'n3' ? 'down' : agent(node, { unheard: isDown ? ['n3'] : [] });
    },
  },
  'a clock that has not found its time server yet': {
    ...NO_PROBLEM,
    exporters: exporting({ node_timex_sync_status: 0 }),
  },
  'a hot laptop, a full media disk and a full file system in memory': {
    ...NO_PROBLEM,
    exporters: exporting({
      'node_thermal_zone_temp{type="x86_pkg_temp"}': 86,
      ...disk('fstype="ext4",mountpoint="/srv/media"'),
      ...disk('fstype="tmpfs",mountpoint="/"'),
    }),
  },
  'backups that fail on one node only': {
    ...NO_PROBLEM,
    exporters: (node, at) => ({
      'bramble_backup_last_success_timestamp_seconds{location="local"}': node === 'n1' ? 0 : at,
      bramble_backup_max_age_seconds: 60,
    }),
  },
};

const CLUSTERS = Object.entries(SITUATIONS);
const series: Record<string, string> = Object.assign(
  // The same Prometheus scrapes hot machines that are not bramble's.
  {
    'node_thermal_zone_temp{job="node",instance="nas",type="cpu-thermal"}': '90x30',
    'node_thermal_zone_temp{job="k3s",cluster="a healthy cluster",type="other"}': '90x30',
    'up{job="node",instance="printer"}': '0x30',
  },
  ...CLUSTERS.flatMap(([name, { agents = all(), exporters = exporting({}) }]) => [
    scraped(name, agents, { seconds: SECONDS }),
    scraped(name, exporters, { seconds: SECONDS, job: 'node' }),
  ]),
);

for (const rules of ['all', 'none'] as const) {
  test(`first screen: lists each problem once, ${rules === 'all' ? 'and its alerts fire' : 'also without the rules'}`, async (t) => {
    const screens = await firstScreen(t, { series, rules, ruleSeconds, at: SECONDS });
    for (const [name, { rows, alerts = [] }] of CLUSTERS) {
      const screen = screens[name]!;
      const shown = screen.rows.map(
        ({ level, problem, where }) =>
          `${level} ${problem}${[name, 'c'].includes(where) ? '' : `: ${where}`}`,
      );
      const expected = rules === 'all' ? rows : [...rows, '-1 Alert rules are not loaded: Prometheus'];
      t.deepEqual(shown.sort(), expected.toSorted(), name);
      const firing = screen.alerts.map(({ alertname, node = '' }) => `${alertname} ${node}`.trim());
      t.deepEqual(firing.sort(), rules === 'all' ? alerts.toSorted() : [], name);
      // Only the rules tell Health of a dead server behind an outdated agent.
      if (rules === 'all' || !name.startsWith('agents without'))
        t.is(screen.health, Math.max(...screen.rows.map(({ level }) => level)), name);
    }
  });
}

test('first screen: the tiles and the timeline agree with the list', async (t) => {
  const titles = ['Leader', 'Fault tolerance', 'Nodes down', 'Problem history'];
  const queries: Query[] = [
    ...CLUSTERS.flatMap(([cluster]) =>
      titles.map((title): Query => [queryOf(panelTitled(title), { cluster }), SECONDS]),
    ),
    ['ALERTS{cluster=""}', SECONDS],
  ];
  const results = await simulate(t, { series, ruleSeconds }, queries);
  t.deepEqual(results.at(-1), []);
  for (const [index, [name, { tiles, history }]] of CLUSTERS.entries()) {
    const [[leader] = [], [tolerance] = [], [down] = [], rows = []] = results.slice(titles.length * index);
    if (tiles) t.is(`${leader?.labels.node} ${tolerance?.value} ${down?.value}`, tiles, name);
    const codes = Object.fromEntries(rows.map(({ labels, value }) => [labels.node, value]));
    if (history) t.deepEqual(codes, { n1: 0, n2: 0, n3: 0, 'whole cluster': 0, ...history }, name);
  }
});
