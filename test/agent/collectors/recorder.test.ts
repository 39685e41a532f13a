// The agent's recording of its server survives restarts, and has a bounded size.

import test from 'ava';
import { TRACE_EVENTS_MAX, TraceBuffer } from '#core/server/replica/trace-buffer.ts';
import { Recorder } from '../../../agent/collectors/recorder.ts';
import { RECORDING_WINDOW_MS } from '../../../agent/collectors/trace-ring.ts';
import { faultView } from '../../support/cluster-view.ts';
import { heartbeat } from '../../support/recorded-election.ts';

function bench(serverAheadMs = 0) {
  const world = { nowMs: 0, error: null as Error | null };
  const start = (term: number) =>
    new TraceBuffer({ role: 'follower', term, leader: 'n2', votedFor: null }, world.nowMs + serverAheadMs);
  let notebook = start(1);
  const raftNotes = async (since = 0) => {
    if (world.error !== null) throw world.error;
    return notebook.page(since, world.nowMs + serverAheadMs);
  };
  const server = { client: { raftNotes } };
  return {
    world,
    recorder: new Recorder({ node: 'n1', clock: { now: () => world.nowMs }, server }),
    restart: (term: number) => {
      notebook = start(term);
    },
    beat(times: number) {
      for (let round = 0; round < times; round++) {
        world.nowMs += 50;
        const message = { from: { node: 'n2', storageId: 'a' }, to: 'n1', term: 1, body: heartbeat(round) };
        notebook.record('received', message, world.nowMs + serverAheadMs);
      }
    },
  };
}

test('Recorder: keeps the last minutes on its own clock, with the state in which they begin', async (t) => {
  const { recorder, beat } = bench(9_000_000);
  for (let looks = 0; looks < 10; looks++) {
    beat(1_000);
    await recorder.fetch();
  }
  const { fromMs, untilMs, states, series } = await recorder.read();
  t.deepEqual([fromMs, untilMs], [-RECORDING_WINDOW_MS, 0]);
  t.is(series[0]?.notes.length, 4 * (RECORDING_WINDOW_MS / 50 + 1));
  t.is(series[0]?.notes[0], -RECORDING_WINDOW_MS);
  t.true(states[0]!.atMs <= fromMs && states[1]!.atMs > fromMs);
});

test('Recorder: keeps the trace of a killed server, and records its outage and its fault', async (t) => {
  const { world, recorder, beat, restart } = bench();
  beat(2);
  await recorder.fetch();
  recorder.observe([faultView({ kind: 'kill', expiresInMs: 500 })]);
  world.error = new Error('no answer');
  world.nowMs += 900;
  await recorder.fetch();
  recorder.observe([]);
  t.like(await recorder.read(), {
    silences: [{ fromMs: -900, untilMs: null }],
    faults: [{ fromMs: -900, untilMs: -400 }],
  });
  world.error = null;
  restart(2);
  beat(1);
  await recorder.fetch();
  const { states, series, silences } = await recorder.read();
  t.deepEqual(
    states.map(({ term }) => term),
    [1, 2],
  );
  t.is(series[0]?.notes.length, 4 * 3);
  t.deepEqual(silences, [{ fromMs: -950, untilMs: 0 }]);
});

test('Recorder: after it has missed trace events, its recording begins after the gap', async (t) => {
  const { recorder, beat } = bench();
  beat(1);
  await recorder.fetch();
  beat(TRACE_EVENTS_MAX + 10);
  t.false((await recorder.read()).series[0]?.notes.includes(-50 * (TRACE_EVENTS_MAX + 10)));
});
