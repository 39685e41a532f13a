// Renders a dashboard from its JSON and real Prometheus data. Texts, colours and tables come from Grafana's library.
// The drawing only approximates Grafana, with the sizes of its grid, toolbars and table rows.

import type { DashboardJson } from '../../dashboards/json.ts';
import { type Column, displayValue, lineStyles, tableOf } from './grafana-data.ts';
import { escapeText, type Frame, heatChart, lineChart, stateChart } from './plots.ts';
import { type PanelData, panelStep, type Region, type TimeWindow } from './prometheus.ts';

export const PAGE_WIDTH = 1_366;
export const SCREEN_HEIGHT = 768;
const MARGIN = 12;
/** The height of a cell in Grafana's grid. */
const CELL_HEIGHT = 30;
const GAP = 8;
const TITLE_HEIGHT = 28;
const LEGEND_HEIGHT = 20;
/** Grafana's two toolbars, and its line of variables. */
const HEADER_HEIGHT = 144;

const STYLE = `
body { margin: 0; background: #111217; color: #ccccdc; font: 13px system-ui, sans-serif; position: relative; }
header { position: absolute; left: 16px; top: 100px; font-size: 17px; }
header small { color: #8e8e9a; font-size: 12px; margin-left: 12px; }
section { position: absolute; box-sizing: border-box; background: #181b1f; border: 1px solid #24272d; border-radius: 3px; overflow: hidden; }
section.row { background: none; border: none; font-size: 15px; padding: 5px 4px; }
h2 { font-size: 13px; font-weight: 500; margin: 0; padding: 6px 8px 0; height: 22px; white-space: nowrap; }
svg { display: block; } svg text { fill: #9a9aa8; font-size: 11px; } svg text[fill] { fill: #111; }
.legend { font-size: 11px; padding: 0 10px; white-space: nowrap; overflow: hidden; height: 18px; }
.legend i { display: inline-block; width: 12px; height: 3px; margin: 0 5px 3px 10px; }
.stat { position: absolute; inset: 28px 8px 8px; display: flex; align-items: center; justify-content: center; border-radius: 3px; text-align: center; }
table { width: calc(100% - 16px); margin: 4px 8px; border-collapse: collapse; table-layout: fixed; } td, th { text-align: left; height: 35px; padding: 0 6px; white-space: nowrap; overflow: hidden; border: 1px solid #24272d; font-weight: 400; }
.none { padding: 30px; text-align: center; color: #8e8e9a; }`;

const fill = (color: string): string =>
  /^(transparent|#\w{6}00)$/.test(color) ? '' : `background:${color};color:#111`;

function statBody({ panel, series }: PanelData, width: number, height: number): string {
  const { textMode } = panel.options ?? {};
  const value = series[0]?.points.findLast(([, one]) => !Number.isNaN(one))?.[1];
  const { text, color } = displayValue(panel, value ?? null);
  const shown = value !== undefined && textMode === 'name' ? series.map(({ name }) => name).join(', ') : text;
  const size = Math.min(34, height / 2.6, (1.7 * width) / shown.length);
  return `<div class="stat" style="font-size:${size.toFixed(0)}px;${fill(color)}">${escapeText(shown)}</div>`;
}

function tableBody(columns: readonly Column[]): string {
  const head = columns.map(
    ({ title, width }) => `<th${width === undefined ? '' : ` width="${width}"`}>${escapeText(title)}</th>`,
  );
  const rows = columns[0]!.cells.map((_, at) =>
    columns.map(({ cells }) => `<td style="${fill(cells[at]!.color)}">${escapeText(cells[at]!.text)}</td>`),
  );
  return `<table>${[head, ...rows].map((cells) => `<tr>${cells.join('')}</tr>`).join('')}</table>`;
}

/** A graph's legend names its lines, and a timeline's the states that occur in it. */
function legendItems(data: PanelData): (readonly [string, string])[] {
  const { panel, series } = data;
  if (panel.type !== 'state-timeline')
    return lineStyles(data).map(({ color }, at) => [series[at]!.name, color]);
  const values = new Set(series.flatMap(({ points }) => points.map(([, value]) => value)));
  return [...values].map((value) => displayValue(panel, value)).map(({ text, color }) => [text, color]);
}

async function body(frame: Frame): Promise<string> {
  const { data, window, width, height } = frame;
  const { type } = data.panel;
  if (type === 'stat') return statBody(data, width, height);
  if (data.series.length === 0) return '<div class="none">No data</div>';
  if (type === 'table') return tableBody(await tableOf(data));
  const hasLegend = data.panel.options?.legend?.showLegend === true;
  const inner = { ...frame, height: height - (hasLegend ? LEGEND_HEIGHT : 4) };
  const draw = { timeseries: lineChart, 'state-timeline': stateChart, heatmap: heatChart }[type];
  if (draw === undefined) throw new Error(`Cannot draw a panel of type ${type}`);
  const legend = (hasLegend ? legendItems(data) : [])
    .map(([name, color]) => `<i style="background:${color}"></i>${escapeText(name)}`)
    .join('');
  return `<svg width="${width}" height="${inner.height}">${draw(inner, panelStep(data.panel, window))}</svg>${hasLegend ? `<div class="legend">${legend}</div>` : ''}`;
}

export interface PageInput {
  readonly dashboard: DashboardJson;
  readonly data: readonly PanelData[];
  readonly regions: readonly Region[];
  readonly window: TimeWindow;
}

export async function page({ dashboard, data, regions, window }: PageInput): Promise<string> {
  const column = (PAGE_WIDTH - 2 * MARGIN + GAP) / 24;
  const byId = new Map(data.map((one) => [one.panel.id, one]));
  let bottom = 0;
  const sections = dashboard.panels.map(async (panel) => {
    const { x, y, w, h } = panel.gridPos!;
    const width = w * column - GAP;
    const height = h * (CELL_HEIGHT + GAP) - GAP;
    const top = HEADER_HEIGHT + y * (CELL_HEIGHT + GAP);
    bottom = Math.max(bottom, top + height);
    const place = `left:${MARGIN + x * column}px;top:${top}px;width:${width}px;height:${height}px`;
    if (panel.type === 'row')
      return `<section class="row" style="${place}">${panel.collapsed ? '›' : '⌄'} ${escapeText(panel.title ?? '')}</section>`;
    const frame = {
      data: byId.get(panel.id)!,
      window,
      regions,
      width: width - 2,
      height: height - TITLE_HEIGHT,
    };
    return `<section style="${place}"><h2>${escapeText(panel.title ?? '')}</h2>${await body(frame)}</section>`;
  });
  const drawn = await Promise.all(sections);
  const title = `<header>${escapeText(dashboard.title ?? '')}<small>drawn by bramble's own test page, not by Grafana</small></header>`;
  return `<!doctype html><meta charset="utf-8"><style>${STYLE}</style><body style="width:${PAGE_WIDTH}px;height:${bottom + MARGIN}px">${title}${drawn.join('')}`;
}
