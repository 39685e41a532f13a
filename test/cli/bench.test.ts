// `bramble bench` without a cluster: its histogram and its flags.

import test from 'ava';
import { Latencies } from '#cli/benchmark/latencies.ts';
import { BENCH } from '#cli/commands/bench.ts';
import { runCli } from './support.ts';

test('Latencies: a percentile is at most 1 % too high, and the maximum is exact', (t) => {
  const latencies = new Latencies();
  for (let latencyMs = 0; latencyMs < 1_000; latencyMs++) latencies.add(latencyMs);
  for (const [percent, exact] of [
    [50, 499],
    [99, 989],
  ] as const) {
    const reported = latencies.percentileMs(percent);
    t.true(reported >= exact && reported <= 1.01 * exact, `${reported}`);
  }
  t.is(latencies.percentileMs(100), 999);
});

test('bramble bench: rejects invalid flags before it connects', async (t) => {
  for (const [flag, value, message] of [
    ['--workloads', 'lock,constructor', /Unknown workload "constructor": expected lock, contended/],
    ['--workloads', '', /--workloads/],
    ['--clients', '0', /--clients must be between 1 and 256/],
    ['--size', '65537', /--size must be between 1 and 65536/],
    ['--duration', '0s', /--duration must be at least 1ms/],
  ] as const) {
    const result = await runCli(['bench', flag, value], { commands: [BENCH] });
    t.is(result.exit, 2, result.stderr);
    t.regex(result.stderr, message);
  }
});
