// `bramble lab --monitoring`: the programs it starts, its messages for missing ones, and cleanup on exit.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { lacksRules } from '../../agent/console/alerts.ts';
import type { NodesView } from '../../agent/console-api.ts';
import { splitProgram } from '../../deploy/build/launcher.ts';
import { jsonOf } from '../support/gateways.ts';
import { type GrafanaReport, install, installGrafana } from '../support/grafana.ts';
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

const SMALL_LAB = ['lab', '--monitoring', '--no-workload', '--nodes', '1'];

test('lab --monitoring: the bundled program provisions Grafana, and ends at the dashboard’s address', async (t) => {
  const folder = temporaryFolder(t);
  const entry = join(folder, 'main.js');
  const { main, assets } = await splitProgram({ version: '0.0.0', commit: 'test' }, {}, true);
  for (const [name, content] of Object.entries({ ...assets, 'main.js': main }))
    writeFileSync(join(folder, name), content);
  const home = join(folder, 'grafana');
  installGrafana(home);
  await acquireMutex(t, 'monitoring');
  const environment = { PATH: `${home}/bin:${process.env.PATH}` };
  const lab = startBramble(t, [...SMALL_LAB, '--json'], { folder, entry, environment });
  const { agents } = JSON.parse(await lab.line(/^\{"servers"/));
  const prometheus: LabEvent = JSON.parse(await lab.line(/"program":"Prometheus"/));
  const { url, text }: LabEvent = JSON.parse(await lab.line(/"program":"Grafana"/));
  t.is(text, `Grafana is at ${url}`);
  const { origin, pathname } = new URL(url!);
  const report = await jsonOf<GrafanaReport>(fetch(url!));
  t.is(pathname, `/d/${report.uid}`);
  const { GF_PATHS_DATA, GF_PATHS_LOGS, GF_PATHS_PLUGINS, BRAMBLE_PROMETHEUS_URL } = report.environment;
  t.deepEqual(report.arguments, ['server', '--homepath', home, '--config', `${GF_PATHS_DATA}/grafana.ini`]);
  for (const path of [GF_PATHS_LOGS, GF_PATHS_PLUGINS]) t.true(path?.startsWith(`${GF_PATHS_DATA}/`), path);
  t.is(BRAMBLE_PROMETHEUS_URL, prometheus.url!);
  const { groups } = await new Prometheus(prometheus.url!).get<{ groups: { name: string }[] }>('rules');
  t.like(groups, [{ name: 'bramble' }]);
  const nodes = await jsonOf<NodesView>(fetch(`${agents[0].url}/api/nodes`));
  t.is(nodes.grafana, origin);
  t.true(Array.isArray(nodes.alerts));
  const address = { url: prometheus.url!, headers: {} };
  await eventually(async () => !(await lacksRules(address, 'bramble')), 'the rules are evaluated');
  t.true(await lacksRules(address, 'another'));
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});

test('lab --monitoring: reports why a program failed, how to install a missing one, and the console’s charts', async (t) => {
  const folder = temporaryFolder(t);
  install(join(folder, 'prometheus'), '#!/bin/sh\necho starting; echo "unknown flag" >&2; exit 2\n');
  installGrafana(join(folder, 'grafana-v12.0.2'));
  await acquireMutex(t, 'monitoring');
  const lab = startBramble(t, SMALL_LAB, { folder, environment: { PATH: folder, HOME: folder } });
  await lab.line(/Prometheus did not start: unknown flag \(see /);
  await lab.line(/node_exporter is not installed/);
  await lab.line(/^ +sudo apt-get install prometheus-node-exporter$/);
  await lab.line(/Grafana did not start: it needs Prometheus$/);
  const [url] = /http\S+/.exec(await lab.line(/Without Grafana.*\/nodes#token=/))!;
  t.is((await fetch(url.replace('/nodes', '/api/history'))).status, 200);
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});

test('lab --monitoring: Ctrl-C stops a program that is still starting', async (t) => {
  const folder = temporaryFolder(t);
  const pidFile = join(folder, 'pid');
  install(join(folder, 'prometheus'), `#!/bin/sh\necho $$ >${pidFile}; exec /bin/sleep 600\n`);
  await acquireMutex(t, 'monitoring');
  const lab = startBramble(t, SMALL_LAB, { folder, environment: { PATH: folder } });
  await eventually(async () => existsSync(pidFile) && readFileSync(pidFile).length > 0, 'it has started');
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
  t.false(existsSync(`/proc/${readFileSync(pidFile, 'utf8').trim()}`));
});
