import test from 'ava';
import { removeSaves } from '#service-manager/folder/delete.ts';
import { logName } from '#service-manager/folder/format.ts';
import { SaveLogs } from '#service-manager/folder/save-logs.ts';
import { inCluster } from '../../support/simulated.ts';

for (const version of [5, 6])
  test(`at cluster version ${version}, a holder that has not noticed its loss neither trims nor deletes saves`, (t) =>
    inCluster(async ({ a, b }) => {
      const log = logName('notes', 0);
      const lose = async () => {
        const lost = await a.lock('notes', { ttlMs: 60_000 });
        await b.locks.forceRelease('notes');
        return lost;
      };
      const [trimming, deleting] = [await lose(), await lose()];
      const lock = await b.lock('notes');
      await b.logs.create(log, { guard: 'notes' });
      await b.append(log, 'a save', { lock });
      t.true(trimming.held && deleting.held);
      t.false(await new SaveLogs(a, trimming, () => {}).trim(0, 1));
      await t.throwsAsync(removeSaves(a, 'notes', deleting), { message: /no longer the holder/ });
      t.is((await b.read(log)).records.length, 1);
      t.true(await new SaveLogs(b, lock, () => {}).trim(0, 1));
      t.is((await b.read(log)).records.length, 0);
    }, version));
