// Tests when the WAL starts its next batch on a slow disk, with a manual clock.

import test from 'ava';
import { GroupCommit } from '#core/storage/wal/group-commit.ts';
import { ManualClock } from '../support/manual-clock.ts';

function slowDisk() {
  const clock = new ManualClock();
  return { clock, gathering: new GroupCommit(clock) };
}

test('GroupCommit: after a slow sync, a batch waits for the clients just served, for at most a fifth of the sync time', (t) => {
  const { clock, gathering } = slowDisk();
  t.true(gathering.isComplete(1), 'nothing was written before');
  gathering.synced({ written: 30, waiting: 10, syncMs: 15 });
  t.false(gathering.isComplete(10));
  t.true(gathering.isComplete(40));
  gathering.synced({ written: 30, waiting: 10, syncMs: 15 });
  clock.advance(2.9);
  t.false(gathering.isComplete(39));
  clock.advance(0.1);
  t.true(gathering.isComplete(39));
});

test('GroupCommit: a batch does not wait if there is only one client or the disk is fast', (t) => {
  const { gathering } = slowDisk();
  gathering.synced({ written: 1, waiting: 0, syncMs: 15 });
  t.true(gathering.isComplete(1));
  gathering.synced({ written: 30, waiting: 10, syncMs: 4 });
  t.true(gathering.isComplete(10));
});

test('GroupCommit: if requests keep arriving too late, fewer and fewer batches wait for them', (t) => {
  const { clock, gathering } = slowDisk();
  let waited = 0;
  for (let batch = 0; batch < 200; batch++) {
    gathering.synced({ written: 30, waiting: 10, syncMs: 15 });
    if (gathering.isComplete(10)) continue;
    waited++;
    clock.advance(3);
    t.true(gathering.isComplete(10));
  }
  t.true(waited < 10, `${waited} of 200 batches waited`);
});

test('GroupCommit.wait: resolves at its deadline, or as soon as notify is called', async (t) => {
  const { clock, gathering } = slowDisk();
  gathering.synced({ written: 30, waiting: 10, syncMs: 15 });
  const inTime = gathering.wait();
  clock.advance(3);
  await inTime;
  gathering.synced({ written: 30, waiting: 10, syncMs: 15 });
  const looked = gathering.wait();
  gathering.notify();
  await looked;
  t.is(clock.timers, 0);
});
