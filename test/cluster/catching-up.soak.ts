// 200 MB of records, of which 80 MB are appended while one server is down: more than the others retain in their Raft
// logs.

import test from 'ava';
import { catchingUp } from './catching-up.ts';

const MEGABYTE = 1_048_576;

test('three servers: a lagging follower fetches only the missing records, even if killed midway, and delays no client', (t) =>
  catchingUp(t, { before: 120 * MEGABYTE, missed: 80 * MEGABYTE }));
