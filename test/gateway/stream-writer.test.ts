import type { ServerResponse } from 'node:http';
import { Writable } from 'node:stream';
import test from 'ava';
import { SlowReaders, StreamWriter } from '../../gateway/http/stream-writer.ts';
import { ManualClock } from '../support/manual-clock.ts';

/** Readers that each have one piece waiting, and take it only when told to. */
function readersBehind(count: number, pieceBytes: number) {
  const clock = new ManualClock();
  const slow = new SlowReaders();
  const piece = new Uint8Array(pieceBytes);
  const readers = Array.from({ length: count }, () => {
    let take = (): void => {};
    const response = new Writable({
      highWaterMark: 1,
      write: (_piece, _encoding, taken) => {
        take = taken;
      },
    });
    const outcome = new StreamWriter(response as ServerResponse, clock, slow).write(piece).then(
      () => 'taken',
      (error) => error.name,
    );
    return { response, outcome, take: () => take() };
  });
  return { clock, slow, readers };
}

test('the gateway keeps a reader that is seconds late, and cuts off a thousand that read nothing', async (t) => {
  const { clock, slow, readers } = readersBehind(1_001, 30_000);
  const [late, ...deaf] = readers;
  clock.advance(19_000);
  t.is(slow.disconnectedCount, 0);
  late?.take();
  t.is(await late?.outcome, 'taken');
  clock.advance(1_000);
  t.deepEqual(
    new Set(await Promise.all(deaf.map(({ outcome }) => outcome))),
    new Set(['ClientDisconnected']),
  );
  t.is(slow.disconnectedCount, 1_000);
  t.false(late?.response.destroyed);
});

test('if slow readers keep too much memory, the gateway soon cuts off as many as it must', (t) => {
  const { clock, slow, readers } = readersBehind(100, 1_048_576);
  clock.advance(1_000);
  t.is(slow.disconnectedCount, 0);
  clock.advance(1_000);
  t.deepEqual(
    readers.flatMap(({ response }, index) => (response.destroyed ? [index] : [])),
    [0, 1, 2, 3],
  );
});
