// The kinds of problem that the timeline "Problem history" tells apart.

import type { PanelSpec } from './panels.ts';

/**
 * Each with its code and colour. A row of the timeline shows the highest code. Prometheus stores the codes, so keep
 * them.
 */
export const SYMPTOMS = {
  ok: [0, 'green'],
  alert: [10, 'super-light-orange'],
  backup: [15, 'super-light-blue'],
  'service warning': [20, 'super-light-purple'],
  'gateway down': [25, 'dark-blue'],
  'agent down': [30, 'gray'],
  'hot board': [35, 'light-orange'],
  'under-voltage': [40, 'dark-yellow'],
  'lost responses': [45, 'white'],
  'slow link': [50, 'super-light-yellow'],
  'lossy link': [55, 'light-blue'],
  'slow node': [60, 'yellow'],
  'lossy node': [65, 'blue'],
  'slow disk': [70, 'orange'],
  'service failure': [100, 'light-purple'],
  'cut link': [105, 'super-light-red'],
  'full disk': [110, 'brown'],
  'stalled disk': [115, 'dark-orange'],
  'cut off': [120, 'dark-purple'],
  down: [125, 'red'],
  'read-only disk': [130, 'magenta'],
  'second cluster': [135, 'purple'],
  'writes stalled': [140, 'dark-red'],
  'no leader': [145, 'light-red'],
} as const;

export type Symptom = keyof typeof SYMPTOMS;

export const SEVERITY = { none: 0, warning: 1, failure: 2 } as const;
const FAILURE_CODE_MIN = 100;

export function severityOf(symptom: Symptom): number {
  const [code] = SYMPTOMS[symptom];
  return code >= FAILURE_CODE_MIN ? SEVERITY.failure : code > 0 ? SEVERITY.warning : SEVERITY.none;
}

export const SYMPTOM_LABELS: NonNullable<PanelSpec['valueLabels']> = Object.fromEntries(
  Object.entries(SYMPTOMS).map(([symptom, [code, color]]) => [code, [symptom, color]]),
);
