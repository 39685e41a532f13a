// The same as test/cluster/chaos.soak.ts, at a tenth of its size.

import test from 'ava';
import { chaos } from './chaos.ts';

test('three servers: a few leaders killed, paused and asymmetrically partitioned leave a linearizable history', (t) =>
  chaos(t, { kills: 3, pauses: 1, cuts: 2 }));
