// The replay shows only traced events, in causal order, and slowly enough to follow.

import test from 'ava';
import type { Recording } from '../../../../agent/api.ts';
import {
  advancePlayback,
  buildSegment,
  sliderPosition,
  timeAt,
} from '../../../../web/console/replay/pace.ts';
import {
  buildPlayback,
  diagramStateAt,
  flightsWithin,
  type Playback,
} from '../../../../web/console/replay/recording.ts';
import { faultView } from '../../../support/cluster-view.ts';
import {
  FLIGHT_MS,
  heartbeat,
  recordedElection,
  Script,
  SERVERS,
  TIMES,
} from '../../../support/recorded-election.ts';

const playback = (recording: Recording = recordedElection()): Playback => buildPlayback(recording, SERVERS)!;
/** Converts a time on the servers' clock to a playback time. */
const playbackTime = (ms: number): number => ms - TIMES.frozenMs;
const ASKED_MS = playbackTime(TIMES.startedMs);

const STORY = [
  'n2 killed.',
  'n1 times out waiting for a leader and starts a pre-vote.',
  'n1 starts term 3, votes for itself and requests votes.',
  'n3 votes for n1 in term 3.',
  'n4 votes for n1 in term 3.',
  'n5 advances to term 3.',
  'n1 wins a majority and becomes leader of term 3.',
  ...['n3', 'n4', 'n5'].map((node) => `${node} follows n1 in term 3.`),
];

test('buildPlayback: finds the election, lists its events in order, and knows each server’s term and vote at any moment', (t) => {
  const shown = playback();
  t.like(shown.elections, [{ term: 3, leader: 'n1', startedMs: ASKED_MS }]);
  t.deepEqual(
    shown.events.map(({ text }) => text),
    STORY,
  );
  const servers = (ms: number) =>
    Array.from(
      diagramStateAt(shown, ms).servers.values(),
      ({ state, term, votedFor }) => `${state} ${term} ${votedFor}`,
    );
  t.deepEqual(servers(ASKED_MS + 3), ['up 3 n1', 'down 2 n2', 'up 3 n1', 'up 3 n1', 'up 3 ']);
  t.is(
    servers(playbackTime(TIMES.killedMs - 100))[1],
    'up 2 n2',
    'its last trace events are lost, but its peers still received its messages',
  );
  const flying = flightsWithin(shown.flights, ASKED_MS + 2.1).map(
    ({ to, text, isLost }) => `${to} ${text} ${isLost}`,
  );
  t.deepEqual(
    flying.sort(),
    ['n2', 'n3', 'n4', 'n5'].map((to) => `${to} RequestVote, term 3 ${to === 'n2'}`),
  );
  t.true(shown.flights.every(({ at, until }) => Math.abs(until - at - FLIGHT_MS) < 0.01));
  t.true(shown.flights.every(({ isLost, at }) => !isLost || at > playbackTime(TIMES.killedMs)));
});

test('buildPlayback: a reply follows its request even if the clock skew exceeds the latency', (t) => {
  const errorsMs = [0, 14, -9, 3, -20];
  const servers = recordedElection().servers.map((server, at) => ({
    ...server,
    clockMs: server.clockMs + errorsMs[at]!,
  }));
  const shown = playback({ servers });
  const place = (text: string): number => shown.events.findIndex((moment) => moment.text === text);
  t.true(place(STORY[2]!) < place(STORY[3]!));
  t.true(place(STORY[3]!) < place(STORY[6]!));
  t.true(place(STORY[6]!) < place(STORY[9]!));
  t.is(shown.flights.length, playback().flights.length);
  t.true(shown.flights.every(({ at, until }) => until > at && until - at < 1));
});

test('buildPlayback: a server without a trace has no state, but its messages and its victory are known', (t) => {
  const shown = playback({ servers: recordedElection().servers.filter(({ node }) => node !== 'n1') });
  t.deepEqual(shown.unrecorded, ['n1']);
  t.is(diagramStateAt(shown, ASKED_MS).servers.get('n1')?.state, 'unknown');
  t.like(shown.elections, [{ term: 3, leader: 'n1' }]);
  t.true(shown.flights.some(({ from, kind }) => from === 'n1' && kind === 'vote'));
  t.false(
    shown.flights.some(({ to, isLost }) => to === 'n1' && isLost),
    'no server knows that',
  );
  t.is(buildPlayback({ servers: [] }, SERVERS), null);
});

test('buildPlayback: a message is lost only if its receiver would have traced it', (t) => {
  const script = new Script();
  script.send(100, 'n2>n1', 2, heartbeat(1), 45);
  // The next heartbeat arrives in the sampling gap after the first one.
  script.send(150, 'n2>n1', 2, heartbeat(2));
  script.tape('n1').observe([faultView({ direction: 'in' })], 190);
  script.send(200, 'n2>n1', 2, heartbeat(3), null);
  script.tape('n1').observe([], 240);
  script.send(250, 'n2>n1', 2, heartbeat(4));
  const shown = playback(script.recording());
  t.deepEqual(
    shown.flights.map(({ at, isLost }) => [at, isLost]),
    [
      [playbackTime(100), false],
      [playbackTime(200), true],
      [playbackTime(250), false],
    ],
  );
  t.deepEqual(
    [180, 200, 250].map((ms) => [...diagramStateAt(shown, playbackTime(ms)).cuts]),
    [[], ['n2>n1'], []],
  );
});

test('advancePlayback: slow play shows each vote for more than a second, and still comes to an end', (t) => {
  const shown = playback();
  const { steps } = buildSegment(shown, shown.elections[0]!);
  const seenMs = new Map(shown.flights.filter(({ kind }) => kind === 'vote').map((flight) => [flight, 0]));
  let watchedMs = 0;
  for (let ms = steps[0]!; ms < steps.at(-1)!; ms = advancePlayback(shown.flights, ms, 20), watchedMs += 20)
    for (const flight of flightsWithin([...seenMs.keys()], ms)) seenMs.set(flight, seenMs.get(flight)! + 20);
  t.true(Math.min(...seenMs.values()) > 1_000);
  t.true(watchedMs < 30_000, `${watchedMs} ms`);
});

test('buildSegment: stepping through an election shows each vote in flight, and the slider can reach each step', (t) => {
  const shown = playback();
  const segment = buildSegment(shown, shown.elections[0]!);
  const seen = new Set(segment.steps.flatMap((ms) => flightsWithin(shown.flights, ms)));
  t.true(shown.flights.every((flight) => flight.kind !== 'vote' || seen.has(flight)));
  t.true(segment.steps.every((ms) => Math.abs(timeAt(segment, sliderPosition(segment, ms)) - ms) < 1e-6));
  t.true(segment.steps[0]! < playbackTime(TIMES.killedMs));
});
