// Turns query results into texts, colours and tables with `@grafana/data`, the library that Grafana's panels use. It is
// too large for `npm ci`, so the first import installs it into the build's cache. Only the long tier may import this.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { PanelJson } from '../../dashboards/json.ts';
import { npmTools } from '../support/npm-tools.ts';
import { type ConfiguredField, grafanaFrames } from './grafana-frames.ts';
import type { PanelData } from './prometheus.ts';

const PACKAGES = ['@grafana/data@13.2.3', 'jsdom@31.3.0', 'react@19.3.1', 'react-dom@19.3.1'];
const folder = await npmTools(PACKAGES);

const load = createRequire(join(folder, 'package.json'));
const { window } = new (load('jsdom').JSDOM)('', { url: 'http://localhost' });
for (const [name, value] of Object.entries({
  window,
  document: window.document,
  localStorage: window.localStorage,
}))
  Object.defineProperty(globalThis, name, { value, configurable: true });
const grafana = load('@grafana/data');
const { theme, configured, table } = grafanaFrames(grafana, load('rxjs'));

export interface Shown {
  readonly text: string;
  readonly color: string;
}

/** A named colour of Grafana's dark theme, as a `Shown` has it. */
export const colorNamed = (name: string): string =>
  grafana.colorManipulator.asHexString(theme.visualization.getColorByName(name));

function show(field: ConfiguredField, value: unknown): Shown {
  const display = field.display(value);
  return { text: grafana.formattedValueToString(display), color: display.color ?? 'transparent' };
}

/** A panel's text and colour for a value, or for null if its query returned nothing. */
export function displayValue(panel: PanelJson, value: number | null): Shown {
  return show(configured(panel, [{ name: 'Value', type: 'number', values: [value] }]).fields[0]!, value);
}

/** The colour of the threshold that a value has reached. A graph draws it as a dashed line. */
export function thresholdColor(panel: PanelJson, value: number): string {
  const defaults = { ...panel.fieldConfig?.defaults, mappings: [], color: { mode: 'thresholds' } };
  return displayValue({ ...panel, fieldConfig: { defaults } }, value).color;
}

/** The colour and line style of each series in a graph. */
export function lineStyles({ panel, series }: PanelData): { color: string; isDashed: boolean }[] {
  const fields = series.map(({ name }) => ({ name, type: 'number', values: [0] }));
  return configured(panel, fields).fields.map((field) => ({
    color: show(field, 0).color,
    isDashed: field.config.custom?.lineStyle !== undefined,
  }));
}

export interface Column {
  readonly title: string;
  /** A cell without a background is `transparent`. */
  readonly cells: readonly Shown[];
}

/** The columns of a table. */
export async function tableOf(data: PanelData): Promise<Column[]> {
  if (data.series.length === 0) return [];
  return (await table(data)).fields.map((field) => ({
    title: grafana.getFieldDisplayName(field),
    cells: field.values.map((value) => ({
      ...show(field, value),
      ...(field.config.custom?.cellOptions?.type === 'color-background' ? {} : { color: 'transparent' }),
    })),
  }));
}
