// The operator's tasks (data-tasks.ts) at the other two sizes, in dark mode.

import test from 'ava';
import { testDataTasks } from './data-tasks.ts';

testDataTasks(test, [
  ['phone', 'dark'],
  ['projector', 'dark'],
]);
