// One short pass from the latest release. release-upgrade.soak.ts adds snapshots, backups and the command line.

import test from 'ava';
import { CURRENT, previousRelease } from '../support/releases.ts';
import { Upgrade } from './release-upgrade.ts';

test('a cluster of the previous release is upgraded, rolled back once and raised to the new cluster version, and no request fails', async (t) => {
  const old = await previousRelease();
  const upgrade = await Upgrade.start(t, old);
  await upgrade.replace('n1', CURRENT, 'kill');
  await upgrade.lead('n1');
  await upgrade.replace('n1', old, 'kill');
  for (const id of ['n1', 'n2', 'n3']) await upgrade.replace(id, CURRENT, 'stop');
  if (old.version < CURRENT.version) await upgrade.raise();
  await upgrade.finish();
});
