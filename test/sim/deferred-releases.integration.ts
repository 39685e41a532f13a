// Releases that a leader acknowledges before it writes them, on simulated servers. sim/scenarios/lost-release.ts has the
// leaders that die in between.

import test, { type ExecutionContext } from 'ava';
import { EARLY_RELEASE_KEPT_MS } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import { runSeed } from '#sim/cli/run-seed.ts';
import type { Life } from '#sim/world/events.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { Cluster, simulated } from './cluster.ts';

const TTL_MS = 60_000;

class Bed {
  readonly cluster = new Cluster(1, { latencyMs: [0.1, 0.3], syncMs: [15, 15] });

  constructor() {
    this.cluster.pass(() => this.cluster.leader !== null);
    this.wait(1_000);
  }

  get leader(): ServerProcess {
    return this.cluster.leader as ServerProcess;
  }

  get lastIndex(): number {
    return this.leader.server?.inside.raft.log.lastIndex ?? 0;
  }

  /** Whether the leader's state still has a grant of the lock. */
  get isHeld(): boolean {
    return this.leader.server?.inside.machine.lock('a') !== null;
  }

  wait(forMs: number): void {
    this.cluster.pass(() => false, forMs);
  }

  /** Runs a new client until its work is done, and not an event longer. */
  run<T>(work: (client: Client) => Promise<T>): T {
    let result: T | undefined;
    const running = this.cluster.client(async (client) => {
      result = await work(client);
    });
    this.cluster.pass(() => running.isDone, 20_000);
    if (!running.isDone) throw new Error('the client is not done');
    return result as T;
  }

  cycle(): void {
    this.run(async (client) => (await client.lock('a', { ttlMs: TTL_MS })).release());
  }
}

const inBed = (title: string, check: (t: ExecutionContext, bed: Bed) => void) =>
  test(`release: ${title}`, (t) => simulated(() => check(t, new Bed())));

inBed('is acknowledged before it is written, and written within five seconds', (t, bed) => {
  bed.cycle();
  const { lastIndex } = bed;
  bed.wait(EARLY_RELEASE_KEPT_MS - 100);
  t.deepEqual([bed.isHeld, bed.lastIndex], [true, lastIndex]);
  bed.wait(200);
  t.deepEqual([bed.isHeld, bed.lastIndex], [false, lastIndex + 1]);
  const requests = () =>
    bed.leader.server?.counters.entries().find(({ name }) => name === 'request.operation');
  const before = requests();
  bed.wait(3_000);
  t.deepEqual(requests(), before, 'the client no longer repeats it');
});

inBed('shares the synced write of the next entry', (t, bed) => {
  const syncs = (): number => bed.leader.storage?.counters.syncs ?? 0;
  const counted = bed.run(async (client) => {
    await (await client.lock('a')).release();
    const before = syncs();
    for (let cycle = 0; cycle < 20; cycle++) await (await client.lock('a', { try: true })).release();
    return syncs() - before;
  });
  t.true(Math.abs(counted - 20) <= 1, `${counted} syncs`);
});

inBed('comes before the acquire of another client that does not wait', (t, bed) => {
  const other = bed.run(async (client) => {
    await client.kv.put('has', 'a session');
    return client;
  });
  bed.cycle();
  t.is(
    bed.run(async () => (await other.lock('a', { try: true })).name),
    'a',
  );
});

inBed('is applied before the locks are listed', (t, bed) => {
  bed.cycle();
  t.deepEqual(
    bed.run((client) => client.locks.list()),
    [],
  );
  t.false(bed.isHeld);
});

inBed('is applied before a backup is taken', (t, bed) => {
  bed.cycle();
  bed.run((client) => client.state());
  t.false(bed.isHeld);
});

inBed('is written before the leader stops', (t, bed) => {
  bed.run(async (client) => {
    await (await client.lock('a', { ttlMs: TTL_MS })).release();
  });
  const old = bed.leader;
  for (const { node } of bed.cluster.servers) bed.cluster.network.cut('client-1', node, 1);
  old.stop();
  bed.cluster.pass(() => bed.cluster.leader !== null && bed.leader !== old);
  t.false(bed.isHeld);
});

inBed('is written when its client closes', (t, bed) => {
  bed.run(async (client) => {
    await (await client.lock('a', { ttlMs: TTL_MS })).release();
    await client.close();
  });
  t.false(bed.isHeld);
});

inBed('is repeated to the next leader', (t, bed) => {
  bed.cycle();
  const old = bed.leader;
  old.kill();
  bed.cluster.pass(() => bed.cluster.leader !== null);
  t.true(bed.isHeld);
  t.is(
    bed.run(async (client) => (await client.lock('a', { waitMs: 3_000 })).name),
    'a',
  );
});

inBed('is written first if the caller asks for that', (t, bed) => {
  bed.run(async (client) => (await client.lock('a')).release({ durable: true }));
  t.false(bed.isHeld);
});

for (const when of ['after', 'during']) {
  inBed(`is written at once if the caller asks for that ${when} a plain release`, (t, bed) => {
    const written = bed.run(async (client) => {
      const lock = await client.lock('a');
      const plain = lock.release();
      if (when === 'after') await plain;
      await lock.release({ durable: true });
      const { isHeld, lastIndex } = bed;
      await lock.release({ durable: true });
      return { isHeld, more: bed.lastIndex - lastIndex };
    });
    t.deepEqual(written, { isHeld: false, more: 0 });
  });
}

inBed('is in doubt if the caller asks for durability after the leader that deferred it is gone', (t, bed) => {
  const name = bed.run(async (client) => {
    const lock = await client.lock('a', { ttlMs: TTL_MS });
    await lock.release();
    for (const { node } of bed.cluster.servers) bed.cluster.network.cut('client-1', node, 1);
    return lock.release({ durable: true }).catch((error: Error) => error.name);
  });
  t.is(name, 'UnknownOutcomeError');
});

for (const change of ['transferLeader', 'remove'] as const) {
  inBed(`is written if it arrives while ${change} takes the leadership away`, (t, bed) => {
    const { cluster, leader: old } = bed;
    const lock = bed.run((client) => client.lock('a', { ttlMs: TTL_MS }));
    // The release follows the entry that starts the change: the request's own, or the new configuration.
    const startIndex = bed.lastIndex + (change === 'remove' ? 3 : 2);
    cluster.client((client) => client.members[change](change === 'remove' ? old.node : ''));
    cluster.pass(() => bed.lastIndex === startIndex, 1_000);
    bed.run(async () => {
      await lock.release();
      for (const { node } of cluster.servers) cluster.network.cut('client-1', node, 1);
    });
    bed.wait(2_000);
    t.not(bed.leader, old);
    t.false(bed.isHeld);
  });
}

inBed('is written first if keys end with it', (t, bed) => {
  bed.run(async (client) => {
    const lock = await client.lock('a');
    await client.kv.put('here', 'yes', { lock, bound: true });
    await lock.release();
  });
  t.deepEqual([bed.isHeld, bed.leader.server?.inside.machine.kv.get('here')], [false, null]);
});

inBed('is written first if a client waits, and passes the lock on', (t, bed) => {
  const holders = bed.run(async (client) => {
    const lock = await client.lock('a');
    await new Promise<void>((onQueued) => void client.lock('a', { onQueued }));
    await lock.release();
    return [lock.token + 1, bed.leader.server?.inside.machine.holderOf('a')?.token];
  });
  t.is(holders[1], holders[0]);
});

inBed('is written first if the lock was entered twice', (t, bed) => {
  const depth = bed.run(async (client) => {
    const lock = await client.lock('a');
    await lock.reenter();
    await lock.release();
    return bed.leader.server?.inside.machine.holderOf('a')?.depth;
  });
  t.is(depth, 1);
});

inBed('still tells of a lock that was taken by force', (t, bed) => {
  const name = bed.run(async (client) => {
    const lock = await client.lock('a', { ttlMs: TTL_MS });
    const forced = client.locks.forceRelease('a');
    const error = await lock.release().catch((thrown: Error) => thrown);
    await forced;
    return error?.name;
  });
  t.is(name, 'LockLostError');
});

inBed('tells of a lock that was taken by force while the leader was paused', (t, bed) => {
  const { cluster, leader: old } = bed;
  const lock = bed.run((client) => client.lock('a', { ttlMs: TTL_MS }));
  const life = old.life as Life;
  cluster.isolate(old.node);
  life.paused = true;
  cluster.pass(() => cluster.leader !== null);
  bed.run((client) => client.locks.forceRelease('a'));
  cluster.events.resume(life);
  t.is(bed.run(() => lock.release().catch((error: Error) => error))?.name, 'LockLostError');
});

inBed('ends a re-entry, too, that only the next leader gets', (t, bed) => {
  const { cluster, leader: old } = bed;
  const running = cluster.client(async (client) => {
    const lock = await client.lock('a', { ttlMs: TTL_MS });
    cluster.network.cut('client-1', old.node, 1);
    lock.reenter().catch(() => {});
    await new Promise<void>((resolve) => client.clock.after(1, resolve));
    cluster.network.cut('client-1', old.node, -1);
    await lock.release();
  });
  cluster.pass(() => running.isDone, 20_000);
  old.kill();
  bed.wait(10_000);
  t.false(bed.isHeld);
});

inBed('of 1,000 locks leaves room for other requests', (t, bed) => {
  const left = bed.run(async (client) => {
    const locks = await Promise.all(Array.from({ length: 1_000 }, (_, at) => client.lock(`lock-${at}`)));
    await Promise.all(locks.map((lock) => lock.release()));
    await client.kv.put('after', 'all');
    return bed.leader.server?.inside.machine.counts.grants;
  });
  t.is(left, 0);
});

test('release: survives leaders that are killed, paused and cut off before they write it', async (t) => {
  for (let seed = 1; seed <= 20; seed++) t.is((await runSeed(seed, { releasesOnly: true })).failure, null);
});
