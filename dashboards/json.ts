// The parts of a dashboard's JSON that the linter and the tests read. Fields are optional because the linter checks for
// their presence.

interface TargetJson {
  readonly refId?: string;
  readonly expr?: string;
  readonly legendFormat?: string;
  readonly instant?: boolean;
  readonly format?: string;
  readonly datasource?: { readonly uid?: string };
}

interface FieldDefaultsJson {
  readonly unit?: string;
  readonly min?: number;
  readonly max?: number;
  readonly mappings?: readonly {
    readonly type: string;
    /** By value. If the type is `special`, it is `{ match, result }`. */
    readonly options: Readonly<Record<string, { readonly text?: string; readonly color?: string }>>;
  }[];
  readonly thresholds?: {
    readonly steps: readonly { readonly value: number | null; readonly color?: string }[];
  };
  readonly decimals?: number;
  readonly color?: { readonly mode: string };
  readonly custom?: {
    readonly axisWidth?: number;
    readonly axisSoftMax?: number;
    readonly lineInterpolation?: string;
    readonly lineWidth?: number;
    readonly stacking?: { readonly mode: string };
    readonly thresholdsStyle?: { readonly mode: string };
  };
}

/** Settings for the series that match. */
interface OverrideJson {
  readonly matcher: { readonly id: string; readonly options: string };
  readonly properties: readonly { readonly id: string; readonly value: { readonly fixedColor?: string } }[];
}

export interface PanelJson {
  readonly id?: number;
  readonly type: string;
  readonly title?: string;
  readonly description?: string;
  readonly datasource?: { readonly uid?: string };
  /** The panels of a collapsed row. */
  readonly panels?: readonly PanelJson[];
  readonly collapsed?: boolean;
  readonly maxDataPoints?: number;
  readonly gridPos?: { readonly x: number; readonly y: number; readonly w: number; readonly h: number };
  readonly targets?: readonly TargetJson[];
  readonly transformations?: readonly {
    readonly id: string;
    readonly options: Readonly<Record<string, unknown>>;
  }[];
  readonly options?: {
    readonly legend?: { readonly showLegend?: boolean };
    readonly textMode?: string;
    readonly showHeader?: boolean;
  };
  readonly fieldConfig?: {
    readonly defaults: FieldDefaultsJson;
    readonly overrides?: readonly OverrideJson[];
  };
}

interface AnnotationJson {
  readonly expr?: string;
  readonly step?: string;
  readonly titleFormat?: string;
  readonly datasource?: { readonly uid?: string };
}

export interface DashboardJson {
  readonly uid?: string;
  readonly title?: string;
  readonly panels: readonly PanelJson[];
  readonly templating: { readonly list: readonly { readonly name: string }[] };
  readonly annotations: { readonly list: readonly AnnotationJson[] };
}

/** The panels that have queries, including those of collapsed rows. */
export const queryPanels = ({ panels }: Pick<DashboardJson, 'panels'>): PanelJson[] =>
  panels.flatMap((panel) => (panel.type === 'row' ? (panel.panels ?? []) : panel));

export const isMatrix = ({ transformations = [] }: PanelJson): boolean =>
  transformations.some(({ id }) => id === 'groupingToMatrix');
