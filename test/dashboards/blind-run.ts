// Runs one situation of the blind test in a cluster of its own, and reads the first screen's queries from a real Prometheus
// that drops the series about injected faults.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'bramble';
import type { PanelJson } from '../../dashboards/json.ts';
import { eventually, startBramble, type Teardown, temporaryFolder } from '../support/processes.ts';
import { causeIncident } from './blind-incidents.ts';
import {
  incidentMistakes,
  type Look,
  mistakes,
  type Observed,
  rowsIn,
  shows,
  summary,
} from './blind-judge.ts';
import { Site } from './blind-site.ts';
import type { FaultSituation, IncidentSituation, Situation } from './blind-situations.ts';
import { memoryFolder } from './memory-folder.ts';
import { committedDashboard, firstScreen } from './pictures.ts';
import { type Prometheus, startPrometheus, type TimeWindow } from './prometheus.ts';
import { type LabJson, Testbed } from './testbed.ts';

const FAULT_SECONDS = 40;
const RECOVERY_SECONDS_MAX = 90;
const LOOK_EVERY_SECONDS = 2;
/** Health must stay ok for this many looks, because servers count lost datagrams late. */
const CALM_LOOKS = 8;
const WRITE_EVERY_MS = 100;

export const VARIABLES = { cluster: 'bramble' };
const now = (): number => Date.now() / 1_000;
const { panels } = firstScreen(committedDashboard('cluster'));
const panel = (title: string): PanelJson => panels.find((each) => each.title === title)!;

function labelOf({ fieldConfig }: PanelJson, value: number | undefined): string {
  const labels = fieldConfig?.defaults.mappings?.find(({ type }) => type === 'value')?.options;
  return labels?.[String(value)]?.text ?? 'no data';
}

async function query(prometheus: Prometheus, title: string, window: TimeWindow) {
  const { series, errors } = await prometheus.panelData(panel(title), VARIABLES, window);
  if (errors.length > 0) throw new Error(errors[0]!.slice(0, 300));
  return series;
}

async function read(prometheus: Prometheus, at: number): Promise<Pick<Look, 'health' | 'rows'>> {
  const window = { from: at - 1_800, to: at };
  const [health] = await query(prometheus, 'Health', window);
  const rows = (await query(prometheus, 'Problems', window))
    .filter(({ points }) => points[0]![1] > 0)
    .map(({ labels }) => ({ problem: labels.problem!, where: labels.where! }));
  return { health: labelOf(panel('Health'), health?.points[0]?.[1]), rows };
}

async function readHistory(prometheus: Prometheus, window: TimeWindow): Promise<Observed['history']> {
  const rows = (await query(prometheus, 'Problem history', window)).map(({ name, points }) => {
    const states = new Set(points.map(([, value]) => labelOf(panel('Problem history'), value)));
    return [name, [...states].filter((state) => state !== 'ok')] as const;
  });
  return Object.fromEntries(rows.filter(([, states]) => states.length > 0));
}

async function startLab(t: Teardown, size: number): Promise<{ testbed: Testbed; lab: LabJson }> {
  const folder = join(memoryFolder(t), 'lab');
  const running = startBramble(t, ['lab', '--no-workload', '--json', '--nodes', `${size}`, '--dir', folder]);
  const lab: LabJson = JSON.parse(await running.line(/^\{"servers"/));
  const targets = temporaryFolder(t);
  const agents = lab.agents.map(({ id, url }) => ({
    targets: [new URL(url).host],
    labels: { ...VARIABLES, node: id },
  }));
  writeFileSync(join(targets, 'agents-lab.yml'), JSON.stringify(agents));
  const prometheus = await startPrometheus(t, targets, { isBlind: true });
  return { testbed: new Testbed(prometheus, folder, lab), lab };
}

/** Resolves to the growing list of the times at which writes have succeeded. */
async function keepWriting(t: Teardown, { servers, keyFile }: LabJson): Promise<number[]> {
  const client = await connect({ servers: servers.map(({ address }) => address), keyFile });
  const succeededAt: number[] = [];
  const write = () =>
    client.kv.put('key', 'value').then(
      () => succeededAt.push(now()),
      () => {},
    );
  const timer = setInterval(write, WRITE_EVERY_MS);
  t.teardown(async () => {
    clearInterval(timer);
    await client.close();
  });
  return succeededAt;
}

/** Resolves to the nodes, the leader first. */
async function untilHealthy(testbed: Testbed): Promise<string[]> {
  const { prometheus, nodes } = testbed;
  const hasRates = `count(count_over_time(bramble_commit_index[1m]) > 3) == ${nodes.length}`;
  await eventually(
    async () => {
      await sleep(1_000);
      const scraped = await prometheus.query(hasRates, { from: 0, to: now() }, null);
      return scraped.length > 0 && (await read(prometheus, now())).health === 'ok';
    },
    'the cluster is healthy',
    120_000,
  );
  const leader = (await testbed.leader())!;
  return [leader, ...nodes.filter((node) => node !== leader)];
}

/** Looks at the first screen until `isDone`, or for `secondsMax`. */
async function watch(
  prometheus: Prometheus,
  secondsMax: number,
  isDone: (looks: readonly Look[]) => boolean,
  succeededAt: readonly number[] | null = null,
): Promise<Look[]> {
  const startedAt = now();
  const looks: Look[] = [];
  for (let seconds = 0; seconds <= secondsMax && !isDone(looks); seconds += LOOK_EVERY_SECONDS) {
    const at = startedAt + seconds;
    await sleep(Math.max(0, 1_000 * (at - now())));
    const failingSeconds = succeededAt === null ? 0 : at - (succeededAt.findLast((time) => time <= at) ?? 0);
    looks.push({ seconds, failingSeconds, ...(await read(prometheus, at)) });
  }
  return looks;
}

const isCalm = (looks: readonly Look[]): boolean =>
  looks.length >= CALM_LOOKS && looks.slice(-CALM_LOOKS).every(({ health }) => health === 'ok');

export interface Outcome {
  readonly mistakes: readonly string[];
  /** One line about the situation, and what the screen has shown. */
  readonly report: string;
  readonly prometheus: Prometheus;
  /** From shortly before the trouble until the recovery. */
  readonly window: TimeWindow;
  /** When the trouble ended. */
  readonly endedAt: number;
}

async function runFaults(t: Teardown, { size, isBusy, faults: faultsFor }: FaultSituation): Promise<Outcome> {
  const { testbed, lab } = await startLab(t, size);
  const { prometheus } = testbed;
  const succeededAt = isBusy ? await keepWriting(t, lab) : null;
  const nodes = await untilHealthy(testbed);
  const faults = faultsFor(nodes);
  for (const fault of faults) await testbed.inject({ ...fault, ttlSeconds: FAULT_SECONDS });
  const startedAt = now();
  const isOver = (looks: readonly Look[]): boolean =>
    (looks.at(-1)?.seconds ?? 0) > FAULT_SECONDS + LOOK_EVERY_SECONDS && isCalm(looks);
  const looks = await watch(prometheus, FAULT_SECONDS + RECOVERY_SECONDS_MAX, isOver, succeededAt);
  const observed: Observed = {
    faults,
    isBusy,
    during: looks.filter(({ seconds }) => seconds <= FAULT_SECONDS),
    after: looks.filter(({ seconds }) => seconds > FAULT_SECONDS),
    history: await readHistory(prometheus, { from: startedAt + 5, to: now() }),
  };
  return {
    mistakes: mistakes(observed),
    report: `${size} nodes, ${isBusy ? 'busy' : 'idle'}, ${nodes[0]} leads; ${JSON.stringify(faults)}; ${summary(observed)}`,
    prometheus,
    window: { from: startedAt - 15, to: now() },
    endedAt: startedAt + FAULT_SECONDS,
  };
}

async function runIncident(t: Teardown, { incident, nodeIndex }: IncidentSituation): Promise<Outcome> {
  const site = new Site(t);
  const { testbed, prometheus } = await site.open(3);
  await keepWriting(t, site.description);
  const nodes = await untilHealthy(testbed);
  const from = now();
  const stage = {
    site,
    testbed,
    prometheus: prometheus.running,
    node: nodes[nodeIndex]!,
    followers: nodes.slice(1),
  };
  const { repair, ...expected } = await causeIncident(incident, stage);
  const isShown = (looks: readonly Look[]): boolean =>
    looks.filter((look) => shows(expected, look)).length >= CALM_LOOKS;
  const during = await watch(prometheus, FAULT_SECONDS, isShown);
  const endedAt = now();
  await repair?.();
  const after = repair === undefined ? [] : await watch(prometheus, RECOVERY_SECONDS_MAX, isCalm);
  const window = { from: from + 5, to: now() };
  const fired = await prometheus.query('ALERTS{alertstate="firing"}', window, 5);
  const alerts = [...new Set(fired.map(({ labels }) => labels.alertname!))];
  const history = await readHistory(prometheus, window);
  const named = during.find((look) => shows(expected, look));
  return {
    mistakes: incidentMistakes(expected, { during, after, history, alerts }),
    report: [
      `${incident}, ${nodes[0]} leads`,
      named && `named after ${named.seconds} s`,
      rowsIn(during).join(', '),
      alerts.join(', '),
      `timeline ${JSON.stringify(history)}`,
    ]
      .filter(Boolean)
      .join('; '),
    prometheus,
    window: { ...window, from: from - 15 },
    endedAt,
  };
}

export const runSituation = (t: Teardown, situation: Situation): Promise<Outcome> =>
  'incident' in situation ? runIncident(t, situation) : runFaults(t, situation);
