// Value mappings and thresholds that several panels share.

import { SYMPTOMS } from '../problems/history.ts';
import type { PanelSpec } from './panels.ts';

type ValueLabels = NonNullable<PanelSpec['valueLabels']>;

/** Labels for the values of the `role` expression. They are the console's terms. */
export const ROLES: ValueLabels = {
  4: ['leader', 'green'],
  3: ['follower', 'blue'],
  2: ['candidate', 'orange'],
  1: ['learner', 'purple'],
  0: ['down', 'red'],
  [-1]: ['paused', 'red'],
  [-2]: ['unknown', 'yellow'],
};

export const TEMPERATURE_THRESHOLDS = ['green', [70, 'orange'], [80, 'red']] as const;

export const SEVERITIES: ValueLabels = {
  0: ['ok', 'green'],
  1: ['warning', 'orange'],
  2: ['failure', 'red'],
};

export const SYMPTOM_LABELS: ValueLabels = Object.fromEntries(
  Object.entries(SYMPTOMS).map(([symptom, [code, color]]) => [code, [symptom, color]]),
);

export const YES_IS_BAD: ValueLabels = { 0: ['no', 'green'], 1: ['yes', 'red'] };

export const NO_RULES: ValueLabels = { [-1]: ['no rules', 'orange'] };

export const ALERT: ValueLabels = { ...NO_RULES, 0: ['none', 'green'], 1: ['firing', 'red'] };

/** Injected faults are intentional, so they are not red. */
export const FAULT: ValueLabels = {
  0: ['none', 'green'],
  1: ['active', 'orange'],
  2: ['incomplete', 'purple'],
};
