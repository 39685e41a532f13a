// After a pause of its own, a server must not count that time as silence of the others.

import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { Prng } from '#core/base/prng.ts';
import type { Configuration } from '#core/raft/configuration.ts';
import type { Raft } from '#core/raft/raft.ts';
import { BACK_WITHIN_MS, Patience } from '#core/server/pause-aware-clock.ts';
import { Policy } from '#core/server/replica/policy.ts';
import type { Storage } from '#core/storage/interface.ts';
import { StoppedClock } from '../support/stopped-clock.ts';

test('Patience: advances with the clock, but not while the server is paused', (t) => {
  const clock = new StoppedClock();
  const patience = new Patience(clock);
  const before = patience.now();
  clock.advance(5_000);
  t.is(patience.now() - before, 5_000);
  const heardAt = clock.now();
  clock.stop(60_000);
  clock.advance(300);
  t.true(patience.now() - before <= 5_600, `${patience.now() - before} ms`);
  t.true(patience.since(heardAt) <= 600, `${patience.since(heardAt)} ms`);
  t.is(patience.since(clock.now() - 100), 100, 'what came since counts as ever');
});

test('Patience: never runs faster than the clock, however the process is paused', (t) => {
  const prng = new Prng(1);
  const clock = new StoppedClock();
  const patience = new Patience(clock);
  for (let step = 0; step < 2_000; step++) {
    const from = { real: clock.now(), counted: patience.now() };
    if (prng.chance(0.3)) clock.stop(prng.fraction() * 3_000);
    else clock.advance(prng.fraction() * 300);
    const counted = patience.now() - from.counted;
    t.true(counted >= 0 && counted <= clock.now() - from.real + 1e-6);
  }
});

test('Patience: a timer does not count the time for which the server was paused', (t) => {
  const clock = new StoppedClock();
  const patience = new Patience(clock);
  let isOver = false;
  patience.after(1_000, () => {
    isOver = true;
  });
  patience.after(1_000, () => t.fail('it is cancelled')).cancel();
  clock.stop(60_000);
  clock.advance(700);
  t.false(isOver);
  clock.advance(400);
  t.true(isOver);
});

test('Patience: records when the server resumed after a long pause, but ignores a short pause', (t) => {
  const clock = new StoppedClock();
  const patience = new Patience(clock);
  clock.stop(500);
  clock.advance(100);
  t.is(patience.wentOnAt, Number.NEGATIVE_INFINITY);
  clock.stop(3_000);
  clock.advance(100);
  t.true(patience.now() - patience.wentOnAt <= 100);
  t.true(BACK_WITHIN_MS > 2_200, 'a client that was not answered may be silent for so long');
});

/** A leader n1 that has just heard n2. The test then lets another disk ask to join as n2. */
function leader() {
  const clock = new StoppedClock();
  const patience = new Patience(clock);
  const heardAt = clock.now();
  const self = { node: 'n1', storageId: 'n1' };
  const members = ['n1', 'n2', 'n3'].map((node) => ({ node, storageId: node, address: '', voter: true }));
  const proposed: Configuration[] = [];
  const transfers: string[] = [];
  const raft = {
    role: 'leader',
    configuration: { clusterId: '', clusterName: '', version: 1, members },
    progress: (node: string) =>
      node === 'n1'
        ? null
        : { heardAt, repliedRound: 1, matchIndex: 1, disk: { roomy: true, stalledMs: 0, syncP99Ms: 0 } },
    proposeConfiguration: (next: Configuration) => proposed.push(next),
    transferTo: (node: string) => void transfers.push(node),
  } as unknown as Raft;
  const startedAt = clock.now();
  const storage = {
    space: 'ok',
    // The disk began a write just before the pause.
    get stalledMs() {
      return clock.now() - startedAt;
    },
  } as Storage;
  const policy = new Policy({ self, raft, storage, clock, patience, logger: SILENT_LOGGER });
  return { clock, policy, proposed, transfers };
}

test('Policy: after a pause of its own, a leader does not treat members as dead or its disk as stalled', (t) => {
  const { clock, policy, proposed, transfers } = leader();
  clock.advance(10);
  clock.stop(20_000);
  policy.joinAsked({ node: 'n2', storageId: 'other', address: '', heardAt: clock.now() });
  policy.lead();
  t.deepEqual({ proposed, transfers }, { proposed: [], transfers: [] });
  clock.advance(2_000);
  policy.lead();
  t.is(proposed.length, 1, 'silence counts while it runs');
});
