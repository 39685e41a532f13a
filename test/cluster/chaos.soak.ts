// Leaders killed, paused and cut off, in full.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { chaos } from './chaos.ts';

test('three servers: leaders killed, paused and cut off one way leave a linearizable history', (t) =>
  chaos(t, { kills: scale(50), pauses: scale(20), cuts: scale(20) }));
