// `bramble lab --monitoring`: the programs it starts, its messages for missing ones, and cleanup on exit.

import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { acquireMutex, eventually, startBramble, temporaryFolder } from '../support/processes.ts';
import { Prometheus } from './prometheus.ts';

interface LabEvent {
  readonly url: string | null;
  readonly text: string;
}

test('lab --monitoring: Prometheus scrapes every agent and node_exporter, and ends with a lab that is killed', async (t) => {
  await acquireMutex(t, 'monitoring');
  const lab = startBramble(t, ['lab', '--monitoring', '--no-workload', '--json'], {
    folder: temporaryFolder(t),
  });
  const told = async (program: string): Promise<LabEvent> =>
    JSON.parse(await lab.line(new RegExp(`"event":"monitoring".*"program":"${program}"`)));
  const { url } = await told('Prometheus');
  const exporter = await told('node_exporter');
  t.truthy(url);
  t.truthy(exporter.url);
  const prometheus = new Prometheus(url!);
  const up = 'sum by (job) (up)';
  await eventually(async () => {
    const found = await prometheus.query(up, { from: 0, to: Date.now() / 1_000 }, null);
    return found.length === 2 && found.every(({ points }) => points[0]?.[1] === 3);
  }, 'three nodes in both jobs');
  lab.kill('SIGKILL');
  for (const each of [url, exporter.url]) {
    await eventually(
      () =>
        fetch(each!).then(
          () => false,
          () => true,
        ),
      `${each} is gone`,
    );
  }
});

/** A fake Grafana, because the tests cannot install the real one. It reports readiness and records its settings. */
const FAKE_GRAFANA = `#!${process.execPath}
const { createServer } = require('node:http');
const { writeFileSync } = require('node:fs');
const { GF_SERVER_HTTP_PORT, TOLD_FILE } = process.env;
writeFileSync(TOLD_FILE, JSON.stringify({ arguments: process.argv.slice(2), environment: process.env }));
createServer((_, response) => response.end('{}')).listen(Number(GF_SERVER_HTTP_PORT), '127.0.0.1');
`;

test('lab --monitoring: names the packages that are missing, and shows Grafana the provisioning', async (t) => {
  const home = join(temporaryFolder(t), 'grafana');
  const toldFile = join(home, 'told.json');
  for (const folder of ['bin', 'conf']) mkdirSync(join(home, folder), { recursive: true });
  writeFileSync(join(home, 'conf', 'defaults.ini'), '');
  writeFileSync(join(home, 'bin', 'grafana'), FAKE_GRAFANA);
  chmodSync(join(home, 'bin', 'grafana'), 0o755);
  // The PATH gets only the shell that supervises the programs, so the lab finds nothing else that is installed.
  writeFileSync(join(home, 'bin', 'sh'), '#!/bin/sh\nexec /bin/sh "$@"\n');
  chmodSync(join(home, 'bin', 'sh'), 0o755);
  const lab = startBramble(t, ['lab', '--monitoring', '--no-workload', '--nodes', '1', '--json'], {
    folder: temporaryFolder(t),
    environment: { PATH: join(home, 'bin'), TOLD_FILE: toldFile },
  });
  t.regex(await lab.line(/"program":"Prometheus"/), /not installed: apt-get install prometheus"/);
  t.regex(await lab.line(/"program":"node_exporter"/), /apt-get install prometheus-node-exporter"/);
  const grafana = JSON.parse(await lab.line(/"program":"Grafana"/)) as LabEvent;
  t.regex(grafana.url ?? '', /^http:\/\/127.0.0.1:\d+\/d\/bramble-cluster$/);
  t.is(grafana.text, `Grafana is at ${grafana.url}`);
  const told = JSON.parse(readFileSync(toldFile, 'utf8'));
  t.deepEqual(told.arguments, ['server', '--homepath', home]);
  const { BRAMBLE_DASHBOARDS, BRAMBLE_PROMETHEUS_URL, GF_PATHS_PROVISIONING } = told.environment;
  const { GF_PATHS_DATA, GF_PATHS_LOGS, GF_PATHS_PLUGINS } = told.environment;
  for (const path of [GF_PATHS_LOGS, GF_PATHS_PLUGINS]) t.true(path.startsWith(`${GF_PATHS_DATA}/`), path);
  t.regex(BRAMBLE_PROMETHEUS_URL, /^http:/);
  t.true(existsSync(join(BRAMBLE_DASHBOARDS, 'bramble', 'cluster.json')));
  for (const kind of ['datasources', 'dashboards']) {
    t.true(existsSync(join(GF_PATHS_PROVISIONING, kind, 'bramble.yaml')), kind);
  }
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});
