// Each failure in the monitoring page's table must show in its panel and fire its alert, in an idle and in a busy
// cluster. A real Prometheus has the shipped jobs and rules, merged into a configuration with long global intervals.
// Only the rules' waiting times are shortened.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { type Client, connect } from 'bramble';
import { queryPanels } from '../../dashboards/json.ts';
import { KernelNetwork } from '../support/kernel-network.ts';
import { eventually, type Teardown, temporaryFolder } from '../support/processes.ts';
import { CAUSES, NODE_CAUSES, runJob, type Site, setSensor } from './failure-causes.ts';
import { FAILURES, type FailureRow } from './failure-table.ts';
import { colorNamed, displayValue, thresholdColor } from './grafana-data.ts';
import { memoryFolder } from './memory-folder.ts';
import { PI, startPi } from './pi-node.ts';
import { committedDashboard } from './pictures.ts';
import { type Prometheus, startPrometheus, type Variables } from './prometheus.ts';

const NODES = [1, 2, 3, 4, 5];
/** Some alerts look back five minutes, and so can outlast the repair by that time. */
const TIMEOUT_MS = 400_000;

/** A Prometheus, and the values of the dashboards' variables. */
interface Viewer {
  readonly prometheus: Prometheus;
  readonly variables: Variables;
}

async function startSite(t: Teardown, subnet: number): Promise<Site> {
  const folder = memoryFolder(t);
  const mount = 'mkdir disk && mkfs.ext4 -q -m 0 image 512M && mount -o loop image disk';
  execFileSync('sh', ['-c', mount], { cwd: folder });
  const disk = join(folder, 'disk');
  const network = await KernelNetwork.start(t, {
    subnet,
    nodes: NODES,
    agents: NODES,
    data: Object.fromEntries(NODES.map((node) => [node, join(node === 5 ? disk : folder, `n${node}`)])),
  });
  const client = await connect({ servers: [...network.servers], insecure: true });
  t.teardown(() => client.close());
  return { t, network, client, disk };
}

/** The newest text and colour of each series in a panel. */
async function shown(
  { prometheus, variables }: Viewer,
  title: string,
  dashboard = 'cluster',
): Promise<{ text: string; color: string }[]> {
  await sleep(500);
  const panel = queryPanels(committedDashboard(dashboard)).find((each) => each.title === title)!;
  const now = Date.now() / 1_000;
  const { series, errors } = await prometheus.panelData(panel, variables, { from: now, to: now });
  if (errors.length > 0) throw new Error(errors.join('\n'));
  return series.map(({ labels, points }) => {
    if (labels.problem !== undefined) return { text: labels.problem, color: '' };
    const value = points.at(-1)?.[1] ?? Number.NaN;
    const shown = displayValue(panel, value);
    return panel.type === 'timeseries' ? { ...shown, color: thresholdColor(panel, value) } : shown;
  });
}

/** Waits until the panel shows the failure and its alert fires, or until neither does. */
async function waitFor(viewer: Viewer, row: FailureRow, isFailed: boolean): Promise<void> {
  const firing = `ALERTS{alertname="${row.alert}"${isFailed ? ',alertstate="firing"' : ''}}`;
  let seen = '';
  const holds = async (): Promise<boolean> => {
    const values = await shown(viewer, row.panel, row.dashboard);
    const alerts = await viewer.prometheus.query(firing, { from: 0, to: Date.now() / 1_000 }, null);
    seen = `${row.panel} shows ${values.map(({ text }) => text).join(', ')}; ${alerts.length} of ${row.alert}`;
    const isShown = values.some(({ text, color }) =>
      row.shows === 'red' ? color === colorNamed('red') && /\d/.test(text) : text === row.shows,
    );
    return values.length > 0 && isShown === isFailed && alerts.length > 0 === isFailed;
  };
  await eventually(holds, `"${row.failure}" ${isFailed ? 'shows' : 'does not show'}`, TIMEOUT_MS).catch(
    (error: Error) => {
      throw new Error(`${error.message}: ${seen}`);
    },
  );
}

function keepBusy(t: Teardown, client: Client): void {
  // Writes fail while there is no quorum.
  const writer = setInterval(() => client.kv.put('key', 'value').catch(() => {}), 50);
  t.teardown(() => clearInterval(writer));
}

async function checkClusterFailures(t: ExecutionContext, isBusy: boolean): Promise<void> {
  t.timeout(30 * 60_000);
  const site = await startSite(t, isBusy ? 4 : 5);
  const { client, network } = site;
  const targets = NODES.map((node) => ({
    targets: [network.agentAddressOf(node)],
    labels: { cluster: 'bramble', node: `n${node}` },
  }));
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'agents-bramble.yml'), JSON.stringify(targets));
  const viewer = { prometheus: await startPrometheus(t, folder), variables: { cluster: 'bramble' } };
  if (isBusy) keepBusy(t, client);
  const until = (title: string, pattern: RegExp) =>
    eventually(
      async () => pattern.test((await shown(viewer, title))[0]?.text ?? ''),
      `${title} shows ${pattern}`,
      TIMEOUT_MS,
    );
  await until('Commit rate', isBusy ? /^[1-9]/ : /^0 /);
  await until('Latency (p99)', isBusy ? /s$/ : /^idle$/);
  await until('Alerts', /^none$/);
  for (const row of FAILURES.filter(({ failure }) => failure in CAUSES)) {
    await until('Fault tolerance', /^2$/);
    await waitFor(viewer, row, false);
    await eventually(
      () =>
        client.members.transferLeader('n1').then(
          () => true,
          () => false,
        ),
      'n1 leads',
    );
    const repair = await CAUSES[row.failure]!(site);
    await waitFor(viewer, row, true);
    t.deepEqual((await network.view()).faults, []);
    await repair();
    await waitFor(viewer, row, false);
    t.log(row.failure);
  }
}

async function checkNodeFailures(t: ExecutionContext, isBusy: boolean): Promise<void> {
  t.timeout(30 * 60_000);
  const targets = temporaryFolder(t);
  // The agent's count of under-voltage events would keep that alert firing for five minutes.
  const pi = await startPi(t, targets, { hasFirmware: false });
  const client = await connect({ servers: [pi.server.address], keyFile: pi.keyFile });
  t.teardown(() => client.close());
  for (const sensor of ['power', 'heat'] as const) setSensor(pi, sensor, 'good');
  await runJob(client);
  const viewer = { prometheus: await startPrometheus(t, targets), variables: PI };
  if (isBusy) keepBusy(t, client);
  for (const row of FAILURES.filter(({ failure }) => failure in NODE_CAUSES)) {
    await waitFor(viewer, row, false);
    const repair = await NODE_CAUSES[row.failure]!(pi, client);
    await t.notThrowsAsync(waitFor(viewer, row, true));
    await repair();
    await waitFor(viewer, row, false);
    t.log(row.failure);
  }
}

for (const isBusy of [false, true]) {
  const claim = `shows in its panel and fires its alert in ${isBusy ? 'a busy' : 'an idle'} cluster`;
  test(`each failure of a server, link or disk ${claim}`, checkClusterFailures, isBusy);
  test(`each failure of a board, gateway, backup or job ${claim}`, checkNodeFailures, isBusy);
}
