// Words and colours that several panels give to the same values.

import type { PanelSpec } from './panels.ts';

type Words = NonNullable<PanelSpec['words']>;

/** Words for the values of the expression `role`. */
export const ROLES: Words = {
  4: ['leader', 'green'],
  3: ['follower', 'blue'],
  2: ['candidate', 'orange'],
  1: ['learner', 'purple'],
  0: ['no answer', 'red'],
};

export const OFF_ON_BAD: Words = { 0: ['no', 'green'], 1: ['yes', 'red'] };

export const ALERT: Words = { 0: ['none fires', 'green'], 1: ['fires', 'red'] };

/** A fault is wanted, so it is not red. */
export const FAULT: Words = { 0: ['none', 'green'], 1: ['in force', 'orange'] };
