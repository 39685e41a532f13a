// Each problem has the same level and place wherever its row says that it shows. The facts are made up, and pass through
// the real code of each place: the agent's metric, the shipped rules and queries, the commands and the console.

import test, { type ExecutionContext } from 'ava';
import { problemLines, problemsJson } from '#cli/problem-lines.ts';
import type { ClusterStatus } from '#core/index.ts';
import { diagnose } from '#node-manager/diagnosis/diagnosis.ts';
import { problemFindings } from '#node-manager/doctor/problems.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { problemValues } from '../../agent/metrics/problem-values.ts';
import type { DiskFacts, Facts, ServerFacts } from '../../problems/facts.ts';
import { findProblems } from '../../problems/find.ts';
import { hears, serverOf } from '../../problems/rules/finding.ts';
import { CODES, LEVEL_VALUES, PROBLEMS, type Surface } from '../../problems/table.ts';
import { problemRows } from '../../web/console/problems.ts';
import { type FirstScreen, firstScreen } from '../dashboards/simulated-prometheus.ts';
import { cluster, INCIDENTS, type Incident } from './incidents.ts';
import { SITUATIONS, type Situation, verdictsOf } from './service-situations.ts';

const STEP_SECONDS = 180;
/** Beyond the longest wait of an alert. */
const STEPS = 4 + Math.max(...CODES.map((code) => PROBLEMS[code].alert?.forSeconds ?? 0)) / STEP_SECONDS;

type Observed = Pick<Incident, 'facts' | 'samples'> & { readonly services?: Situation };

function diskMetrics({ damaged, lostRecords, lost, repairs, repairedMsAgo }: DiskFacts): object {
  const ranges = lost.flatMap(({ log, start, from, to }) => [
    [`lost_log_start.${log}`, start],
    [`lost_from.${log}`, from],
    [`lost_to.${log}`, to],
  ]);
  return {
    damaged_records: damaged,
    lost_records: lostRecords,
    disk_repairs: repairs,
    ...(repairedMsAgo !== undefined && { disk_repaired_ago_ms: repairedMsAgo }),
    ...Object.fromEntries(ranges),
  };
}

function serverMetrics(server: ServerFacts, more: object): { name: string; value: number }[] {
  const values = {
    not_serving: Number(server.isNotServing ?? 0),
    disk_space_state: [undefined, 'low', 'full'].indexOf(server.space),
    disk_stalled_ms: server.diskStalledMs ?? 0,
    ...(server.disk && diskMetrics(server.disk)),
    ...more,
  };
  const tables = (server.tables ?? []).flatMap(({ table, used, limit }) => [
    [`table_used.${table}`, used] as const,
    [`table_limit.${table}`, limit] as const,
  ]);
  return [...Object.entries(values), ...tables].map(([name, value]) => ({ name, value }));
}

/** What the servers respond to a command. It does not query a server whose state is unknown. */
function statusOf({ facts, samples }: Observed): ClusterStatus {
  const { nodes, leader, writeStallMs = 0 } = facts;
  const members = nodes.map(({ id }) => ({ id, address: id, voter: true, reachable: true }));
  const servers = nodes.flatMap(({ id, server, isSilentToClient }): object[] => {
    if (server === 'unknown') return [];
    if (server === 'silent' || isSilentToClient) return [{ address: id, status: null }];
    const seen = members.map((each) => ({ ...each, reachable: !server.unreachable?.includes(each.id) }));
    const metrics = serverMetrics(server, { write_stall_ms: writeStallMs, ...samples });
    return [{ address: id, status: { ...server, node: id, uptimeMs: server.upMs, members: seen, metrics } }];
  });
  return { cluster: facts.cluster, leader, members, servers } as unknown as ClusterStatus;
}

/** What Prometheus scrapes. */
function seriesOf({ facts, samples = {} }: Observed): [string, string][] {
  return facts.nodes.flatMap((node) => {
    const server = serverOf(node);
    const ofAgent: [string, number][] = [
      ['bramble_server_up', Number(server !== undefined)],
      ['bramble_has_leader', Number(server?.leader != null)],
      ['bramble_term', server?.term ?? 0],
      ['bramble_server_role,role="leader"', Number(server?.leader === node.id)],
      ...(server?.links ?? []).map((link): [string, number] => [
        `bramble_peer_reachable,peer="${link.peer}"`,
        Number(hears(link)),
      ]),
      ...problemValues(facts, node.id).map(({ labels, value }): [string, number] => [
        ['bramble_problem', ...Object.entries(labels).map(([name, text]) => `${name}="${text}"`)].join(),
        value,
      ]),
    ];
    const values = {
      ...(node.agent !== 'unknown' && { up: Number(node.agent !== 'silent'), 'up,job="node"': 1 }),
      ...(typeof node.agent === 'object' && Object.fromEntries(ofAgent)),
      ...(node.id === 'n3' && samples),
    };
    return Object.entries(values).map(([series, value]): [string, string] => {
      const [, name = '', labels = ''] = /^(\w+)(.*)/.exec(series) ?? [];
      const job = labels.includes('job=')
        ? ''
        : `,job="${/^(node|bramble_backup)_/.test(name) ? 'node' : 'bramble'}"`;
      return [`${name}{cluster="${facts.cluster}",node="${node.id}"${job}${labels}}`, `${value}x${STEPS}`];
    });
  });
}

const screensOf = (t: ExecutionContext, all: readonly Observed[], ruleSeconds = STEP_SECONDS) =>
  firstScreen(t, {
    series: Object.fromEntries(all.flatMap(seriesOf)),
    scrapeSeconds: STEP_SECONDS,
    ruleSeconds,
    at: STEPS * STEP_SECONDS,
  });

/** Each place's list, as `LEVEL TITLE at WHERE`. */
function listsOf(observed: Observed, screen: FirstScreen): Record<Surface, string[]> {
  const { facts, services = null } = observed;
  const { backups, otherServers, faults } = facts;
  const agentView = { nodes: [], facts, backups, otherServers, faults };
  const diagnosis = diagnose({ status: statusOf(observed), agentView, services, showsAliases: true });
  const titleOf = (code: unknown, where: unknown) =>
    diagnosis.problems.find((each) => each.code === code && each.where === where && !each.cause)?.title;
  const printed = problemLines(diagnosis, { colour: (_, text) => text });
  const levelName = (value: number) => Object.entries(LEVEL_VALUES).find(([, each]) => each === value)?.[0];
  return {
    dashboard: screen.rows
      .filter(({ problem }) => problem !== 'No problem')
      .map(({ level, problem, where }) => `${levelName(level)} ${problem} at ${where}`),
    status: problemsJson(diagnosis)
      .filter(({ level, text }) => printed.includes(`${level}: ${text}`))
      .map(({ level, code, where }) => `${level} ${titleOf(code, where)} at ${where}`),
    doctor: problemFindings(diagnosis).map(
      ({ state, code, where }) => `${state.replace('wrong', 'failure')} ${titleOf(code, where)} at ${where}`,
    ),
    console: problemRows({ problems: findProblems(facts) }).map(
      ({ level, title, where }) => `${level} ${title} at ${where}`,
    ),
  };
}

const named = (facts: Facts, name: string): Facts => ({ ...facts, cluster: name });

test('each problem has one level and place in the first screen, its alert, status, doctor and the console', async (t) => {
  const incidents = CODES.map((code) => ({
    code,
    ...INCIDENTS[code],
    facts: named(INCIDENTS[code].facts, code),
  }));
  const healthy = { facts: named(cluster(), 'healthy') };
  // This row's level follows its alert, which the rules no longer read after a long step.
  const ofClock = incidents.filter(({ code }) => code === 'clock-unsynchronised');
  // All clusters of one Prometheus share its Alertmanager.
  const { shared = [], own = [] } = Object.groupBy(incidents, ({ code }) =>
    code === 'notifications-failing' ? 'shared' : 'own',
  );
  const screens = {
    ...(await screensOf(t, [healthy, ...own])),
    ...(await screensOf(t, ofClock, 15)),
    ...(await screensOf(t, shared)),
  };
  t.like(screens.healthy, { health: 0, alerts: { length: 0 } });
  t.deepEqual(Object.values(listsOf(healthy, screens.healthy!)).flat(), []);
  const faults = incidents.flatMap((incident) => {
    const { code, facts } = incident;
    const { level, alert, shows } = PROBLEMS[code];
    const screen = screens[code]!;
    const where = incident.where || code;
    const { title = PROBLEMS[code].title, place = { node: where } } =
      findProblems(facts).find((each) => each.code === code && each.where === where) ?? {};
    const expected = `${level} ${title} at ${where}`;
    const isAlert = (labels: Readonly<Record<string, string>>): boolean =>
      labels.alertname === alert?.name &&
      labels.severity === alert?.severity &&
      (alert?.labels ?? []).every((name) => labels[name] === (place as typeof labels)[name]);
    return [
      ...Object.entries(listsOf(incident, screen)).flatMap(([surface, list]) =>
        list.includes(expected) === shows.includes(surface as Surface)
          ? []
          : `${code}: ${surface} has [${list}]`,
      ),
      ...(alert === null || screen.alerts.some(isAlert)
        ? []
        : [`${code}: ${JSON.stringify(screen.alerts)} fire`]),
      ...(screen.health === Math.max(0, ...screen.rows.map((row) => row.level))
        ? []
        : [`${code}: Health is ${screen.health}`]),
    ];
  });
  t.deepEqual(faults, []);
});

test('each bad state of a service has its row’s level in every place, and fires one alert', async (t) => {
  const situations = SITUATIONS.map(([state, services], at) => {
    const { nodes, ...facts } = named(cluster(), `${at} ${state}`);
    const withUnits = nodes.map((node, index) => ({ ...node, units: services.nodes[index]?.units ?? [] }));
    return { services, facts: { ...facts, nodes: withUnits, services: verdictsOf(services) } };
  });
  const screens = await screensOf(t, situations);
  for (const situation of situations) {
    const name = situation.facts.cluster;
    const { level } = serviceRows(situation.services)[0]!;
    const { dashboard, ...others } = listsOf(situation, screens[name]!);
    const listed = dashboard.filter((line) => !line.startsWith('ok ')).sort();
    for (const [surface, list] of Object.entries(others))
      t.deepEqual(list.sort(), listed, `${name}: ${surface}`);
    t.like(screens[name], { health: LEVEL_VALUES[level], alerts: { length: 1 } }, name);
  }
});
