// A cluster of the previous release with a service, a queue and a lock's holder is upgraded and rolled back, one node at
// a time. release-upgrade.soak.ts adds snapshots, backups and the command line.

import test from 'ava';
import { CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { CURRENT, previousRelease } from '../support/releases.ts';
import { Upgrade } from './release-upgrade.ts';

const old = await previousRelease();

for (const version of [old.version, CLUSTER_VERSION_MIN - 1])
  test(`starting at cluster version ${version}, an upgrade and a rollback lose no lock and no write`, async (t) => {
    t.timeout(600_000);
    const upgrade = await Upgrade.start(t, old, version);
    const units = await upgrade.startUnits();
    await upgrade.replace('n1', CURRENT, 'stop');
    // Today's server raises a lower version by itself as soon as it leads.
    const serving = Math.max(version, CLUSTER_VERSION_MIN);
    await upgrade.lead('n1', serving);
    await upgrade.expectVersion(serving);
    await units.restart('n1', CURRENT);
    for (const id of ['n2', 'n3']) {
      await upgrade.replace(id, CURRENT, 'stop');
      await units.restart(id, CURRENT);
    }
    for (const [id, how] of [
      ['n1', 'kill'],
      ['n2', 'stop'],
      ['n3', 'stop'],
    ] as const) {
      await upgrade.replace(id, old, how);
      await units.restart(id, old);
    }
    await units.finish(old);
    await upgrade.finish();
  });
