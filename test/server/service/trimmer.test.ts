import test from 'ava';
import { ClusterTime } from '#core/server/service/retention/cluster-time.ts';
import { Trimmer } from '#core/server/service/retention/trimmer.ts';
import type { Command } from '#core/state-machine/commands.ts';
import { Driver } from '../../state-machine/kit.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const RECORD = 'x'.repeat(100);

/**
 * A leader with a trimmer, over a state machine that applies at once. `reads` lists the offsets that the trimmer has
 * looked up in the files.
 */
function trimming() {
  const clock = new ManualClock();
  const driver = new Driver();
  const session = driver.open();
  const time = new ClusterTime(clock);
  const proposed: Command[] = [];
  const reads: number[] = [];
  const disk = { isStalled: false };
  /** Called while the files are read. */
  const meanwhile = { run: (): void => {} };
  const trimmer = new Trimmer({
    clock,
    time,
    gaps: { boundFor: async () => null, missingBounds: async () => [] },
    storage: {
      recordsBefore: async (_, offset) => {
        reads.push(offset);
        meanwhile.run();
        return { bytes: offset * RECORD.length, chain: 0 };
      },
    },
    replica: {
      get machine() {
        return driver.machine;
      },
      get appliedIndex() {
        return driver.index;
      },
    },
    proposer: {
      propose: (command) => {
        proposed.push(command);
        if (disk.isStalled) return { index: driver.index + 1 };
        trimmer.applied(driver.apply(command));
        return { index: driver.index };
      },
    },
  });
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 1_000) {
      clock.advance(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  const append = (count: number): void => {
    for (let appended = 0; appended < count; appended++) driver.append(session, 'l', RECORD);
    trimmer.applied({ changedLogs: ['l'] });
  };
  const lead = (): void => {
    time.begin(driver.machine.timeMs);
    trimmer.startServing();
  };
  return { driver, session, trimmer, proposed, reads, disk, meanwhile, pass, append, lead };
}

test('Trimmer: trims the older half of a log that is too large, and reads its files only when the log has changed', async (t) => {
  const { driver, session, trimmer, proposed, reads, pass, append, lead } = trimming();
  driver.run(session, { type: 'create-log', log: 'l', guard: null, keep: { bytes: 1_000 } });
  append(11);
  lead();
  await pass(2_000);
  t.deepEqual(proposed, [{ type: 'trim', log: 1, before: 6 }]);
  append(3);
  await pass(1_000);
  reads.splice(0);
  await pass(10_000);
  t.deepEqual(reads, []);
  t.is(proposed.length, 1);
  trimmer.stopServing();
});

test('Trimmer: does not propose a trim again while the first is not applied yet', async (t) => {
  const { driver, session, trimmer, proposed, disk, pass, append, lead } = trimming();
  driver.run(session, { type: 'create-log', log: 'l', guard: null, keep: { bytes: 1_000 } });
  append(11);
  disk.isStalled = true;
  lead();
  await pass(5_000);
  t.is(proposed.length, 1);
  trimmer.stopServing();
});

test('Trimmer: trims nothing if a client raises the log’s limit while the leader reads the files', async (t) => {
  const { driver, session, trimmer, proposed, meanwhile, pass, append, lead } = trimming();
  driver.run(session, { type: 'create-log', log: 'l', guard: null, keep: { bytes: 1_000 } });
  append(11);
  meanwhile.run = () => {
    meanwhile.run = () => {};
    driver.run(session, { type: 'keep-log', log: 'l', keep: { bytes: 100_000 } });
  };
  lead();
  await pass(3_000);
  t.deepEqual(proposed, []);
  trimmer.stopServing();
});

test('Trimmer: the records of an idle log expire even if leaders change often, and afterwards the leader writes nothing', async (t) => {
  const { driver, session, trimmer, proposed, pass, append, lead } = trimming();
  driver.run(session, { type: 'create-log', log: 'l', guard: null, keep: { ageMs: 3_600_000 } });
  append(3);
  for (let leaders = 0; leaders < 6; leaders++) {
    lead();
    await pass(1_200_000);
  }
  t.is(driver.machine.log('l')?.start, 3);
  const written = proposed.length;
  t.true(written < 10, `${written} entries`);
  await pass(7_200_000);
  t.is(proposed.length, written);
  trimmer.stopServing();
});
