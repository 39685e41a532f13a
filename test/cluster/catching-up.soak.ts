// 200 MB of records. 80 MB are appended while one server is away, which is more than the others keep in their logs.

import test from 'ava';
import { catchingUp } from './catching-up.ts';

const MEGABYTE = 1_048_576;

test('three servers: one that was away fetches only the missing records, also when it is killed on the way, and delays no client', (t) =>
  catchingUp(t, { before: 120 * MEGABYTE, missed: 80 * MEGABYTE }));
