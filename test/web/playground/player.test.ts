// How the player keeps the playback position in sync with the worker's cluster.

import test, { type ExecutionContext } from 'ava';
import { Player, type WorkerPort } from '../../../web/playground/page/player.ts';
import type { FromWorker, ToWorker } from '../../../web/playground/protocol.ts';
import type { Intervention } from '../../../web/playground/world/interventions.ts';

/** A fake worker that reports only when the test calls it. */
class FakeWorker implements WorkerPort {
  readonly received: ToWorker[] = [];
  onmessage: ((event: { readonly data: FromWorker }) => void) | null = null;

  postMessage(message: ToWorker): void {
    this.received.push(message);
  }

  terminate(): void {}

  /** Acknowledges the given number of commands, by default all that it has received. */
  report(
    nowMs: number,
    interventions: readonly Intervention[] = [],
    commands = this.received.length - 1,
  ): void {
    const data = { isDone: true, commands, nowMs, trace: '', end: null, interventions, updates: [] };
    this.onmessage?.({ data });
  }

  get verbs(): string[] {
    return this.received.flatMap((command) =>
      command.type === 'act' ? command.actions.map(({ verb }) => verb) : [],
    );
  }
}

/** A player at real-time speed and position 1,000 ms, and the workers that it creates. */
function open(t: ExecutionContext): { player: Player; workers: [FakeWorker, ...FakeWorker[]] } {
  const workers: FakeWorker[] = [];
  const setting = { seed: 1, servers: 3, clients: ['A'] };
  const makeWorker = (): FakeWorker => {
    const worker = new FakeWorker();
    workers.push(worker);
    return worker;
  };
  const player = new Player(makeWorker, { type: 'stage', setting, interventions: [] }, 1_000);
  t.teardown(() => player.close());
  workers[0]?.report(1_000);
  player.speed = 1;
  return { player, workers: workers as [FakeWorker] };
}

const KILL = { verb: 'kill', at: 'n1', to: '' } as const;
const START = { verb: 'start', at: 'n1', to: '' } as const;

test('Player: if the cluster carries out an action later than the page showed, the next action does not undo it', (t) => {
  const { player, workers } = open(t);
  player.act(KILL);
  workers[0].report(1_200, [{ ...KILL, taken: 9, nowMs: 1_150 }]);
  t.is(player.timeMs, 1_150);
  player.act(START);
  t.is(workers.length, 1, 'the run does not branch');
  t.deepEqual(workers[0].verbs, ['kill', 'start']);
});

test('Player: after a slow frame, a second action does not undo the first', (t) => {
  const { player, workers } = open(t);
  player.isPlaying = true;
  player.frame(100);
  player.isPlaying = false;
  player.act(KILL);
  workers[0].report(1_160, [], 1);
  t.false(player.isIdle, 'the kill is still pending');
  player.act(START);
  t.is(workers.length, 1);
  t.deepEqual(workers[0].verbs, ['kill', 'start']);
});

test('Player: actions taken during a replay are applied after it', (t) => {
  const { player, workers } = open(t);
  player.seek(990);
  player.act(KILL);
  player.act(START);
  workers[1]?.report(990);
  t.deepEqual(
    workers.map(({ verbs }) => verbs),
    [[], ['kill', 'start']],
  );
});

test('Player: “Next event” works even while the worker is busy', (t) => {
  const { player, workers } = open(t);
  player.act(KILL);
  player.seekNext('highlight');
  workers[0].report(1_000.001, [{ ...KILL, taken: 9, nowMs: 1_000.001 }]);
  t.is(workers[0].received.at(-1)?.type, 'seek');
  workers[0].report(1_300, player.interventions);
  t.is(player.timeMs, 1_300);
});
