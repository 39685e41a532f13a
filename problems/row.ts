/** The form of a row of table.ts, and the shorthands in which the rows are written. */

import type { Symptom } from './history.ts';

export type Level = 'failure' | 'warning' | 'ok';

/** Where a problem is. On a link, `node` is the end that measures. An alert has some of these as labels. */
export interface Place {
  readonly node?: string;
  readonly peer?: string;
  readonly kind?: string;
  readonly name?: string;
  readonly address?: string;
  readonly table?: string;
  readonly location?: string;
  readonly term?: string;
  /** A service's name together with that of its unit or container, and the state of its row in `status`. */
  readonly title?: string;
  readonly state?: string;
}

export interface Alert {
  readonly name: string;
  readonly severity: 'critical' | 'warning';
  /** How long the problem must last before the alert fires. */
  readonly forSeconds: number;
  /** Its labels besides `cluster` and `severity`. Owners route and silence by them. */
  readonly labels: readonly (keyof Place)[];
  /** Present if the alert needs more than the row's threshold. */
  readonly threshold?: string;
}

export type Surface = 'dashboard' | 'status' | 'doctor' | 'console';

/** In a text, `{cluster}` and the fields of a Place, such as `{node}`, stand for their values. */
export interface Row {
  readonly level: Level;
  readonly history: Symptom;
  /** The two columns of the dashboard's list. */
  readonly title: string;
  readonly where: string;
  readonly threshold: string;
  readonly sentence: string;
  /** Its further lines are commands. A rule may have a more specific one. */
  readonly remedy: string;
  readonly alert: Alert | null;
  /** Who decides it for Prometheus. The agent's metric omits a row with `promql`, even if a rule finds it. */
  readonly decidedBy: 'agent' | 'promql';
  readonly shows: readonly Surface[];
}

export const EVERYWHERE = {
  decidedBy: 'agent',
  shows: ['dashboard', 'status', 'doctor', 'console'],
} as const;
export const BY_PROMQL = { ...EVERYWHERE, decidedBy: 'promql' } as const;
export const IN_COMMANDS = { decidedBy: 'agent', shows: ['status', 'doctor'], alert: null } as const;
export const OUTSIDE_GRAFANA = { ...IN_COMMANDS, shows: ['status', 'doctor', 'console'] } as const;

export const failure = (history: Symptom, title: string, where: string) =>
  ({ level: 'failure', history, title, where }) as const;
export const warning = (history: Symptom, title: string, where: string) =>
  ({ level: 'warning', history, title, where }) as const;

const alertOf =
  (severity: Alert['severity']) =>
  (name: string, forSeconds: number, ...labels: (keyof Place)[]): Alert => ({
    name,
    severity,
    forSeconds,
    labels,
  });
export const pages = alertOf('critical');
export const warns = alertOf('warning');
