// Floods a real server with hostile datagrams.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { flood } from './flood.ts';

test('server: without a key, serves well-behaved clients and writes nothing under a flood of hostile datagrams', async (t) => {
  await flood(t, { datagrams: scale(500_000), seed: 1, secure: false });
});

test('server: with a key, serves well-behaved clients and writes nothing under a flood of hostile datagrams', async (t) => {
  await flood(t, { datagrams: scale(500_000), seed: 2, secure: true });
});
