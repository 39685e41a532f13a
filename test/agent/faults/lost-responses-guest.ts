// Runs in user-mode Linux, for lost-responses.system-soak.ts. Three nodes have network namespaces of their own. The
// client and Prometheus are on their router.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '#core/index.ts';
import { type DashboardJson, queryPanels } from '../../../dashboards/json.ts';
import { WATCHER_ROW } from '../../../dashboards/watching.ts';
import { annotationRegions, startPrometheus } from '../../dashboards/prometheus.ts';
import { KernelNetwork } from '../../support/kernel-network.ts';
import { eventually, temporaryFolder } from '../../support/processes.ts';

const NODES = [1, 2, 3];
const RECORDS = 1_000;
/** Each lost response costs a retransmission timeout, so several appends are in flight. */
const APPENDS_IN_FLIGHT = 4;
const VARIABLES = { cluster: 'bramble' };

/** dashboards/pictures.ts has this too, but installs packages when it loads, and the guest cannot write. */
function committedDashboard(name: string): DashboardJson {
  const file = new URL(`../../../dashboards/grafana/dashboards/bramble/${name}.json`, import.meta.url);
  return JSON.parse(readFileSync(file, 'utf8'));
}

// Everything ends when the guest switches off.
const t = { teardown: () => {} };
const network = await KernelNetwork.start(t, { agents: NODES });
const folder = temporaryFolder(t);
const targets = NODES.map((node) => ({
  targets: [network.agentAddressOf(node)],
  labels: { ...VARIABLES, node: `n${node}` },
}));
writeFileSync(join(folder, 'agents-bramble.yml'), JSON.stringify(targets));
const prometheus = await startPrometheus(t, folder);
const from = Date.now() / 1_000;
const untilNow = () => ({ from, to: Date.now() / 1_000 });

/** The series of a panel that have been above 0, without the row that marks the time before the first scrape. */
async function risen(dashboard: 'chaos' | 'cluster', title: string) {
  const panel = queryPanels(committedDashboard(dashboard)).find((each) => each.title === title);
  const { series } = await prometheus.panelData(panel!, VARIABLES, untilNow());
  return series.filter(({ name, points }) => name !== WATCHER_ROW && points.some(([, value]) => value > 0));
}

async function lostByPeers(): Promise<number> {
  const pairs = NODES.flatMap((at) => NODES.filter((peer) => peer !== at).map((peer) => [at, peer] as const));
  let sum = 0;
  for (const [at, peer] of pairs) sum += (await network.way(at, peer)).lost;
  return sum;
}

const client = await connect({ servers: network.servers, insecure: true, timeoutMs: 120_000 });
await client.logs.create('records');
await eventually(
  async () => (await prometheus.query('bramble_server_up == 1', untilNow(), null)).length === NODES.length,
  'Prometheus scrapes all agents',
);
const lostBefore = await lostByPeers();
const fault = await network.add({ kind: 'loss', percent: 30, clients: true, ttlSeconds: 3_600 });
const { leader } = await network.view();
let next = 0;
await Promise.all(
  Array.from({ length: APPENDS_IN_FLIGHT }, async () => {
    while (next < RECORDS) await client.append('records', String(next++));
  }),
);

const hasRetries = async () =>
  (await risen('chaos', 'Repeated requests')).some(({ name }) => name === 'answered');
await eventually(
  async () => (await hasRetries()) && (await risen('chaos', 'Faults')).length > 0,
  'the fault is scraped',
);
const regions = await annotationRegions(prometheus, committedDashboard('chaos'), VARIABLES, untilNow());
const shown = {
  rows: (await risen('chaos', 'Faults')).map(({ name }) => name),
  regions: [...new Set(regions.map(({ title }) => title))],
  firstScreen: (await risen('cluster', 'Injected faults')).map(({ labels }) => labels.link),
  hasRetries: await hasRetries(),
};
const node = Number(fault.node.slice(1));
const dropped = (await network.faults(node))[0]?.packets ?? 0;
await network.clear(fault.id);
const repeated = Number(
  /^bramble_repeated_requests_total.*"answered".* (\d+)$/m.exec(await network.metrics(node))?.[1],
);
const { records } = await client.read('records', { limit: 2 * RECORDS });

const outcome = {
  fault,
  leader,
  records: records.map(({ text }) => Number(text)),
  dropped,
  repeated,
  lostByPeers: (await lostByPeers()) - lostBefore,
  shown,
};
export type Outcome = typeof outcome;
process.stdout.write(`\nRESULT ${JSON.stringify(outcome)}\n`, () => process.exit(0));
