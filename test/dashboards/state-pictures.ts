// The first screen of the dashboard Cluster in every state of states.ts, over five minutes, half an hour and a day:
// `node test/dashboards/state-pictures.ts FOLDER [STATE …]` writes FOLDER/{STATE}.webp, by way of Prometheus, promtool
// and Chromium; without a name all of them.

import { execFileSync, spawn } from 'node:child_process';
import { createWriteStream, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { freePorts } from '../../lab/local/ports.ts';
import { eventually } from '../support/processes.ts';
import { committedDashboard, drawn, firstScreen, screenshots } from './pictures.ts';
import { Prometheus, type Variables } from './prometheus.ts';
import { openMetrics, STATES } from './states.ts';

const RANGES = { '5 minutes': 300, '30 minutes': 1_800, '24 hours': 86_400 } as const;
const [target = '.', ...names] = process.argv.slice(2);
const isMeant = (name: string): boolean => names.length === 0 || names.includes(name);
const states = STATES.filter(({ name }) => isMeant(name));
const folder = mkdtempSync(join(tmpdir(), 'bramble-states-'));
const end = Math.floor(Date.now() / 60_000) * 60;
const [port] = await freePorts(9_290, 1);
const url = `http://127.0.0.1:${port}`;
const text = join(folder, 'metrics');
await pipeline(Readable.from(openMetrics(states, end)), createWriteStream(text));
execFileSync('promtool', ['tsdb', 'create-blocks-from', 'openmetrics', text, join(folder, 'data')], {
  stdio: ['ignore', 'ignore', 'inherit'],
});
writeFileSync(join(folder, 'prometheus.yml'), '{}\n');
const server = spawn(
  'prometheus',
  [
    `--config.file=${join(folder, 'prometheus.yml')}`,
    `--storage.tsdb.path=${join(folder, 'data')}`,
    `--web.listen-address=127.0.0.1:${port}`,
    // Synthetic scrapes have no staleness markers, so the lookback must be short.
    '--query.lookback-delta=70s',
    '--log.level=error',
  ],
  { stdio: ['ignore', 'inherit', 'inherit'] },
);
/** Also runs when the user ends this program early. */
const tidy = (): void => {
  server.kill('SIGKILL');
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
};
process.on('exit', tidy);
for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => process.exit(1));
const isReady = async (): Promise<boolean> => (await fetch(`${url}/-/ready`).catch(() => null))?.ok === true;
await eventually(isReady, 'Prometheus is ready');
const prometheus = new Prometheus(url);
const dashboard = firstScreen(committedDashboard('cluster'));
const pictures = new Map<string, string>();
for (const state of [...states.map(({ name }) => name), 'no-data'].filter(isMeant)) {
  const variables = (): Variables => ({ cluster: state });
  const pages: string[] = [];
  for (const [range, seconds] of Object.entries(RANGES)) {
    const titled = { ...dashboard, title: `${state}, ${range}` };
    const window = { from: end - seconds, to: end };
    pages.push((await drawn(prometheus, { dashboard: titled, variables, window })).html);
  }
  pictures.set(state, pages.join(''));
}
await screenshots(pictures, target);
server.kill();
