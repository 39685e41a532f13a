// The full-size run of killed, paused and partitioned leaders.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { chaos } from './chaos.ts';

test('three servers: leaders killed, paused and asymmetrically partitioned leave a linearizable history', (t) =>
  chaos(t, { kills: scale(50), pauses: scale(20), cuts: scale(20) }));
