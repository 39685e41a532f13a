// The recipe's script, command and query, with two node_exporters and Prometheus.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readText } from '../../docs/tools/files.ts';
import { startPrometheus } from '../dashboards/prometheus.ts';
import {
  connectTo,
  eventually,
  freePort,
  startProgram,
  startServer,
  temporaryFolder,
} from '../support/processes.ts';

const PAGE = readText('docs/recipes/reading-in-grafana.md');
const block = (language: string): string => PAGE.split(`\`\`\`${language}\n`)[1]!.split('```')[0]!;

test('Prometheus has the latest reading, also after a takeover, and none that is outdated', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  await client.logs.create('greenhouse');
  const targets = temporaryFolder(t);
  const startNode = async (node: string) => {
    const folder = temporaryFolder(t);
    const address = `127.0.0.1:${await freePort()}`;
    const flags = [`--collector.textfile.directory=${folder}`, `--web.listen-address=${address}`];
    await startProgram(t, 'prometheus-node-exporter', flags).errorLine(/Listening on/);
    writeFileSync(
      join(targets, `nodes-${node}.yml`),
      JSON.stringify([{ targets: [address], labels: { node } }]),
    );
    writeFileSync(join(folder, 'export-reading.py'), block('python'));
    const command = /^ExecStart=bramble (.*)/m.exec(block('ini'))![1]!;
    return () => server.start(command.replace(/\/\S+\//g, `${folder}/`).split(' '));
  };
  const [consumeOnFirst, consumeOnSecond] = [await startNode('pi1'), await startNode('pi2')];
  const prometheus = await startPrometheus(t, targets);
  const values = async (): Promise<string> => {
    const now = Date.now() / 1_000;
    const series = await prometheus.query(block('promql'), { from: now, to: now }, null);
    return series.map(({ points }) => points[0]?.[1]).join();
  };
  const shows = (expected: string) =>
    eventually(async () => (await values()) === expected, `the query gives "${expected}"`, 60_000);

  const first = consumeOnFirst();
  await eventually(async () => (await client.consumers.list()).length === 1, 'the consumer has started');
  await client.appendAll('greenhouse', [
    '21.5\n',
    'sensor error\n',
    { data: '99\n', time: Date.now() - 60_000 },
  ]);
  await shows('21.5');

  consumeOnSecond();
  first.child.kill('SIGTERM');
  await first.ended;
  await client.append('greenhouse', '-3.5');
  await shows('-3.5');
  const later = Date.now() / 1_000;
  const inElevenMinutes = block('promql').replace('time()', '(time() + 660)');
  t.deepEqual(await prometheus.query(inElevenMinutes, { from: later, to: later }, null), []);
});
