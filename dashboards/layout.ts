// Lays out panels on Grafana's grid and builds the dashboard: ids, refIds, positions, variables and annotations.

import {
  type AnnotationQuery,
  type Dashboard,
  DashboardBuilder,
  DashboardCursorSync,
  type Panel,
  VariableHide,
  type VariableModel,
  VariableRefresh,
  VariableSort,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { expressions } from './expressions.ts';
import { DATASOURCE, type SizedPanel } from './panels.ts';
import { CLUSTER_SCOPE } from './promql.ts';
import { whileWatched } from './watching.ts';

const COLUMNS = 24;

/** A group of panels under a heading. They fill rows from left to right. */
interface Section {
  /** Only the first section may have none, which gains it a line of the screen. */
  readonly title?: string;
  /** For features that not every cluster uses. Grafana cannot hide a panel for lack of data. */
  readonly isCollapsed?: boolean;
  readonly panels: readonly SizedPanel[];
}

export interface DashboardSpec {
  /** The last part of the dashboard's URL: `/d/UID`. */
  readonly uid: string;
  readonly title: string;
  readonly description: string;
  readonly variables: readonly VariableModel[];
  readonly sections: readonly Section[];
}

/** Assigns grid positions. As in Grafana, a panel moves up until it meets another. */
function layoutPanels(sections: readonly Section[]): Panel[] {
  const panels: Panel[] = [];
  let id = 0;
  let top = 0;
  const place = (panel: Panel, gridPos: { x: number; y: number; w: number; h: number }): Panel => {
    const targets = panel.targets?.map((target, index) => ({
      ...target,
      refId: String.fromCharCode(65 + index),
    }));
    return { ...panel, id: ++id, gridPos, ...(targets === undefined ? {} : { targets }) };
  };
  for (const { title, isCollapsed = false, panels: members } of sections) {
    const hidden: Panel[] = [];
    const row = { type: 'row', title, collapsed: isCollapsed, panels: hidden };
    if (title !== undefined) panels.push(place(row as Panel, { x: 0, y: top++, w: COLUMNS, h: 1 }));
    const bottoms = new Array<number>(COLUMNS).fill(top);
    let x = 0;
    for (const { panel, width, height } of members) {
      if (x + width > COLUMNS) x = 0;
      const y = Math.max(...bottoms.slice(x, x + width));
      (isCollapsed ? hidden : panels).push(place(panel, { x, y, w: width, h: height }));
      bottoms.fill(y + height, x, x + width);
      x += width;
    }
    if (!isCollapsed) top = Math.max(...bottoms);
  }
  return panels;
}

/** A variable whose choices are the values of a label. */
function labelVariable(name: string, label: string, metric: string): VariableModel {
  const query = `label_values(${metric}, ${name})`;
  return {
    type: 'query' as VariableModel['type'],
    name,
    label,
    datasource: DATASOURCE,
    definition: query,
    query: { qryType: 1, query, refId: 'PrometheusVariableQueryEditor-VariableQuery' },
    regex: '',
    multi: false,
    includeAll: false,
    refresh: VariableRefresh.OnTimeRangeChanged,
    sort: VariableSort.AlphabeticalAsc,
    hide: VariableHide.DontHide,
  };
}

export const CLUSTER_VARIABLES: readonly VariableModel[] = [
  {
    type: 'datasource' as VariableModel['type'],
    name: 'datasource',
    label: 'Prometheus',
    query: 'prometheus',
    // The provisioned datasource, which need not be Grafana's default.
    current: { text: 'bramble', value: 'bramble-prometheus', selected: true },
    regex: '',
    multi: false,
    includeAll: false,
    hide: VariableHide.DontHide,
  },
  labelVariable('cluster', 'Cluster', 'up{job="bramble"}'),
];

export const NODE_VARIABLES: readonly VariableModel[] = [
  ...CLUSTER_VARIABLES,
  labelVariable('node', 'Node', 'up{job="bramble",cluster="$cluster"}'),
];

/**
 * Shows every injected fault as a coloured region on all panels. It comes from the metric, so it needs no Grafana
 * token.
 */
const FAULT_ANNOTATION: AnnotationQuery = {
  name: 'Injected faults',
  enable: true,
  hide: false,
  iconColor: 'orange',
  datasource: DATASOURCE,
  expr: whileWatched(expressions(CLUSTER_SCOPE).fault),
  step: '5s',
  titleFormat: '{{kind}} {{link}}',
  textFormat: 'injected fault',
  tagKeys: 'kind,node',
};

export function dashboard({ uid, title, description, variables, sections }: DashboardSpec): Dashboard {
  const frame = new DashboardBuilder(title)
    .uid(uid)
    .description(description)
    .tags(['bramble'])
    .readonly()
    .tooltip(DashboardCursorSync.Crosshair)
    .time({ from: 'now-30m', to: 'now' })
    .refresh('10s')
    .build();
  const link = {
    type: 'dashboards',
    title: 'bramble',
    tags: ['bramble'],
    asDropdown: false,
    includeVars: true,
    keepTime: true,
    targetBlank: false,
    icon: '',
    tooltip: '',
  };
  return {
    ...frame,
    id: null,
    links: [link as never],
    templating: { list: [...variables] },
    annotations: { list: [FAULT_ANNOTATION] },
    panels: layoutPanels(sections),
  } as Dashboard;
}
