// A pass over the operator's tasks (data-tasks.ts, data-plots.ts), and over what can go wrong during them
// (data-mishaps.ts).

import test from 'ava';
import { isSearch } from '../../support/scale.ts';
import { testMishaps } from './data-mishaps.ts';
import { testPlots } from './data-plots.ts';
import { testDataTasks } from './data-tasks.ts';

const LOOKS = [
  ['laptop', 'light'],
  ['phone', 'dark'],
  ['projector', 'dark'],
] as const;

const lab = testDataTasks(test, isSearch ? LOOKS : LOOKS.slice(0, 1));
testMishaps(test, lab);
testPlots(test, lab);
