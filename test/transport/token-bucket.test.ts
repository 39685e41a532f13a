// Rate limits, alone and shared fairly.

import test from 'ava';
import { FairBuckets, TokenBucket } from '#core/transport/token-bucket.ts';

test('TokenBucket: allows a full burst at once, refills over time, and never accumulates more than one burst', (t) => {
  const bucket = new TokenBucket(10, 0);
  const taken = (nowMs: number) => {
    let count = 0;
    while (bucket.take(nowMs)) count++;
    return count;
  };
  t.is(taken(0), 10);
  t.is(taken(99), 0);
  t.is(taken(100), 1);
  t.is(taken(10_000), 10);
});

test('FairBuckets: a flood from one source leaves room for others, and the total holds', (t) => {
  const buckets = new FairBuckets({ perSecond: 800, nowMs: 0, salt: 1 });
  let flood = 0;
  for (let count = 0; count < 10_000; count++) if (buckets.take('10.6.6.6:6', 0)) flood++;
  t.is(flood, 100);
  let others = 0;
  for (let host = 0; host < 10_000; host++) if (buckets.take(`10.0.${host}:1`, 0)) others++;
  t.is(flood + others, 800);
});

test('FairBuckets: a flood from one port leaves room for others of its host', (t) => {
  const buckets = new FairBuckets({ perSecond: 800, nowMs: 0, salt: 1 });
  for (let count = 0; count < 10_000; count++) buckets.take('127.0.0.1:6', 0);
  let others = 0;
  for (let port = 1_000; port < 1_100; port++) if (buckets.take(`127.0.0.1:${port}`, 0)) others++;
  t.true(others >= 90, `${others}`);
});

test('FairBuckets: a flood from all ports of one host leaves room for others', (t) => {
  for (const host of ['10.6.6.6', '[fd00::6]']) {
    const buckets = new FairBuckets({ perSecond: 800, nowMs: 0, salt: 1 });
    let flood = 0;
    let others = 0;
    for (let ms = 0; ms < 1_000; ms++) {
      for (let port = 0; port < 60; port++) if (buckets.take(`${host}:${ms * 60 + port}`, ms)) flood++;
      if (ms % 10 === 0 && buckets.take(`10.0.0.${ms / 10}:7700`, ms)) others++;
    }
    // A few of the other sources share the flood's bucket.
    t.true(others >= 90, `${others}`);
    t.true(flood <= 1_400);
  }
});

test('FairBuckets: a burst of clients behind one address is admitted at nearly the full rate', (t) => {
  const buckets = new FairBuckets({ perSecond: 800, nowMs: 0, salt: 1 });
  let served = 0;
  for (let port = 1_024; port < 1_724; port++) if (buckets.take(`192.168.0.1:${port}`, 0)) served++;
  t.is(served, 700);
});
