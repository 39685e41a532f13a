// What Grafana's own library makes of the committed panels: their units, thresholds, mappings and transformations.

import test from 'ava';
import { type PanelJson, queryPanels } from '../../dashboards/json.ts';
import { colorNamed, displayValue, tableOf, thresholdColor } from './grafana-data.ts';
import { committedDashboard } from './pictures.ts';

const panelOf = (dashboard: string, title: string): PanelJson =>
  queryPanels(committedDashboard(dashboard)).find((panel) => panel.title === title)!;

const COLORS = ['green', 'orange', 'red', 'blue'];
const nameOf = (color: string): string => COLORS.find((name) => colorNamed(name) === color) ?? '';

const VALUES: readonly (readonly [string, string, number | null, string, string])[] = [
  ['cluster', 'Commit rate', 0.1, '0.100 ops/s', 'blue'],
  ['cluster', 'Commit rate', 0, '0 ops/s', 'blue'],
  ['cluster', 'Commit rate', null, 'no data', 'red'],
  ['cluster', 'Health', 0, 'ok', 'green'],
  ['cluster', 'Health', 2, 'failure', 'red'],
  ['cluster', 'Fault tolerance', -1, 'no quorum', 'red'],
  ['cluster', 'Fault tolerance', 0, '0', 'orange'],
  ['cluster', 'Latency (p99)', 0.25, '250 ms', 'orange'],
  ['cluster', 'Latency (p99)', -2, 'idle', ''],
  ['cluster', 'Address holder', 0, 'no holder', 'red'],
  ['cluster', 'Address holder', 2, 'standby', 'blue'],
  ['cluster', 'Address holder', 4, 'failed', 'red'],
  ['cluster', 'Packet loss', 0.002, '0.200%', 'green'],
  ['node', 'Temperature now', 82.3, '82 °C', 'red'],
  ['node', 'Temperature now', null, 'no sensor', ''],
  ['node', 'Free disk space', 2 ** 29, '512 MiB', 'red'],
  // The highest value of a healthy systemd-timesyncd, which polls every 2,048 s.
  ['node', 'Maximum clock error', 1.03, '1.03 s', 'green'],
  ['node', 'Maximum clock error', 16, '16 s', 'red'],
];

for (const [dashboard, title, value, text, color] of VALUES) {
  test(`${title}: shows ${value} as "${text}" in ${color || 'no colour'}`, (t) => {
    const panel = panelOf(dashboard, title);
    const shown = displayValue(panel, value);
    const signal = panel.type === 'timeseries' ? thresholdColor(panel, value!) : shown.color;
    t.deepEqual([shown.text, nameOf(signal)], [text, color]);
  });
}

/** The lines of a table, with each cell's colour after its text. */
async function lines(title: string, samples: [Record<string, string>, number][]): Promise<string[][]> {
  const series = samples.map(([labels, value]) => ({
    name: '',
    labels: { cluster: 'c', ...labels },
    points: [[0, value] as const],
  }));
  const columns = await tableOf({ panel: panelOf('cluster', title), series, errors: [] });
  const rows = columns[0]!.cells.map((_, at) =>
    columns.map(({ cells }) => `${cells[at]!.text} ${nameOf(cells[at]!.color)}`.trim()),
  );
  return [columns.map((column) => column.title), ...rows];
}

test('Round-trip time: sorts rows and columns, and leaves the diagonal empty', async (t) => {
  const link = (node: string, peer: string, value: number): [Record<string, string>, number] => [
    { node, peer },
    value,
  ];
  const links = [link('n3', 'n2', -1), link('n2', 'n3', -1), link('n1', 'n3', 0.001), link('n3', 'n1', 0.06)];
  t.deepEqual(await lines('Round-trip time', [...links, link('n2', 'n1', 0.3), link('n1', 'n2', 0.3)]), [
    ['from \\ to', 'n1', 'n2', 'n3'],
    ['n1', '', '300 ms red', '1 ms green'],
    ['n2', '300 ms red', '', 'unreachable red'],
    ['n3', '60 ms orange', 'unreachable red', ''],
  ]);
});

test('Round-trip time: a node whose name is a number keeps its name', async (t) => {
  const [, row] = await lines('Round-trip time', [[{ node: '1', peer: '2' }, 0.001]]);
  t.deepEqual(row, ['1', '1 ms green']);
});

test('Problems: puts failures first, and shows a name that is a number unchanged', async (t) => {
  const rows = await lines('Problems', [
    [{ problem: 'Link is slow', where: 'n2 → n1' }, 1],
    [{ problem: 'Job is overdue', where: '1.10' }, 2],
    [{ problem: 'Link is slow', where: 'n1 → n2' }, 1],
  ]);
  t.deepEqual(rows, [
    ['State', 'Problem', 'Where'],
    ['failure red', 'Job is overdue', '1.10'],
    ['warning orange', 'Link is slow', 'n1 → n2'],
    ['warning orange', 'Link is slow', 'n2 → n1'],
  ]);
});
