// A cluster of the previous release is upgraded one server at a time. No request may fail, and nothing may be lost.

import test from 'ava';
import { CURRENT, previousRelease } from '../support/releases.ts';
import { Upgrade } from './release-upgrade.ts';

test.serial(
  'a cluster of the previous release is upgraded, rolled back and raised under the full workload',
  async (t) => {
    t.timeout(900_000);
    const old = await previousRelease();
    const hasOlderFormat = old.version < CURRENT.version;
    const upgrade = await Upgrade.start(t, old);
    const byOld = await upgrade.backUp(old);

    // Snapshots are transferred from the old release to the new one, and back.
    await upgrade.replace('n1', CURRENT, 'miss-a-snapshot');
    await upgrade.useCommandLines();
    const ofDirectory = await upgrade.backUpDirectory('n2');
    await upgrade.replace('n2', CURRENT, 'kill');
    await upgrade.lead('n1');
    await upgrade.replace('n3', old, 'miss-a-snapshot');
    if (hasOlderFormat) await upgrade.expectRaiseRefused();

    // The old program opens what the new one wrote, after a crash and after a clean stop, and serves it.
    await upgrade.replace('n1', old, 'kill');
    await upgrade.replace('n2', old, 'stop');
    await upgrade.lead('n1');
    const afterRollback = await upgrade.backUp(CURRENT);

    for (const id of ['n1', 'n2', 'n3']) await upgrade.replace(id, CURRENT, 'stop');
    await upgrade.useCommandLines();
    const beforeRaise = await upgrade.backUp(CURRENT);

    if (hasOlderFormat) await upgrade.raise();
    await upgrade.useCommandLines();
    await upgrade.replace('n1', CURRENT, 'kill');
    if (hasOlderFormat) await upgrade.expectRollbackRefused('n2');
    await upgrade.replace('n3', CURRENT, 'miss-a-snapshot');
    if (hasOlderFormat) await upgrade.expectRollbackRefused('n3');
    await upgrade.lead('n3');
    const afterRaise = [await upgrade.backUp(old), await upgrade.backUp(CURRENT)];
    await upgrade.finish();

    for (const backup of [byOld, ofDirectory, afterRollback, beforeRaise, ...afterRaise])
      await upgrade.expectRestores(backup, CURRENT);
    await upgrade.expectRestores(beforeRaise, old);
  },
);
