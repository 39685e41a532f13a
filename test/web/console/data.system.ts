// One pass over the operator's tasks (data-tasks.ts).

import test from 'ava';
import { testDataTasks } from './data-tasks.ts';

testDataTasks(test, [['laptop', 'light']]);
