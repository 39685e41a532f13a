// Random sequences of events in a log: leaders that replace one another's entries, snapshots, and restarts.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { LogEntry } from '#core/raft/types.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { scale } from '../support/scale.ts';
import { abandonedClock, entries, LogModel, openTest } from '../support/storage-kit.ts';

const RUNS = 5;
const STEPS = 40;

test('recoverLog: recovers the entries after the snapshot, whichever entries replaced which', async (t) => {
  for (let seed = 1; seed <= scale(1_000); seed++) {
    const prng = new Prng(seed);
    let disk = new FaultyFileSystem();
    let log: LogEntry[] = [];
    let [committed, saved] = [0, 0];
    for (let life = 1; life <= RUNS; life++) {
      const segmentBytes = prng.pick([300, 1_000, 10_000]);
      const storage = await openTest('/data', { fileSystem: disk, clock: abandonedClock, segmentBytes });
      const found = storage.recovered.entries.map(({ index, term }) => `${index} of ${term}`);
      const wanted = log.slice(saved).map(({ index, term }) => `${index} of ${term}`);
      t.is(found.join(), wanted.join(), `seed ${seed}, life ${life}`);
      for (let step = 1; step <= STEPS; step++) {
        const dice = prng.between(0, 10);
        if (dice === 0) committed = prng.between(committed, log.length + 1);
        else if (dice === 1 && committed > saved) {
          saved = committed;
          t.true(await storage.saveSnapshot(new LogModel().snapshot(saved, log[saved - 1]?.term)));
        } else {
          // Only what is not committed can be replaced.
          const from = prng.chance(0.3) ? prng.between(committed, log.length + 1) : log.length;
          const next = entries(from + 1, from + prng.between(2, 5), life * STEPS + step);
          storage.write({ entries: next });
          log = [...log.slice(0, from), ...next];
        }
      }
      await storage.close();
      disk = disk.reboot();
    }
  }
});
