// Draws dashboards from a Prometheus, and takes their screenshots with Chromium.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DashboardJson, type PanelJson, queryPanels } from '../../dashboards/json.ts';
import { openBrowser, webpOf } from '../support/browser.ts';
import { Scope } from '../support/processes.ts';
import { show } from './grafana-ui.ts';
import { page, SCREEN } from './page.ts';
import {
  annotationRegions,
  type PanelData,
  type Prometheus,
  type TimeWindow,
  type Variables,
} from './prometheus.ts';

export const DASHBOARD_NAMES = ['cluster', 'node', 'chaos'] as const;

const folder = join(import.meta.dirname, '..', '..', 'dashboards', 'grafana', 'dashboards', 'bramble');

export const committedDashboard = (name: string): DashboardJson =>
  JSON.parse(readFileSync(join(folder, `${name}.json`), 'utf8'));

/** The dashboard up to the heading of its second section. */
export function firstScreen(dashboard: DashboardJson): DashboardJson {
  const { panels } = dashboard;
  const end = panels.findIndex(({ type }, at) => type === 'row' && at > 0);
  return { ...dashboard, panels: panels.slice(0, end) };
}

export interface DrawnFrom {
  readonly dashboard: DashboardJson;
  /** The values of the dashboard's variables. A test may choose them for each panel. */
  readonly variables: (panel: PanelJson) => Variables;
  readonly window: TimeWindow;
}

/** One dashboard as a page, and what it was drawn from. */
export async function drawn(
  prometheus: Prometheus,
  { dashboard, variables, window }: DrawnFrom,
): Promise<{ html: string; data: PanelData[] }> {
  const data: PanelData[] = [];
  for (const panel of queryPanels(dashboard)) {
    data.push(await prometheus.panelData(panel, variables(panel), window));
  }
  const regions = await annotationRegions(prometheus, dashboard, variables(dashboard.panels[0]!), window);
  return { html: page({ dashboard, data, regions, window }), data };
}

/** Takes a screenshot of each page in its full height. */
export async function screenshots(pages: ReadonlyMap<string, string>, target: string): Promise<void> {
  mkdirSync(target, { recursive: true });
  const scope = new Scope();
  try {
    const browser = await openBrowser(scope);
    const tab = await browser.newPage({
      viewport: SCREEN,
    });
    for (const [name, html] of pages) {
      const picture = await webpOf(tab, await show(tab, html));
      writeFileSync(join(target, `${name}.webp`), picture);
    }
  } finally {
    await scope.close();
  }
}
