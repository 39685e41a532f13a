// The lossy link in full: 20 clients × 200 appends.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { lossyLink } from './lossy-link.ts';

test('clients over a lossy link: every acknowledged record is stored exactly once, in one order', (t) =>
  lossyLink(t, { clients: 20, appends: scale(200), seed: 1 }));
