// Turns query results into texts, colours and tables with `@grafana/data`, the library that Grafana's panels use. It is
// too large for `npm ci`, so the first import installs it into the build's cache. Only the long tier may import this.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { PanelJson } from '../../dashboards/json.ts';
import { npmTools } from '../support/npm-tools.ts';
import type { PanelData } from './prometheus.ts';

const PACKAGES = ['@grafana/data@13.2.3', 'jsdom@29.1.1', 'react@19.3.1', 'react-dom@19.3.1'];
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
const theme = grafana.createTheme({ colors: { mode: 'dark' } });

// Grafana's application fills these two registries, which the library leaves empty.
grafana.standardTransformersRegistry.setInit(() =>
  [...new Set(Object.values<{ id: string }>(grafana.standardTransformers))].map((transformer) => ({
    id: transformer.id,
    name: transformer.id,
    transformation: () => transformer,
  })),
);
grafana.standardFieldConfigEditorRegistry.setInit(() =>
  [
    ...['unit', 'min', 'max', 'decimals', 'noValue', 'mappings', 'color', 'thresholds'],
    ...['custom.cellOptions', 'custom.width', 'custom.lineStyle'],
  ].map((id) => ({
    id,
    name: id,
    path: id.replace('custom.', ''),
    isCustom: id.startsWith('custom.'),
    process: (value: unknown) => value,
    shouldApply: () => true,
  })),
);

export interface Shown {
  readonly text: string;
  readonly color: string;
}

interface Field {
  readonly name: string;
  readonly type: string;
  readonly values: readonly unknown[];
}

interface ConfiguredField extends Field {
  readonly config: {
    readonly custom?: {
      readonly cellOptions?: { readonly type: string };
      readonly width?: number;
      readonly lineStyle?: object;
    };
  };
  display(value: unknown): { readonly color?: string };
}

/** A named colour of Grafana's dark theme, as a `Shown` has it. */
export const colorNamed = (name: string): string =>
  grafana.colorManipulator.asHexString(theme.visualization.getColorByName(name));

function show(field: ConfiguredField, value: unknown): Shown {
  const display = field.display(value);
  return { text: grafana.formattedValueToString(display), color: display.color ?? 'transparent' };
}

/** Applies the panel's units, thresholds, mappings and overrides. */
function configured({ fieldConfig }: PanelJson, fields: readonly Field[]): ConfiguredField[] {
  const settings = structuredClone(fieldConfig!);
  // JSON has no -Infinity, which Grafana restores when it loads a dashboard.
  Object.assign(settings.defaults.thresholds?.steps[0] ?? {}, { value: Number.NEGATIVE_INFINITY });
  const data = [grafana.toDataFrame({ fields })];
  const replaceVariables = (text: string): string => text;
  return grafana.applyFieldOverrides({ data, fieldConfig: settings, theme, replaceVariables })[0].fields;
}

/** A panel's text and colour for a value, or for null if its query returned nothing. */
export function displayValue(panel: PanelJson, value: number | null): Shown {
  return show(configured(panel, [{ name: 'Value', type: 'number', values: [value] }])[0]!, value);
}

/** The colour of the threshold that a value has reached. A graph draws it as a dashed line. */
export function thresholdColor(panel: PanelJson, value: number): string {
  const defaults = { ...panel.fieldConfig?.defaults, mappings: [], color: { mode: 'thresholds' } };
  return displayValue({ ...panel, fieldConfig: { defaults } }, value).color;
}

/** The colour and line style of each series in a graph. */
export function lineStyles({ panel, series }: PanelData): { color: string; isDashed: boolean }[] {
  const fields = series.map(({ name }) => ({ name, type: 'number', values: [0] }));
  return configured(panel, fields).map((field) => ({
    color: show(field, 0).color,
    isDashed: field.config.custom?.lineStyle !== undefined,
  }));
}

export interface Column {
  readonly title: string;
  readonly width: number | undefined;
  /** A cell without a background is `transparent`. */
  readonly cells: readonly Shown[];
}

/** A table after its transformations. The input has the fields that Grafana's Prometheus datasource returns. */
export async function tableOf({ panel, series }: PanelData): Promise<Column[]> {
  if (series.length === 0) return [];
  const labels = [...new Set(series.flatMap((one) => Object.keys(one.labels)))].sort();
  const fields: Field[] = [
    { name: 'Time', type: 'time', values: series.map(({ points }) => points[0]![0] * 1_000) },
    ...labels.map((name) => ({ name, type: 'string', values: series.map((one) => one.labels[name] ?? '') })),
    { name: 'Value', type: 'number', values: series.map(({ points }) => points[0]![1]) },
  ];
  const frames = grafana.transformDataFrame(panel.transformations ?? [], [grafana.toDataFrame({ fields })]);
  const [frame] = await load('rxjs').lastValueFrom(frames);
  return configured(panel, frame.fields).map((field) => ({
    title: grafana.getFieldDisplayName(field),
    width: field.config.custom?.width,
    cells: field.values.map((value) => ({
      ...show(field, value),
      ...(field.config.custom?.cellOptions?.type === 'color-background' ? {} : { color: 'transparent' }),
    })),
  }));
}
