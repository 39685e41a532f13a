// The stop procedure's timeouts, its flags, and how they reach a unit.

import test from 'ava';
import { COMMANDS as commands } from '#cli/table.ts';
import { stopTimes, withStopTimeout } from '#service-manager/job/watch-protocol.ts';
import { step } from '#service-manager/life-cycle/machine.ts';
import {
  type ProgramOptions,
  ProgramResource,
  type StopRequest,
} from '#service-manager/life-cycle/program-resource.ts';
import type { Site, Term } from '#service-manager/life-cycle/resource.ts';
import { parseTimeSpan } from '#service-manager/systemd/time-span.ts';
import { instanceGrants, withStop } from '#service-manager/units/drop-in.ts';
import { runCli } from '../../cli/support.ts';

async function timeoutAfterSignal(options: Partial<ProgramOptions>, ownStopTimeoutMs: number | null = null) {
  const requests: StopRequest[] = [];
  const program = {
    name: 'a',
    ownStopTimeoutMs,
    findProblem: async () => null,
    run: () => new Promise<never>(() => {}),
    stop: (request: StopRequest) => requests.push(request),
  };
  const defaults = { graceMs: 5_000, stopTimeoutMs: null, folder: null, unit: null, dependents: null };
  const resource = new ProgramResource({} as Site, program, { ...defaults, ...options });
  await resource.start({} as Term);
  const traits = { hasProgram: true, outlastsLoss: false };
  resource.onChange(step({ name: 'holding', hasRun: true }, { type: 'signal', signal: 'SIGTERM' }, traits));
  return requests[0]?.timeoutMs;
}

const unitOf = (timeoutMs: number | null) => ({ readStopTimeoutMs: async () => timeoutMs });
const folder = { takeoverMs: 1_000 };

test('by default, a signalled command is killed only in a unit with a folder, as late as the save allows', async (t) => {
  t.is(await timeoutAfterSignal({ folder }), undefined);
  t.is(await timeoutAfterSignal({ unit: unitOf(90_000) }), undefined);
  t.is(await timeoutAfterSignal({ folder, unit: unitOf(null) }), 72_000);
  t.is(await timeoutAfterSignal({ folder, unit: unitOf(300_000) }), 282_000);
  t.is(await timeoutAfterSignal({ folder, unit: unitOf(Infinity) }), Infinity);
});

test('a container gets the longer of --grace and its own timeout, unless --stop-timeout or the unit says less', async (t) => {
  t.is(await timeoutAfterSignal({}, 0), 5_000);
  t.is(await timeoutAfterSignal({}, 20_000), 20_000);
  t.is(await timeoutAfterSignal({ stopTimeoutMs: 2_000 }, 20_000), 2_000);
  t.is(await timeoutAfterSignal({ unit: unitOf(15_000) }, 20_000), 12_000);
});

test('the end of the lease and the loss of the lock override a stop timeout', (t) => {
  const lease = { ttlMs: 30_000, graceMs: 5_000, deadlineMs: 30_000, stopRequestedAtMs: null };
  const stopping = withStopTimeout(lease, 0, 60_000);
  t.deepEqual(stopTimes(stopping), stopTimes(lease));
  t.is(stopTimes({ ...stopping, deadlineMs: 80_000 }).killAtMs, 60_000);
  t.is(stopTimes(withStopTimeout(stopping, 1_000, null)).killAtMs, 6_000);
});

test('systemd’s times are understood', (t) => {
  const texts = ['1min 30s\n', '500ms', '1h 1.500000s', 'infinity\n', ''];
  t.deepEqual(texts.map(parseTimeSpan), [90_000, 500, 3_601_500, Infinity, null]);
});

test('enable raises the unit’s stop timeout to fit, and keeps systemd’s signal from the service', (t) => {
  const settings = (
    template: 'vip' | 'failover',
    hasFolder: boolean,
    timeoutMs: number,
    hasSignal = false,
  ) => {
    const instance = { template, name: 'a' };
    const options = hasFolder ? { path: '/srv/a', patterns: [], intervalMs: 5_000 } : null;
    const grants = instanceGrants(instance, options, () => ({ uid: 1, gid: 1 }));
    return withStop(instance, grants, timeoutMs, hasSignal).service.filter((line) =>
      /^(Time|Kill)/.test(line),
    );
  };
  t.deepEqual(settings('vip', false, 5_000, true), []);
  t.deepEqual(settings('vip', false, 20_000), ['TimeoutStopSec=30s']);
  t.deepEqual(settings('vip', true, 20_000), ['TimeoutStopSec=90s']);
  t.deepEqual(settings('failover', true, 120_000, true), ['TimeoutStopSec=180s', 'KillMode=mixed']);
});

test('mistakes are refused before connecting', async (t) => {
  for (const [line, problem] of [
    ['elect a --stop-signal SIGFAST -- true', /takes a signal/],
    ['elect a --stop-signal STOP -- true', /takes a signal/],
    ['failover enable a --stop-timeout 0s -- true', /must be 1ms to 1h/],
    ['vip 10.0.0.1 --stop-timeout 1s', /requires -- CMD/],
    ['elect a --holder-wait 1s -- true', /requires --folder/],
    ['elect a --probe-start-timeout 1m -- true', /requires --probe/],
    ['vip 10.0.0.1 --probe true --probe-failures 0', /at least 1/],
    ['failover enable a --probe true --probe-start-timeout 0s -- true', /must be 10ms to 24h/],
  ] as const) {
    const result = await runCli(line.split(' '), { commands });
    t.regex(result.stderr, problem);
    t.is(result.exit, 2, line);
  }
});
