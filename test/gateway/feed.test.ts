// Followers of one source share its new items, and miss none.

import test from 'ava';
import { Feed, Feeds, type Source } from '../../gateway/state/feed.ts';

/** A source of the numbers from 1 on, which the test releases. It counts the iterators that wait for the next one. */
class Numbers {
  count = 0;
  waiting = 0;
  #wake = Promise.withResolvers<void>();

  add(many = 1): void {
    this.count += many;
    this.#wake.resolve();
    this.#wake = Promise.withResolvers();
  }

  async *from(first: number, signal: AbortSignal): AsyncGenerator<number> {
    for (let next = first; ; next++) {
      while (next > this.count) {
        this.waiting++;
        try {
          const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
          await Promise.race([this.#wake.promise, aborted]);
        } finally {
          this.waiting--;
        }
        signal.throwIfAborted();
      }
      yield next;
    }
  }
}

const sourceOf = (numbers: Numbers, bytes = 1): Source<number> => ({
  position: (one) => one,
  bytes: () => bytes,
  newItems: (signal) => numbers.from(numbers.count + 1, signal),
});

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('Feed: every follower gets all numbers in order, and only the feed waits at the source', async (t) => {
  const numbers = new Numbers();
  numbers.add(3);
  const feed = new Feed(sourceOf(numbers));
  const { signal } = new AbortController();
  const got = Array.from({ length: 20 }, (): number[] => []);
  const followers = got.map(async (list) => {
    for await (const one of feed.follow((after) => numbers.from((after ?? 0) + 1, signal), signal)) {
      list.push(one);
      if (one === 60) return;
    }
  });
  await settled();
  for (let round = 0; round < 57; round++) {
    numbers.add();
    await settled();
    if (round === 30) t.is(numbers.waiting, 1, 'only the feed waits at the source');
  }
  await Promise.all(followers);
  const all = Array.from({ length: 60 }, (_, at) => at + 1);
  for (const list of got) t.deepEqual(list, all);
  t.true(feed.isStopped);
});

test('Feed: a follower that is too slow for the feed reads on by itself', async (t) => {
  const numbers = new Numbers();
  const feed = new Feed(sourceOf(numbers, 400_000));
  const { signal } = new AbortController();
  let asked = 0;
  const follower = feed.follow((after) => {
    asked++;
    return numbers.from((after ?? 0) + 1, signal);
  }, signal);
  const first = follower.next();
  await settled();
  numbers.add();
  t.is((await first).value, 1);
  numbers.add();
  t.is((await follower.next()).value, 2);
  t.is(asked, 1);
  for (let round = 0; round < 10; round++) {
    numbers.add();
    await settled();
  }
  const rest: number[] = [];
  for (let count = 0; count < 10; count++) rest.push((await follower.next()).value as number);
  t.deepEqual(rest, [3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
  t.is(asked, 2);
  await follower.return();
});

test('Feed: small items count more than their payload, and a follower that keeps up stays with the feed', async (t) => {
  const numbers = new Numbers();
  const feed = new Feed(sourceOf(numbers));
  const { signal } = new AbortController();
  const restarts: number[] = [];
  const follow = () =>
    feed.follow((after) => {
      if (after !== null) restarts.push(after);
      return numbers.from((after ?? 0) + 1, signal);
    }, signal);
  const [fast, slow] = [follow(), follow()];
  const firsts = Promise.all([fast.next(), slow.next()]);
  await settled();
  numbers.add();
  await firsts;
  numbers.add();
  await Promise.all([fast.next(), slow.next()]);
  const received: number[] = [];
  for (let round = 0; round < 10; round++) {
    numbers.add(1_000);
    for (let count = 0; count < 1_000; count++) received.push((await fast.next()).value as number);
  }
  t.true(received.every((one, at) => one === at + 3));
  t.deepEqual(restarts, []);
  t.is((await slow.next()).value, 3);
  t.deepEqual(restarts, [2]);
  await Promise.all([fast.return(), slow.return()]);
});

test('Feeds: keeps one feed for each name, and makes a new one after all followers have left', async (t) => {
  const numbers = new Numbers();
  numbers.add();
  const feeds = new Feeds();
  const source = sourceOf(numbers);
  const first = feeds.getOrCreate('a', source);
  t.is(feeds.getOrCreate('a', source), first);
  t.not(feeds.getOrCreate('b', source), first);
  const { signal } = new AbortController();
  for await (const one of first.follow(() => numbers.from(1, signal), signal)) {
    t.is(one, 1);
    break;
  }
  t.not(feeds.getOrCreate('a', source), first);
});
