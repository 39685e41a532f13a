// A dashboard as a page, from its JSON and Prometheus data; grafana-ui.ts shows it. Grafana's own components draw the
// frames, tiles and tables. Its graphs and timelines are in no library, so plots.ts approximates them.

import type { DashboardJson } from '../../dashboards/json.ts';
import { displayValue, lineStyles } from './grafana-data.ts';
import type { PlacedPanel } from './grafana-panels.ts';
import { escapeText, type Frame, heatChart, lineChart, stateChart } from './plots.ts';
import { type PanelData, panelStep, type Region, type TimeWindow } from './prometheus.ts';

export const SCREEN = { width: 1_366, height: 768 };
/** What Grafana's docked menu leaves of the screen. */
export const PAGE_WIDTH = SCREEN.width - 300;
const MARGIN = 16;
/** The height of a cell in Grafana's grid. */
const CELL_HEIGHT = 30;
const GAP = 8;
/** What a panel's title, border and padding take from a graph. */
const FRAME = { width: 18, height: 50 };
const LEGEND_LINE_HEIGHT = 20;
const CAPTION_HEIGHT = 48;

export const STYLE = `
body { margin: 0; }
.heading { position: absolute; font-size: 18px; }
.heading small { color: #8e8e9a; font-size: 12px; margin-left: 12px; }
.plot { display: block; } .plot text { fill: #ccccdc; font-size: 12px; } .plot text[fill] { fill: #111; }
.legend { font-size: 12px; line-height: ${LEGEND_LINE_HEIGHT}px; }
.legend span { display: inline-block; margin-right: 10px; }
.legend i { display: inline-block; width: 14px; height: 4px; margin: 0 6px 2px 0; }
.none { padding: 20px; text-align: center; color: #8e8e9a; }`;

/** A graph's legend names its lines, and a timeline's the states that occur in it. */
function legendItems(data: PanelData): (readonly [string, string])[] {
  const { panel, series } = data;
  if (panel.type !== 'state-timeline')
    return lineStyles(data).map(({ color }, at) => [series[at]!.name, color]);
  const values = new Set(series.flatMap(({ points }) => points.map(([, value]) => value)));
  return [...values].map((value) => displayValue(panel, value)).map(({ text, color }) => [text, color]);
}

/** The content of a panel, unless Grafana's library draws it. */
function drawingOf(frame: Frame): string | null {
  const { data, window, width, height } = frame;
  const { type, options } = data.panel;
  if (type !== 'stat' && data.series.length === 0) return '<div class="none">No data</div>';
  if (type === 'stat' || type === 'table') return null;
  const draw = { timeseries: lineChart, 'state-timeline': stateChart, heatmap: heatChart }[type];
  if (draw === undefined) throw new Error(`Cannot draw a panel of type ${type}`);
  const items = options?.legend?.showLegend === true ? legendItems(data) : [];
  const legendWidth = items.reduce((sum, [name]) => sum + 30 + 7 * name.length, 0);
  // As in Grafana, a legend wraps, and takes at most a third of the panel.
  const legendHeight = Math.min(Math.ceil(legendWidth / width) * LEGEND_LINE_HEIGHT, height / 3);
  const inner = { ...frame, height: height - legendHeight };
  const legend = items.map(
    ([name, color]) => `<span><i style="background:${color}"></i>${escapeText(name)}</span>`,
  );
  const plot = draw(inner, panelStep(data.panel, window));
  return `<svg class="plot" width="${width}" height="${inner.height}">${plot}</svg><div class="legend">${legend.join('')}</div>`;
}

export interface PageInput {
  readonly dashboard: DashboardJson;
  readonly data: readonly PanelData[];
  readonly regions: readonly Region[];
  readonly window: TimeWindow;
}

export function page({ dashboard, data, regions, window }: PageInput): string {
  const column = (PAGE_WIDTH - 2 * MARGIN + GAP) / 24;
  const byId = new Map(data.map((one) => [one.panel.id, one]));
  const heading = (top: number, html: string): string =>
    `<div class="heading" style="left:${MARGIN}px;top:${top}px">${html}</div>`;
  const caption = "Tiles and tables by Grafana's library; timelines and graphs are bramble's own drawing";
  const headings = [heading(10, `${escapeText(dashboard.title ?? '')}<small>${caption}</small>`)];
  const panels: PlacedPanel[] = [];
  let bottom = 0;
  for (const { id, type, title = '', collapsed, gridPos } of dashboard.panels) {
    const { x, y, w, h } = gridPos!;
    const [left, top] = [MARGIN + x * column, CAPTION_HEIGHT + y * (CELL_HEIGHT + GAP)];
    const box = { left, top, width: w * column - GAP, height: h * (CELL_HEIGHT + GAP) - GAP };
    bottom = Math.max(bottom, top + box.height);
    if (type === 'row') headings.push(heading(top, `${collapsed ? '›' : '⌄'} ${escapeText(title)}`));
    else {
      const size = { width: box.width - FRAME.width, height: box.height - FRAME.height };
      panels.push({
        data: byId.get(id)!,
        box,
        drawing: drawingOf({ data: byId.get(id)!, window, regions, ...size }),
      });
    }
  }
  // JSON has no NaN, and Grafana treats null alike.
  const json = escapeText(JSON.stringify(panels));
  const size = `position:relative;width:${PAGE_WIDTH}px;height:${bottom + MARGIN}px`;
  return `<div style="${size}">${headings.join('')}<div data-panels="${json}"></div></div>`;
}
