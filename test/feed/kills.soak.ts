// Kills each component of examples/feed in turn. Every acknowledged post must appear once in every follower's feed.

import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { Cluster } from '../support/cluster.ts';
import { postsOn, startFeed, type TestSite, Visitor } from '../support/feed.ts';
import { eventually, WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { isSearch } from '../support/scale.ts';

const PEOPLE = 20;

/** A user who posts until the test ends, and resubmits each form until the site acknowledges it. */
class Writer {
  readonly name: string;
  readonly visitor: Visitor;
  readonly confirmed: string[] = [];
  /** The longest time from a failed page request to the next successful response. */
  outageMs = 0;
  /** The same for all pages, also those that were only slow. */
  waitMs = 0;
  readonly #failures: Set<string>;

  constructor(url: string, number: number, failures: Set<string>) {
    this.name = `person${number}`;
    this.visitor = new Visitor(url);
    this.#failures = failures;
  }

  async #persist(what: string, action: () => Promise<{ readonly status: number }>): Promise<void> {
    const startedAt = performance.now();
    let hasFailed = false;
    while (performance.now() - startedAt < WAIT_TIMEOUT_MS) {
      const status = await action().then(
        (page) => page.status,
        (error: Error) => `${error.cause ?? error}`,
      );
      if (status === 200) {
        const tookMs = performance.now() - startedAt;
        this.waitMs = Math.max(this.waitMs, tookMs);
        if (hasFailed) this.outageMs = Math.max(this.outageMs, tookMs);
        return;
      }
      hasFailed = true;
      this.#failures.add(`${what}: ${status}`);
      await sleep(50);
    }
    throw new Error(`${this.name} never came to ${what}: ${[...this.#failures].join('; ')}`);
  }

  register(): Promise<void> {
    return this.#persist('register', () => this.visitor.register(this.name));
  }

  follow({ name: author }: Writer): Promise<void> {
    return this.#persist('follow', () => this.visitor.send('/follow', { author, follows: 'yes' }));
  }

  async write(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const text = `${this.name} ${this.confirmed.length}`;
      await this.#persist('post', () => this.visitor.send('/post', { text }));
      this.confirmed.push(text);
      await sleep(200);
    }
  }

  /** All posts of the feed, the oldest first. */
  async feed(): Promise<string[]> {
    const texts: string[] = [];
    for (let path: string | undefined = '/'; path !== undefined;) {
      const page = await this.visitor.open(path);
      texts.push(...postsOn(page));
      const before = /href="(\?before=\d+)"/.exec(page.text)?.[1];
      path = before === undefined ? undefined : `/${before}`;
    }
    return texts.reverse();
  }
}

/** Kills the components in turn. Every writer must make progress before the next kill. */
async function killAll(site: TestSite, cluster: Cluster, writers: readonly Writer[]): Promise<void> {
  const goesOn = async (after: string): Promise<void> => {
    const before = writers.map(({ confirmed }) => confirmed.length);
    const each = (): boolean => writers.every(({ confirmed }, at) => confirmed.length > before[at]! + 1);
    await eventually(each, `every person posts after ${after}`);
    // With this pause, the start and the eight kills take two minutes.
    if (isSearch) await sleep(11_000);
  };
  await goesOn('the start');
  for (const part of ['web 1', 'web 2', 'accounts 1', 'accounts 2', 'posts 1', 'posts 2', 'haproxy']) {
    const pid = site.pid(part);
    process.kill(pid, 'SIGKILL');
    await eventually(() => site.pid(part) !== pid, `${part} is back`);
    await goesOn(`${part} was killed`);
  }
  const leader = await cluster.leader(await cluster.connect());
  await cluster.kill(leader);
  await goesOn('the leader was killed');
  await cluster.launch(leader);
}

test.serial(
  'feed: twenty users post while each component is killed, and every follower has each post once',
  async (t) => {
    const cluster = await Cluster.start(t, 3);
    await cluster.leader(await cluster.connect());
    const site = await startFeed(t, cluster.environment);
    const failures = new Set<string>();
    const writers = Array.from({ length: PEOPLE }, (_, number) => new Writer(site.url, number, failures));
    for (const writer of writers) await writer.register();
    const followedBy = (at: number): Writer[] =>
      [1, 2, 3].map((step) => writers[(at + step) % PEOPLE] as Writer);
    for (const [at, writer] of writers.entries()) {
      for (const author of followedBy(at)) await writer.follow(author);
    }

    for (const writer of writers) Object.assign(writer, { outageMs: 0, waitMs: 0 });
    let isOver = false;
    const startedAt = performance.now();
    const writing = Promise.all(writers.map((writer) => writer.write(() => isOver)));
    await Promise.race([killAll(site, cluster, writers), writing]);
    isOver = true;
    await writing;
    const seconds = Math.round((performance.now() - startedAt) / 1_000);

    const feeds = await Promise.all(writers.map((writer) => writer.feed()));
    for (const [at, feed] of feeds.entries()) {
      for (const { name, confirmed } of followedBy(at)) {
        t.deepEqual(
          feed.filter((text) => text.startsWith(`${name} `)),
          confirmed,
          `${writers[at]?.name} has each post of ${name} once and in order`,
        );
      }
      t.is(
        feed.length,
        followedBy(at).reduce((sum, { confirmed }) => sum + confirmed.length, 0),
      );
    }
    const posts = writers.reduce((sum, { confirmed }) => sum + confirmed.length, 0);
    const outageMs = Math.round(Math.max(...writers.map((writer) => writer.outageMs)));
    const waitMs = Math.round(Math.max(...writers.map((writer) => writer.waitMs)));
    t.log(
      `${posts} posts in ${seconds} s; pages failed for up to ${outageMs} ms; the slowest post and its page took ${waitMs} ms; ${[...failures].join('; ')}`,
    );
    // A short run shares its machine with other tests, so its timings are not meaningful.
    if (isSearch) t.true(outageMs <= 3_000, `${outageMs} ms`);
  },
);
