// Runs one situation of the blind test in a lab of its own, and reads the first screen's queries from a real Prometheus
// that drops the series about injected faults.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'bramble';
import type { PanelJson } from '../../dashboards/json.ts';
import { eventually, startBramble, type Teardown, temporaryFolder } from '../support/processes.ts';
import type { Look, Observed } from './blind-judge.ts';
import type { Situation } from './blind-situations.ts';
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

/** `window` is the time from shortly before the faults until the recovery, and `endedAt` is when the faults ended. */
export async function runSituation(t: Teardown, { size, isBusy, faults: faultsFor }: Situation) {
  const { testbed, lab } = await startLab(t, size);
  const { prometheus, nodes } = testbed;
  const succeededAt = isBusy ? await keepWriting(t, lab) : null;
  const hasRates = `count(count_over_time(bramble_commit_index[1m]) > 3) == ${size}`;
  await eventually(
    async () => {
      await sleep(1_000);
      const scraped = await prometheus.query(hasRates, { from: 0, to: now() }, null);
      return scraped.length > 0 && (await read(prometheus, now())).health === 'ok';
    },
    'the lab is healthy',
    120_000,
  );
  const leader = (await testbed.leader())!;
  const faults = faultsFor([leader, ...nodes.filter((node) => node !== leader)]);
  for (const fault of faults) await testbed.inject({ ...fault, ttlSeconds: FAULT_SECONDS });
  const startedAt = now();
  const looks: Look[] = [];
  const isCalm = (): boolean => looks.slice(-CALM_LOOKS).every(({ health }) => health === 'ok');
  for (let seconds = 0; seconds <= FAULT_SECONDS + RECOVERY_SECONDS_MAX; seconds += LOOK_EVERY_SECONDS) {
    const at = startedAt + seconds;
    await sleep(Math.max(0, 1_000 * (at - now())));
    const failingSeconds = succeededAt === null ? 0 : at - (succeededAt.findLast((time) => time <= at) ?? 0);
    looks.push({ seconds, failingSeconds, ...(await read(prometheus, at)) });
    if (seconds > FAULT_SECONDS + LOOK_EVERY_SECONDS && isCalm()) break;
  }
  const observed: Observed = {
    faults,
    isBusy,
    during: looks.filter(({ seconds }) => seconds <= FAULT_SECONDS),
    after: looks.filter(({ seconds }) => seconds > FAULT_SECONDS),
    history: await readHistory(prometheus, { from: startedAt + 5, to: now() }),
  };
  const window = { from: startedAt - 15, to: now() };
  return { observed, leader, prometheus, window, endedAt: startedAt + FAULT_SECONDS };
}
