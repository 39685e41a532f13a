// Value mappings that several panels share.

import type { PanelSpec } from './panels.ts';

type Words = NonNullable<PanelSpec['words']>;

/** Labels for the values of the `role` expression. */
export const ROLES: Words = {
  4: ['leader', 'green'],
  3: ['follower', 'blue'],
  2: ['candidate', 'orange'],
  1: ['learner', 'purple'],
  0: ['unresponsive', 'red'],
};

export const OFF_ON_BAD: Words = { 0: ['no', 'green'], 1: ['yes', 'red'] };

export const ALERT: Words = { 0: ['none', 'green'], 1: ['firing', 'red'] };

/** Injected faults are intentional, so they are not red. */
export const FAULT: Words = { 0: ['none', 'green'], 1: ['active', 'orange'] };
