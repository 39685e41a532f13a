// One pass over the operator's tasks (data-tasks.ts), and over what can go wrong during them (data-mishaps.ts).

import test from 'ava';
import { testMishaps } from './data-mishaps.ts';
import { testDataTasks } from './data-tasks.ts';

testMishaps(test, testDataTasks(test, [['laptop', 'light']]));
