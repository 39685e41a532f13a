// Nothing on the dashboards is clipped on a screen of 1366 pixels beside Grafana's docked menu. Grafana's own components
// draw the titles, tiles and tables; the timelines are our drawing. The screenshots are kept in .artifacts/console.

import test from 'ava';
import type { Page } from 'playwright-core';
import { type DashboardJson, isMatrix, type PanelJson, queryPanels } from '../../dashboards/json.ts';
import { LEVEL_VALUES, PROBLEMS } from '../../problems/table.ts';
import { artifactPath, openBrowser } from '../support/browser.ts';
import { Scope } from '../support/processes.ts';
import { show } from './grafana-ui.ts';
import { page, SCREEN } from './page.ts';
import { committedDashboard, DASHBOARD_NAMES, firstScreen } from './pictures.ts';
import { panelStep, type Series } from './prometheus.ts';

const WINDOW = { from: 0, to: 1_800 };

/** Lists what a panel's edge, a cell, an ellipsis or a scroll bar hides, and the timelines that are too cramped. */
const CLIPPED = `[...document.querySelectorAll('section')].flatMap((panel) => {
  const found = [];
  const texts = document.createTreeWalker(panel, NodeFilter.SHOW_TEXT);
  for (let text; (text = texts.nextNode()); ) {
    const range = document.createRange();
    range.selectNode(text);
    const { left, right, top, bottom, width } = range.getBoundingClientRect();
    for (let box = text.parentElement; width > 0 && panel.contains(box); box = box.parentElement) {
      const edge = box.getBoundingClientRect();
      const excess = Math.max(edge.left - left, right - edge.right, edge.top - top, bottom - edge.bottom);
      const isCut = excess > 1 || (getComputedStyle(box).textOverflow === 'ellipsis' && box.scrollWidth > box.clientWidth);
      if (getComputedStyle(box).overflow !== 'visible' && isCut) found.push(text.data);
    }
  }
  const grid = panel.querySelector('[role=grid]');
  if (grid && (grid.scrollHeight > grid.clientHeight || grid.scrollWidth > grid.clientWidth)) found.push('it scrolls');
  const rows = [...panel.querySelectorAll('.plot .row')].map((label) => label.getBoundingClientRect());
  if (rows.some((row, at) => row.top + 1 < rows[at - 1]?.bottom)) found.push('its rows overlap');
  if (rows.length > 0 && panel.offsetWidth >= 400 && panel.getBoundingClientRect().right - rows[0].right < 300)
    found.push('under 300 pixels for time');
  return [...new Set(found)].map((what) => panel.querySelector('h2').textContent + ': ' + what);
})`;

const ROWS = Object.values(PROBLEMS).filter(({ shows }) => shows.includes('dashboard'));
const longest = (texts: readonly string[]): string => texts.toSorted((a, b) => b.length - a.length)[0]!;
const ALERT = longest(ROWS.map(({ alert }) => alert?.name ?? ''));

const statesOf = ({ fieldConfig }: PanelJson): number[] =>
  [
    fieldConfig!.defaults.mappings!,
    ...fieldConfig!.overrides!.flatMap(({ properties }) =>
      properties.filter(({ id }) => id === 'mappings').map(({ value }) => value as never),
    ),
  ]
    .flat()
    .flatMap(({ type, options }) => (type === 'value' ? Object.keys(options).map(Number) : []));

/** A busy panel. Each `turn` takes the next states of a tile, and the next problems of the table, one for each node. */
function sample(panel: PanelJson, nodes: readonly string[], turn: number): Series[] {
  const states = statesOf(panel);
  const state = (at: number): number => states[at % states.length] ?? 0.25;
  const now = (value: number, labels = {}, name = ''): Series => ({
    name,
    labels,
    points: [[WINDOW.to, value]],
  });
  const [first = '', second = ''] = nodes;
  if (panel.title === 'Board') return [now(1, {}, 'Raspberry Pi 4 Model B Rev 1.4, data on usb')];
  if (panel.type === 'stat') return [now(state(turn), {}, first)];
  if (isMatrix(panel))
    return nodes.flatMap((node) =>
      nodes.flatMap((peer, at) => (node === peer ? [] : now(state(at), { node, peer }))),
    );
  if (panel.title === 'Problems')
    return nodes.map((_, at) => {
      const { level, title, where } = ROWS[(turn * nodes.length + at) % ROWS.length]!;
      const values: Record<string, string> = {
        node: first,
        peer: second,
        title: 'dns (10.0.0.53)',
        kind: 'service',
        state: 'disk failing',
      };
      const filled = (text: string): string =>
        text.replace(/\{(\w+)\}/g, (_, field) => values[field] ?? field);
      return now(LEVEL_VALUES[level], { problem: filled(title), where: filled(where) });
    });
  if (panel.type === 'table')
    return ['partition', 'disk-slow'].map((kind, at) =>
      now(state(turn + at), { kind, link: `${first} ↔ ${second}`, hand: 'application' }),
    );
  if (panel.type !== 'state-timeline') return [];
  const rows: Record<string, readonly string[]> = {
    'Problem history': [...nodes, 'whole cluster', 'monitoring'],
    Roles: [...nodes, 'monitoring'],
    Alerts: [...nodes.map((node) => `${ALERT} ${node}`), 'monitoring'],
  };
  const step = panelStep(panel, WINDOW);
  const times = Array.from({ length: WINDOW.to / step }, (_, at) => at * step);
  return (rows[panel.title!] ?? []).map((name, row) => ({
    name,
    labels: {},
    points: times.map((at) => [at, state(at < 1_200 ? 0 : turn + (row % 4))]),
  }));
}

const scope = new Scope();
let tab: Page;

test.before(async () => {
  tab = await (await openBrowser(scope)).newPage({ viewport: SCREEN });
});
// The first test may have to install Grafana's packages.
test.beforeEach((t) => t.timeout(15 * 60_000));
test.after.always(() => scope.close());

const nodesNamed = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}${at + 1}`);

async function clipped(dashboard: DashboardJson, nodes: readonly string[], turn = 0): Promise<string[]> {
  const data = queryPanels(dashboard).map((panel) => ({
    panel,
    series: sample(panel, nodes, turn),
    errors: [],
  }));
  await show(tab, page({ dashboard, data, regions: [], window: WINDOW }));
  return tab.evaluate(CLIPPED);
}

const FIRST_SCREEN = firstScreen(committedDashboard('cluster'));

for (const count of [3, 7]) {
  test.serial(`the first screen clips no title and no row with ${count} nodes`, async (t) => {
    const found: string[] = [];
    for (let turn = 0; turn < ROWS.length / 7; turn += 1)
      found.push(...(await clipped(FIRST_SCREEN, nodesNamed('raspberrypi', count), turn)));
    await tab.screenshot({ path: artifactPath(`first-screen-${count}.png`) });
    t.deepEqual([...new Set(found)], []);
  });
}

for (const name of DASHBOARD_NAMES) {
  test.serial(`the dashboard ${name} clips no title and no cell with seven nodes`, async (t) => {
    const found = await clipped(committedDashboard(name), nodesNamed('pi', 7));
    await tab.screenshot({ path: artifactPath(`legibility-${name}.png`) });
    t.deepEqual(found, []);
  });
}

test.serial('a name of the greatest length wraps in Problems', async (t) => {
  const panels = FIRST_SCREEN.panels.filter(({ type }) => type !== 'state-timeline' && type !== 'table');
  const problems = FIRST_SCREEN.panels.filter(({ title }) => title === 'Problems');
  const nodes = nodesNamed('raspberry-pi-in-the-living-room', 3);
  for (const turn of [0, 3, 6])
    t.deepEqual(await clipped({ ...FIRST_SCREEN, panels: [...panels, ...problems] }, nodes, turn), []);
});

test.serial('the check finds a clipped title, row and label in panels of half the size', async (t) => {
  const panels = FIRST_SCREEN.panels.map(({ gridPos, ...panel }) => ({
    ...panel,
    gridPos: { ...gridPos!, w: Math.ceil(gridPos!.w / 2), h: Math.ceil(gridPos!.h / 2) },
  }));
  const found = await clipped({ ...FIRST_SCREEN, panels }, nodesNamed('a-longer-name-', 7));
  for (const fault of [
    'Fault tolerance: Fault tolerance',
    'Problems: it scrolls',
    'Roles: its rows overlap',
    'Roles: a-longer-name-1',
    'Alerts: under 300 pixels for time',
  ])
    t.true(found.includes(fault), `${fault} is in ${found}`);
});
