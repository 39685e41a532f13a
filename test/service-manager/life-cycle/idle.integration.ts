// What an idle service and a takeover ask of the cluster, counted in simulated time.

import test from 'ava';
import type { Client } from '#core/index.ts';
import type { Candidate } from '#service-manager/life-cycle/candidate.ts';
import { nextTick, readLock } from '#service-manager/life-cycle/ticks.ts';
import { inCluster } from '../../support/simulated.ts';
import { PREFER_AFTER_MS, startUnit } from './model-unit.ts';

/** Counts the client's reads from now on, by method. */
function countReads({ locks, kv }: Client): Record<string, number> {
  const counts: Record<string, number> = {};
  const count = (object: object, name: string): void => {
    const method = Reflect.get(object, name).bind(object);
    Reflect.set(object, name, (...args: unknown[]) => {
      counts[name] = (counts[name] ?? 0) + 1;
      return method(...args);
    });
  };
  for (const name of ['find', 'findMany', 'list']) count(locks, name);
  for (const name of ['get', 'snapshot']) count(kv, name);
  return counts;
}

test.serial('an idle holder and its standbys each list their locks every 2 s, and read no key', (t) =>
  inCluster(async ({ cluster, a, b, pause }) => {
    const clients = [a, b, cluster.connect().client];
    const units = clients.map((client, index) => startUnit(client, `pi${index + 1}`, index === 0));
    await pause(60_000);
    const counts = clients.map(countReads);
    await pause(60_000);
    t.deepEqual(
      units.map(({ state }) => state.name),
      ['holding', 'standby', 'standby'],
    );
    t.deepEqual(counts, Array(3).fill({ findMany: 30 }));
  }),
);

/** Counts the requests that the client sends while its candidate is `starting`, and the longest chain of them. */
function countTakeover(client: Client, candidate: Candidate): { requests: number; roundTrips: number } {
  const counts = { requests: 0, roundTrips: 0 };
  const count = (object: object, name: string): void => {
    const method = Reflect.get(object, name).bind(object);
    Reflect.set(object, name, (...args: unknown[]) => {
      if (candidate.state.name !== 'starting') return method(...args);
      const position = counts.roundTrips + 1;
      counts.requests++;
      return method(...args).finally(() => {
        if (candidate.state.name === 'starting') counts.roundTrips = Math.max(counts.roundTrips, position);
      });
    });
  };
  for (const name of ['find', 'findMany', 'list']) count(client.locks, name);
  for (const name of ['get', 'snapshot', 'put', 'delete']) count(client.kv, name);
  for (const name of ['status', 'write']) count(client, name);
  return counts;
}

// Each round trip is part of the service's outage.
for (const [end, expected] of [
  ['stopped', { requests: 12, roundTrips: 5 }],
  ['died', { requests: 15, roundTrips: 7 }],
] as const)
  test.serial(`a takeover from a holder that has ${end} takes ${expected.roundTrips} round trips`, (t) =>
    inCluster(
      async ({ cluster, b, pause, until }) => {
        const { client, life } = cluster.connect();
        const holder = startUnit(client, 'pi1', true);
        const standby = startUnit(b, 'pi2', false);
        await pause(60_000);
        const counts = countTakeover(b, standby);
        if (end === 'stopped') holder.signal('SIGTERM');
        else life.dead = true;
        await until(() => standby.state.name === 'holding', 120_000);
        t.deepEqual(counts, expected);
      },
      { latencyMs: [20, 20] },
    ),
  );

test.serial('a standby looks for a claim every second once another node has joined the queue', (t) =>
  inCluster(async ({ cluster, a, b, pause, until }) => {
    startUnit(a, 'pi2', true);
    startUnit(b, 'pi3', false);
    await pause(60_000);
    const preferred = startUnit(cluster.connect().client, 'pi1', false);
    await pause(PREFER_AFTER_MS - 10_000);
    const counts = countReads(b);
    await pause(10_000);
    t.is(counts.findMany, 10);
    await until(() => preferred.state.name === 'holding');
  }),
);

test.serial('a tick still comes for the others when one of its waiters has left', (t) =>
  inCluster(async ({ a: { clock } }) => {
    const [leaving, staying] = [new AbortController(), new AbortController()];
    const waits = [leaving, staying].map(({ signal }) => nextTick(clock, 1_000, signal));
    leaving.abort();
    await t.notThrowsAsync(Promise.all(waits));
  }),
);

test.serial('reads that share a request find what single ones do, also across pages', (t) =>
  inCluster(async ({ a: client }) => {
    const between = Array.from({ length: 40 }, (_, index) => `app-${index}`);
    for (const name of ['ap', 'app', ...between, 'app.move', 'z']) await client.lock(name);
    for (const names of [['z', 'app.move', 'app', 'app.rescue', 'app', 'a', 'zz'], ['apq'], between]) {
      const shared = await Promise.all(names.map((name) => readLock(client, name)));
      const single = await Promise.all(names.map((name) => client.locks.find(name)));
      t.deepEqual(
        shared.map((lock) => lock?.grants[0]?.token),
        single.map((lock) => lock?.grants[0]?.token),
      );
    }
    t.deepEqual(await client.locks.findMany([]), []);
  }),
);
