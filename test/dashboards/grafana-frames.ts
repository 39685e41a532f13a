// Prepares query results as Grafana's application does before a panel gets them. It takes `@grafana/data` as an
// argument, because Node and the browser each load their own.

import type { PanelJson } from '../../dashboards/json.ts';
import type { PanelData } from './prometheus.ts';

/** One of Grafana's packages. A checkout does not have them, and so has no types for them. */
// biome-ignore lint/suspicious/noExplicitAny: see above
export type Library = any;

export interface Field {
  readonly name: string;
  readonly type: string;
  readonly values: readonly unknown[];
  readonly config?: object;
}

export interface ConfiguredField extends Field {
  readonly config: {
    readonly custom?: {
      readonly cellOptions?: { readonly type: string };
      readonly lineStyle?: object;
    };
  };
  display(value: unknown): { readonly color?: string };
}

interface Frame {
  readonly fields: readonly ConfiguredField[];
}

const PROPERTIES = [
  ...['unit', 'min', 'max', 'decimals', 'noValue', 'mappings', 'color', 'thresholds'],
  ...['cellOptions', 'width', 'minWidth', 'align', 'wrapText', 'lineStyle'].map((name) => `custom.${name}`),
];

export const replaceVariables = (text: string): string => text;

/** Call it once for each copy of the library. */
export function grafanaFrames(grafana: Library, rxjs: Library) {
  const theme = grafana.createTheme({ colors: { mode: 'dark' } });
  // The application fills these two registries, which the library leaves empty.
  grafana.standardTransformersRegistry.setInit(() =>
    [...new Set(Object.values<{ id: string }>(grafana.standardTransformers))].map((transformer) => ({
      id: transformer.id,
      name: transformer.id,
      transformation: () => transformer,
    })),
  );
  grafana.standardFieldConfigEditorRegistry.setInit(() =>
    PROPERTIES.map((id) => ({
      id,
      name: id,
      path: id.replace('custom.', ''),
      isCustom: id.startsWith('custom.'),
      process: (value: unknown) => value,
      shouldApply: () => true,
    })),
  );

  function fieldConfigOf({ fieldConfig }: PanelJson): object {
    const settings = structuredClone(fieldConfig!);
    // JSON has no -Infinity, which Grafana restores when it loads a dashboard.
    Object.assign(settings.defaults.thresholds?.steps[0] ?? {}, { value: Number.NEGATIVE_INFINITY });
    return settings;
  }

  /** Applies the panel's units, thresholds, mappings and overrides. */
  function configured(panel: PanelJson, fields: readonly Field[]): Frame {
    const data = [grafana.toDataFrame({ fields })];
    return grafana.applyFieldOverrides({
      data,
      fieldConfig: fieldConfigOf(panel),
      theme,
      replaceVariables,
    })[0];
  }

  /** A table after its transformations. The input has the fields that Grafana's Prometheus datasource returns. */
  async function table({ panel, series }: PanelData): Promise<Frame> {
    const labels = [...new Set(series.flatMap((one) => Object.keys(one.labels)))].sort();
    const fields: Field[] = [
      { name: 'Time', type: 'time', values: series.map(({ points }) => points[0]![0] * 1_000) },
      ...labels.map((name) => ({
        name,
        type: 'string',
        config: { filterable: true },
        values: series.map((one) => one.labels[name] ?? ''),
      })),
      { name: 'Value', type: 'number', values: series.map(({ points }) => points[0]![1]) },
    ];
    const frames = grafana.transformDataFrame(panel.transformations ?? [], [grafana.toDataFrame({ fields })]);
    const [frame] = await rxjs.lastValueFrom(frames);
    return configured(panel, frame.fields);
  }

  return { theme, fieldConfigOf, configured, table };
}
