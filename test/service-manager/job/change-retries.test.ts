import test from 'ava';
import type { WatchedChange } from '#core/index.ts';
import { handleWithRetries } from '#service-manager/job/change-retries.ts';
import { pass, settled } from '../../support/fake-servers.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** A watch whose handler fails for the value `bad` and for deletions, until `repair` is called. */
function watch() {
  const clock = new ManualClock();
  const startedAt = clock.now();
  const runs: string[] = [];
  let controller!: ReadableStreamDefaultController<WatchedChange>;
  const changes = new ReadableStream<WatchedChange>({ start: (given) => void (controller = given) });
  let isRepaired = false;
  const ended = handleWithRetries(changes.values(), clock, async ({ key, value }) => {
    runs.push(`${(clock.now() - startedAt) / 1_000} ${key}=${value}`);
    return isRepaired || (value !== 'bad' && value !== null);
  });
  return {
    clock,
    controller,
    runs,
    ended,
    put: (key: string, value: string | null) => controller.enqueue({ key, value, revision: 1, cursor: '1' }),
    repair: () => void (isRepaired = true),
    wait: (seconds: number) => pass(clock, seconds * 1_000, 500),
  };
}

test('handleWithRetries: the delay doubles up to a minute, and a success ends the retries', async (t) => {
  const { runs, put, repair, wait } = watch();
  put('a', 'bad');
  await wait(130);
  repair();
  await wait(300);
  t.deepEqual(
    runs,
    [0, 1, 3, 7, 15, 31, 63, 123, 183].map((at) => `${at} a=bad`),
  );
});

test('handleWithRetries: a new change of the key replaces the failed one, and has its own backoff', async (t) => {
  const { runs, put, wait } = watch();
  put('a', 'bad');
  await wait(2);
  put('a', null);
  await wait(2);
  put('a', 'good');
  await wait(100);
  t.deepEqual(runs, ['0 a=bad', '1 a=bad', '2 a=null', '3 a=null', '4 a=good']);
});

test('handleWithRetries: other keys neither wait for a retry nor postpone it', async (t) => {
  const { runs, put, wait } = watch();
  put('a', 'bad');
  put('b', 'good');
  await wait(0.5);
  put('c', 'bad');
  await wait(1);
  t.deepEqual(runs, ['0 a=bad', '0 b=good', '0.5 c=bad', '1 a=bad', '1.5 c=bad']);
});

test('handleWithRetries: a failure of the watch ends the call while a retry is pending, and leaves no timer', async (t) => {
  const { clock, controller, ended, put, wait } = watch();
  put('a', 'bad');
  await wait(2);
  controller.error(new Error('gap'));
  await t.throwsAsync(settled(clock, ended, 0), { message: 'gap' });
  t.is(clock.timers, 0);
});
