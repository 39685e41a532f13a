// The state machine of a service, in every state that any sequence of events can reach.

import { readFileSync } from 'node:fs';
import test from 'ava';
import { type Event, INITIAL, REASONS, type State, step } from '#service-manager/life-cycle/machine.ts';

const TRAITS = { hasProgram: true, outlastsLoss: false };
const CAMPAIGNING = ['joining', 'standby', 'waiting', 'unhealthy', 'not-ready', 'backing-off', 'deferring'];
const OUTCOMES = [
  'granted',
  'started',
  'saved',
  'save-failed',
  'save-overdue',
  'released',
  'rescue-due',
  'found-stopped',
];
const EVENTS = Object.fromEntries([
  ...CAMPAIGNING.map((name) => [`is-${name}`, { type: 'campaigning', state: { name } }]),
  ...['SIGTERM', 'SIGHUP'].map((signal) => [signal, { type: 'signal', signal }]),
  ...Object.keys(REASONS).map((reason) => [reason, { type: 'stop', cause: { reason } }]),
  ['stopped', { type: 'stopped', mustSave: true }],
  ...OUTCOMES.map((type) => [type, { type }]),
]) as Record<string, Event>;

const after = (events: string, traits = TRAITS): State =>
  `granted started ${events}`.split(' ').reduce((state, name) => step(state, EVENTS[name]!, traits), INITIAL);

function transitions() {
  const states = new Map([[JSON.stringify(INITIAL), INITIAL]]);
  const found = [];
  for (const from of states.values())
    for (const [event, value] of Object.entries(EVENTS)) {
      const to = step(from, value, TRAITS);
      states.set(JSON.stringify(to), to);
      if (to.name !== from.name) found.push({ from, event, to, stop: 'stop' in from ? from.stop : null });
    }
  return found;
}

const distinct = (items: string[]): string[] => [...new Set(items)].sort();

test('a planned move releases the lock only after its save, a second signal or the end of the lease', (t) => {
  const releases = transitions().filter(({ to, stop }) => to.name === 'released' && stop?.hasRun);
  const signalled = releases.filter(({ stop }) => stop?.signal && stop.reason !== 'orphaned');
  t.deepEqual(distinct(signalled.map(({ from, event }) => `${from.name} ${event}`)), [
    ...['saving lease', 'saving saved'],
    ...['unsaved SIGHUP', 'unsaved SIGTERM', 'unsaved lease', 'unsaved saved'],
  ]);
  const handOvers = releases.filter(({ stop }) => stop?.reason === 'preferred' && !stop.signal);
  t.deepEqual(distinct(handOvers.map(({ event }) => event)), ['lease', 'saved']);
});

test('after a stop signal, no state leads back to the service or the queue', (t) => {
  const next = transitions().flatMap(({ stop, to }) => (stop?.signal ? to.name : []));
  t.deepEqual(distinct(next), ['ended', 'released', 'saving', 'unsaved']);
});

test('a duplicate of the first signal does not give the final save up', (t) => {
  t.is(after('SIGTERM SIGTERM stopped SIGTERM save-failed').name, 'unsaved');
  t.is(after('exited stopped SIGTERM save-failed save-overdue').name, 'unsaved');
});

test('a failed hand-over resumes the service, unless the node has become unhealthy meanwhile', (t) => {
  t.is(after('preferred stopped save-failed').name, 'starting');
  t.is(after('preferred unhealthy stopped save-failed save-overdue released').name, 'joining');
});

test('only an address without a program outlasts the loss of its lock', (t) => {
  const events = 'lease stopped lease released';
  t.is(after(events, { hasProgram: false, outlastsLoss: true }).name, 'joining');
  t.is(after(events, { hasProgram: true, outlastsLoss: true }).name, 'ended');
});

test('an owner’s stop keeps the lock even if its save fails, and a signal then releases it', (t) => {
  for (const outcome of ['saved', 'save-overdue save-failed'])
    t.is(after(`owner stopped ${outcome}`).name, 'stopped');
  t.is(after('owner SIGTERM stopped saved released').name, 'ended');
});

test('only a node without the lock begins a rescue, and it stops the service before anything else', (t) => {
  const all = transitions();
  t.deepEqual(
    distinct(all.flatMap(({ from, to }) => (to.name === 'rescuing' ? from.name : []))),
    distinct(CAMPAIGNING),
  );
  t.deepEqual(distinct(all.flatMap(({ from, to }) => (from.name === 'rescuing' ? to.name : []))), [
    'stopping',
  ]);
});

test('the manual explains every state', (t) => {
  const page = readFileSync(
    new URL('../../../docs/internals/service-life-cycle.md', import.meta.url),
    'utf8',
  );
  const explained = [...page.matchAll(/^\| `([a-z-]+)` \|/gm)].map(([, name]) => name!);
  t.deepEqual(distinct(explained), distinct(transitions().map(({ from }) => from.name)));
});
