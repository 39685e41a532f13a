// The panel types that the dashboards use, with their shared settings. Types and defaults come from Grafana's SDK,
// which omits ids, refIds and grid positions; layout.ts sets those.

import {
  type DataTransformerConfig,
  type FieldConfig,
  type FieldConfigSource,
  MappingType,
  type Panel,
  SpecialValueMatch,
  ThresholdsMode,
  type ValueMapping,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { PanelBuilder as Heatmap } from '@grafana/grafana-foundation-sdk/heatmap';
import {
  type Dataquery,
  DataqueryBuilder,
  PromQueryFormat,
} from '@grafana/grafana-foundation-sdk/prometheus';
import { PanelBuilder as Stat } from '@grafana/grafana-foundation-sdk/stat';
import { PanelBuilder as StateTimeline } from '@grafana/grafana-foundation-sdk/statetimeline';
import { PanelBuilder as Table } from '@grafana/grafana-foundation-sdk/table';
import { PanelBuilder as TimeSeries } from '@grafana/grafana-foundation-sdk/timeseries';
import {
  NOT_WATCHED,
  NOT_WATCHED_ROW,
  NOT_WATCHED_TEXT,
  orNotWatched,
  WATCHER_ROW,
  whileWatched,
} from './watching.ts';

/** The datasource that the user selected. */
export const DATASOURCE = { type: 'prometheus', uid: '$datasource' } as const;

type Hue = 'green' | 'yellow' | 'orange' | 'red' | 'blue' | 'purple';
/** The shades of Grafana's palette, and some colours of CSS. */
export type Color =
  | `${'' | 'dark-' | 'semi-dark-' | 'light-' | 'super-light-'}${Hue}`
  | ('transparent' | 'white' | 'gray' | 'dark-gray' | 'pink' | 'brown' | 'magenta');

interface Query {
  readonly expression: string;
  /** `{{label}}` expands to the label's value. */
  readonly legend: string;
}

export interface PanelSpec {
  readonly title: string;
  /** What the panel shows, and which values indicate a problem. */
  readonly description: string;
  /**
   * The unit's name in Grafana:
   * https://grafana.com/docs/grafana/latest/panels-visualizations/configure-standard-options/
   */
  readonly unit: string;
  readonly queries: readonly Query[];
  /** How many of the grid's 24 columns the panel takes. */
  readonly width: number;
  readonly height?: number;
  /** Each colour with its lower bound. The first colour applies to all lower values. */
  readonly thresholds?: readonly [Color, ...(readonly [number, Color])[]];
  readonly min?: number;
  readonly max?: number;
  /** The minimum upper end of the axis. Without it, Grafana gives a line of zeros an axis up to 100. */
  readonly softMax?: number;
  readonly decimals?: number;
  /** Labels and colours that replace specific values. */
  readonly valueLabels?: Readonly<Record<number, readonly [string, Color]>>;
  /** The text and colour if the query returns nothing. */
  readonly noData?: readonly [string, Color];
  /** The axis label width in pixels. Panels with the same width have aligned time axes. */
  readonly axisWidth?: number;
}

export interface SizedPanel {
  readonly panel: Panel;
  readonly width: number;
  readonly height: number;
}

function mappings({ valueLabels, noData }: PanelSpec): ValueMapping[] {
  const all: ValueMapping[] = [];
  if (valueLabels !== undefined) {
    const options = Object.fromEntries(
      Object.entries(valueLabels).map(([value, [text, color]], index) => [value, { text, color, index }]),
    );
    all.push({ type: MappingType.ValueToText, options });
  }
  if (noData !== undefined) {
    const [text, color] = noData;
    all.push({
      type: MappingType.SpecialValue,
      options: { match: SpecialValueMatch.NullAndNan, result: { text, color, index: all.length } },
    });
  }
  return all;
}

function fieldConfig(spec: PanelSpec, custom: FieldConfig['custom'], colorMode: string): FieldConfig {
  const [base = 'green', ...steps] = spec.thresholds ?? [];
  return {
    unit: spec.unit,
    ...(spec.min === undefined ? {} : { min: spec.min }),
    ...(spec.max === undefined ? {} : { max: spec.max }),
    ...(spec.decimals === undefined ? {} : { decimals: spec.decimals }),
    ...(spec.noData === undefined ? {} : { noValue: spec.noData[0] }),
    mappings: mappings(spec),
    color: { mode: colorMode as never },
    thresholds: {
      mode: ThresholdsMode.Absolute,
      steps: [{ value: null, color: base }, ...steps.map(([value, color]) => ({ value, color }))],
    },
    custom,
  };
}

type Override = FieldConfigSource['overrides'][number];

interface PanelStyle {
  readonly options: object;
  readonly custom?: object;
  readonly colorMode: 'thresholds' | 'palette-classic' | 'fixed';
  readonly height: number;
  /** Queries only the latest value. */
  readonly instant?: boolean;
  readonly format?: PromQueryFormat;
  readonly transformations?: DataTransformerConfig[];
  readonly overrides?: readonly Override[];
}

function query({ expression, legend }: Query, style: PanelStyle): Dataquery {
  const builder = new DataqueryBuilder().datasource(DATASOURCE).expr(expression).legendFormat(legend);
  if (style.instant) builder.instant();
  else builder.range();
  return builder.format(style.format ?? PromQueryFormat.TimeSeries).build();
}

/** Sets one property of the fields that match. */
function override(matcher: string, options: string, property: string, value: unknown): Override {
  return { matcher: { id: matcher, options }, properties: [{ id: property, value }] };
}

function buildPanel(panel: Panel, spec: PanelSpec, style: PanelStyle): SizedPanel {
  const defaults = fieldConfig(
    spec,
    { ...panel.fieldConfig?.defaults.custom, ...style.custom },
    style.colorMode,
  );
  return {
    width: spec.width,
    height: spec.height ?? style.height,
    panel: {
      ...panel,
      title: spec.title,
      description: spec.description,
      datasource: DATASOURCE,
      ...(style.instant ? { maxDataPoints: INSTANT_DATA_POINTS } : {}),
      targets: spec.queries.map((each) => query(each, style)),
      ...(style.transformations === undefined ? {} : { transformations: style.transformations }),
      fieldConfig: { defaults, overrides: [...(style.overrides ?? [])] },
      options: { ...panel.options, ...style.options },
    },
  };
}

/**
 * Grafana computes rates over the step between two points. For an instant value the step must be short even on a
 * one-day dashboard, so use Prometheus's maximum number of points.
 */
const INSTANT_DATA_POINTS = 11_000;

const mapQueries = <Spec extends PanelSpec>(spec: Spec, change: (expression: string) => string): Spec => ({
  ...spec,
  queries: spec.queries.map((each) => ({ ...each, expression: change(each.expression) })),
});

/** A tile or a table says so while nothing is watching. `labels` has the texts that it shows besides the value. */
function current<Spec extends PanelSpec>(spec: Spec, labels: Readonly<Record<string, string>>): Spec {
  return {
    ...mapQueries(spec, (expression) => orNotWatched(expression, labels)),
    valueLabels: { ...spec.valueLabels, [NOT_WATCHED]: [NOT_WATCHED_TEXT, 'red'] },
  };
}

/** A graph has a gap for such a time. */
const withGaps = (spec: PanelSpec): PanelSpec => mapQueries(spec, whileWatched);

/** A timeline also marks it in a row of its own, because a gap can be too short to see. */
const withMarkedGaps = (spec: PanelSpec): PanelSpec => ({
  ...spec,
  queries: [...withGaps(spec).queries, { expression: NOT_WATCHED_ROW, legend: WATCHER_ROW }],
  valueLabels: { ...spec.valueLabels, [NOT_WATCHED]: [NOT_WATCHED_TEXT, 'gray'] },
});

const AXIS_WIDTH = 72;
const LEGEND = { displayMode: 'list', placement: 'bottom', showLegend: true, calcs: [] };

/** Lines over time. Thresholds are drawn as dashed lines. */
export function timeSeries(
  spec: PanelSpec & {
    readonly style?: 'line' | 'steps' | 'stacked';
    /** Lines whose legend begins with this are dashed. */
    readonly dashed?: string;
    /** Fixed colours, by legend. */
    readonly colors?: Readonly<Record<string, Color>>;
  },
): SizedPanel {
  const { style = 'line', dashed, colors = {} } = spec;
  const dashes = { fill: 'dash', dash: [8, 6] };
  const custom = {
    drawStyle: 'line',
    lineInterpolation: style === 'steps' ? 'stepAfter' : 'linear',
    // A stacked graph has no lines, because that of a series at 0 would cover the line of the series below it.
    lineWidth: style === 'stacked' ? 0 : 1,
    fillOpacity: style === 'stacked' ? 60 : 8,
    showPoints: 'never',
    // An unresponsive node leaves a gap in the line.
    spanNulls: false,
    stacking: { mode: style === 'stacked' ? 'normal' : 'none', group: 'A' },
    thresholdsStyle: { mode: spec.thresholds === undefined ? 'off' : 'dashed' },
    axisWidth: spec.axisWidth ?? AXIS_WIDTH,
    ...(spec.softMax === undefined ? {} : { axisSoftMax: spec.softMax }),
  };
  return buildPanel(new TimeSeries().build(), withGaps(spec), {
    options: { legend: LEGEND, tooltip: { mode: 'multi', sort: 'desc' } },
    custom,
    colorMode: 'palette-classic',
    height: 7,
    overrides: [
      ...(dashed === undefined ? [] : [override('byRegexp', `/^${dashed}/`, 'custom.lineStyle', dashes)]),
      ...Object.entries(colors).map(([name, fixedColor]) =>
        override('byName', name, 'color', { mode: 'fixed', fixedColor }),
      ),
    ],
  });
}

/** A single value or name, coloured by health. */
export function stat(
  spec: PanelSpec &
    Required<Pick<PanelSpec, 'noData'>> & {
      readonly show?: 'value' | 'name';
      /** In pixels, for a text of several words. At the size that Grafana chooses, it can wrap and be clipped. */
      readonly fontSize?: number;
    },
): SizedPanel {
  const name = spec.show === 'name' ? /\w+/.exec(spec.queries[0]?.legend ?? '')?.[0] : undefined;
  return buildPanel(
    new Stat().build(),
    current(spec, name === undefined ? {} : { [name]: NOT_WATCHED_TEXT }),
    {
      options: {
        colorMode: 'background',
        graphMode: 'none',
        justifyMode: 'center',
        textMode: spec.show ?? 'value',
        ...(spec.fontSize === undefined ? {} : { text: { valueSize: spec.fontSize } }),
        reduceOptions: { calcs: ['lastNotNull'], fields: '', values: false },
      },
      colorMode: 'thresholds',
      height: 3,
      // Show only the current value, so that a resolved problem disappears.
      instant: true,
    },
  );
}

/** A row for each series, coloured by its state over time. A legend names the states that are too brief for their text. */
export function stateTimeline(spec: PanelSpec & { readonly hasLegend?: boolean }): SizedPanel {
  return buildPanel(new StateTimeline().build(), withMarkedGaps(spec), {
    options: {
      legend: { ...LEGEND, showLegend: spec.hasLegend ?? false },
      showValue: 'auto',
      rowHeight: 0.8,
      mergeValues: true,
      // With any other value, Grafana draws its page buttons over the lowest rows.
      perPage: 0,
    },
    custom: { lineWidth: 0, fillOpacity: 80, axisWidth: spec.axisWidth ?? AXIS_WIDTH },
    // With thresholds, Grafana would merge all states between two of them and ignore the value mappings.
    colorMode: 'fixed',
    height: 6,
  });
}

/** A heatmap of a histogram's buckets. */
export function heatmap(spec: PanelSpec): SizedPanel {
  return buildPanel(new Heatmap().build(), spec, {
    options: {
      yAxis: { unit: spec.unit, axisWidth: spec.axisWidth ?? AXIS_WIDTH },
      color: { mode: 'scheme', scheme: 'Oranges', exponent: 0.5, steps: 64, reverse: false },
      cellGap: 1,
    },
    colorMode: 'thresholds',
    height: 7,
    format: PromQueryFormat.Heatmap,
  });
}

const sortBy = (field: string, desc = false): DataTransformerConfig => ({
  id: 'sortBy',
  options: { sort: [{ field, desc }] },
});

const COLOURED_CELLS = { type: 'color-background', mode: 'basic' };
/** Grafana's columns are otherwise at least 150 pixels wide, so that a narrow table scrolls sideways. */
const COLUMN_WIDTH_MIN = 50;

/**
 * A row for each series: its newest value as a coloured state, highest first, and then its labels. `columns` gives the
 * title of each label.
 */
export function list(
  given: PanelSpec & {
    readonly columns: Readonly<Record<string, string>>;
    /** In pixels, by title. The other columns share the rest. */
    readonly columnWidths?: Readonly<Record<string, number>>;
    readonly hasHeader?: boolean;
  },
): SizedPanel {
  const [what = '', where = ''] = Object.keys(given.columns);
  const spec = current(given, { [what]: 'Nothing is watching', [where]: 'Prometheus' });
  const renameByName = { Value: 'State', ...spec.columns };
  const names = Object.keys(renameByName);
  const indexByName = Object.fromEntries(names.map((name, index) => [name, index]));
  const built = buildPanel(new Table().build(), spec, {
    options: { cellHeight: 'sm', showHeader: spec.hasHeader ?? true },
    // Names can be longer than any column.
    custom: { align: 'left', minWidth: COLUMN_WIDTH_MIN, wrapText: true },
    overrides: [
      override('byName', 'State', 'custom.cellOptions', COLOURED_CELLS),
      ...Object.entries({ State: 100, ...spec.columnWidths }).map(([title, width]) =>
        override('byName', title, 'custom.width', width),
      ),
      override('byName', 'State', 'mappings', mappings(spec)),
    ],
    colorMode: 'thresholds',
    height: 7,
    instant: true,
    format: PromQueryFormat.Table,
    transformations: [
      // Each sort is stable, so the last one decides first.
      ...names.toReversed().map((name) => sortBy(name, name === 'Value')),
      { id: 'filterFieldsByName', options: { include: { names } } },
      { id: 'organize', options: { indexByName, renameByName } },
    ],
  });
  // Only the state has mappings and a unit. Otherwise a job that is called "1" would be shown as a state.
  Object.assign(built.panel.fieldConfig?.defaults ?? {}, { mappings: [], unit: 'string' });
  return built;
}

/** The newest value for each pair of `row` and `column`. Both are labels. */
export function matrix(spec: PanelSpec & { readonly row: string; readonly column: string }): SizedPanel {
  const { row, column } = spec;
  const rowHeaderField = `${row}\\${column}`;
  const title = 'from \\ to';
  // A missing pair gets an empty, uncoloured cell.
  return buildPanel(
    new Table().build(),
    current({ noData: ['', 'transparent'], ...spec }, { [row]: 'any', [column]: 'any' }),
    {
      options: { cellHeight: 'sm' },
      custom: { align: 'center', minWidth: COLUMN_WIDTH_MIN, cellOptions: COLOURED_CELLS },
      overrides: [
        override('byName', title, 'custom.cellOptions', { type: 'auto' }),
        // A node may be called "1", which is not one second.
        override('byName', title, 'unit', 'string'),
      ],
      colorMode: 'thresholds',
      height: 7,
      instant: true,
      format: PromQueryFormat.Table,
      transformations: [
        // Prometheus returns the newest values in any order, and the columns would appear in that order.
        sortBy(column),
        {
          id: 'groupingToMatrix',
          options: { rowField: row, columnField: column, valueField: 'Value', emptyValue: 'null' },
        },
        sortBy(rowHeaderField),
        { id: 'organize', options: { renameByName: { [rowHeaderField]: title } } },
      ],
    },
  );
}
