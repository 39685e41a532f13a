// Deferred releases, which a leader acknowledges before it writes them, on simulated servers.
// sim/scenarios/lost-release.ts covers leaders that crash in between.

import test, { type ExecutionContext } from 'ava';
import { DEFERRED_RELEASE_DELAY_MS_MAX } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import { runSeed } from '#sim/cli/run-seed.ts';
import type { Life } from '#sim/world/events.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const TTL_MS = 60_000;

class Fixture {
  readonly cluster = Cluster.formed(1, { latencyMs: [0.1, 0.3], syncMs: [15, 15] });

  constructor() {
    this.cluster.advance(1_000);
  }

  get leader(): ServerProcess {
    return this.cluster.leader as ServerProcess;
  }

  get lastIndex(): number {
    return this.leader.raft?.log.lastIndex ?? 0;
  }

  /** Whether the leader's state still has a grant of the lock. */
  get isHeld(): boolean {
    return this.leader.server?.inside.machine.lock('a') !== null;
  }

  run<T>(work: (client: Client) => Promise<T>): T {
    return this.cluster.run(work, 20_000);
  }

  cycle(): void {
    this.run(async (client) => (await client.lock('a', { ttlMs: TTL_MS })).release());
  }
}

const testRelease = (title: string, check: (t: ExecutionContext, fixture: Fixture) => void) =>
  test(`release: ${title}`, (t) => simulated(() => check(t, new Fixture())));

testRelease('is acknowledged before it is written, and written within five seconds', (t, fixture) => {
  fixture.cycle();
  const { lastIndex } = fixture;
  fixture.cluster.advance(DEFERRED_RELEASE_DELAY_MS_MAX - 100);
  t.deepEqual([fixture.isHeld, fixture.lastIndex], [true, lastIndex]);
  fixture.cluster.advance(200);
  t.deepEqual([fixture.isHeld, fixture.lastIndex], [false, lastIndex + 1]);
  const requests = () =>
    fixture.leader.server?.counters.entries().find(({ name }) => name === 'request.operation');
  const before = requests();
  fixture.cluster.advance(3_000);
  t.deepEqual(requests(), before, 'the client no longer retransmits it');
});

testRelease('shares the synced write of the next entry', (t, fixture) => {
  const syncs = (): number => fixture.leader.storage?.counters.syncs ?? 0;
  const counted = fixture.run(async (client) => {
    await (await client.lock('a')).release();
    const before = syncs();
    for (let cycle = 0; cycle < 20; cycle++) await (await client.lock('a', { try: true })).release();
    return syncs() - before;
  });
  t.true(Math.abs(counted - 20) <= 1, `${counted} syncs`);
});

testRelease("precedes another client's non-blocking acquire", (t, fixture) => {
  const other = fixture.run(async (client) => {
    await client.kv.put('has', 'a session');
    return client;
  });
  fixture.cycle();
  t.is(
    fixture.run(async () => (await other.lock('a', { try: true })).name),
    'a',
  );
});

testRelease('is applied before the locks are listed', (t, fixture) => {
  fixture.cycle();
  t.deepEqual(
    fixture.run((client) => client.locks.list()),
    [],
  );
  t.false(fixture.isHeld);
});

testRelease('is applied before a backup is taken', (t, fixture) => {
  fixture.cycle();
  fixture.run((client) => client.state());
  t.false(fixture.isHeld);
});

testRelease('is written before the leader stops', (t, fixture) => {
  fixture.cycle();
  const old = fixture.leader;
  fixture.cluster.network.block(['client-1'], fixture.cluster.servers);
  old.stop();
  fixture.cluster.pass(() => fixture.cluster.leader !== null && fixture.leader !== old);
  t.false(fixture.isHeld);
});

testRelease('is written when its client closes', (t, fixture) => {
  fixture.run(async (client) => {
    await (await client.lock('a', { ttlMs: TTL_MS })).release();
    await client.close();
  });
  t.false(fixture.isHeld);
});

testRelease('is retried at the next leader', (t, fixture) => {
  fixture.cycle();
  const old = fixture.leader;
  old.kill();
  fixture.cluster.pass(() => fixture.cluster.leader !== null);
  t.true(fixture.isHeld);
  t.is(
    fixture.run(async (client) => (await client.lock('a', { waitMs: 3_000 })).name),
    'a',
  );
});

testRelease("precedes its client's next acquire at the next leader", (t, fixture) => {
  const name = fixture.run(async (client) => {
    await (await client.lock('a', { ttlMs: TTL_MS })).release();
    fixture.leader.kill();
    return (await client.lock('a', { try: true })).name;
  });
  t.is(name, 'a');
  t.true(fixture.leader.server!.counters.entries().some(({ name }) => name === 'refused.release-pending'));
});

testRelease('is written before the response if the caller requests durability', (t, fixture) => {
  fixture.run(async (client) => (await client.lock('a')).release({ durable: true }));
  t.false(fixture.isHeld);
});

for (const when of ['after', 'during']) {
  testRelease(
    `is written at once if the caller requests durability ${when} a plain release`,
    (t, fixture) => {
      const written = fixture.run(async (client) => {
        const lock = await client.lock('a');
        const plain = lock.release();
        if (when === 'after') await plain;
        await lock.release({ durable: true });
        const { isHeld, lastIndex } = fixture;
        await lock.release({ durable: true });
        return { isHeld, more: fixture.lastIndex - lastIndex };
      });
      t.deepEqual(written, { isHeld: false, more: 0 });
    },
  );
}

testRelease(
  'has an indefinite outcome if the caller requests durability after the leader that deferred it is gone',
  (t, fixture) => {
    const name = fixture.run(async (client) => {
      const lock = await client.lock('a', { ttlMs: TTL_MS });
      await lock.release();
      fixture.cluster.network.block(['client-1'], fixture.cluster.servers);
      return lock.release({ durable: true }).catch((error: Error) => error.name);
    });
    t.is(name, 'UnknownOutcomeError');
  },
);

for (const change of ['transferLeader', 'remove'] as const) {
  testRelease(`is written if it arrives while ${change} ends the leadership`, (t, fixture) => {
    const { cluster, leader: old } = fixture;
    const lock = fixture.run((client) => client.lock('a', { ttlMs: TTL_MS }));
    // The release follows the entry that starts the change: the request's own, or the new configuration.
    const startIndex = fixture.lastIndex + (change === 'remove' ? 3 : 2);
    cluster.client((client) => client.members[change](change === 'remove' ? old.node : ''));
    cluster.pass(() => fixture.lastIndex === startIndex, 1_000);
    fixture.run(async () => {
      await lock.release();
      cluster.network.block(['client-1'], cluster.servers);
    });
    fixture.cluster.advance(2_000);
    t.not(fixture.leader, old);
    t.false(fixture.isHeld);
  });
}

testRelease('is written before the response if it deletes ephemeral keys', (t, fixture) => {
  fixture.run(async (client) => {
    const lock = await client.lock('a');
    await client.kv.put('here', 'yes', { lock, bound: true });
    await lock.release();
  });
  t.deepEqual([fixture.isHeld, fixture.leader.server?.inside.machine.kv.get('here')], [false, null]);
});

testRelease(
  'is written before the response if a client waits, and that client gets the lock',
  (t, fixture) => {
    const holders = fixture.run(async (client) => {
      const lock = await client.lock('a');
      await new Promise<void>((onQueued) => void client.lock('a', { onQueued }));
      await lock.release();
      return [lock.token + 1, fixture.leader.server?.inside.machine.holderOf('a')?.token];
    });
    t.is(holders[1], holders[0]);
  },
);

testRelease('is written before the response if the lock was entered twice', (t, fixture) => {
  const depth = fixture.run(async (client) => {
    const lock = await client.lock('a');
    await lock.reenter();
    await lock.release();
    return fixture.leader.server?.inside.machine.holderOf('a')?.depth;
  });
  t.is(depth, 1);
});

testRelease('still reports a lock that was force-released', (t, fixture) => {
  const name = fixture.run(async (client) => {
    const lock = await client.lock('a', { ttlMs: TTL_MS });
    const forced = client.locks.forceRelease('a');
    const error = await lock.release().catch((thrown: Error) => thrown);
    await forced;
    return error?.name;
  });
  t.is(name, 'LockLostError');
});

testRelease('reports a lock that was force-released while the leader was paused', (t, fixture) => {
  const { cluster, leader: old } = fixture;
  const lock = fixture.run((client) => client.lock('a', { ttlMs: TTL_MS }));
  const life = old.life as Life;
  cluster.isolate(old.node);
  life.paused = true;
  cluster.pass(() => cluster.leader !== null);
  fixture.run((client) => client.locks.forceRelease('a'));
  cluster.events.resume(life);
  t.is(fixture.run(() => lock.release().catch((error: Error) => error))?.name, 'LockLostError');
});

testRelease('also ends a re-entry that reaches only the next leader', (t, fixture) => {
  const { cluster, leader: old } = fixture;
  fixture.run(async (client) => {
    const lock = await client.lock('a', { ttlMs: TTL_MS });
    cluster.network.cut('client-1', old.node, 1);
    lock.reenter().catch(() => {});
    await new Promise<void>((resolve) => client.clock.after(1, resolve));
    cluster.network.cut('client-1', old.node, -1);
    await lock.release();
  });
  old.kill();
  fixture.cluster.advance(10_000);
  t.false(fixture.isHeld);
});

testRelease('of 1,000 locks leaves room for other requests', (t, fixture) => {
  const left = fixture.run(async (client) => {
    const locks = await Promise.all(Array.from({ length: 1_000 }, (_, at) => client.lock(`lock-${at}`)));
    await Promise.all(locks.map((lock) => lock.release()));
    await client.kv.put('after', 'all');
    return fixture.leader.server?.inside.machine.counts.grants;
  });
  t.is(left, 0);
});

test('release: survives leaders that are killed, paused and partitioned before they write it', async (t) => {
  for (let seed = 1; seed <= 20; seed++) t.is((await runSeed(seed, { releasesOnly: true })).failure, null);
});
