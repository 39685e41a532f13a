// Upgrades a node that an earlier release set up, with that release's own package and playbooks. The inventory pins 0.1.0,
// which the first two releases called themselves, and which later playbooks take to mean their own build.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestFn } from 'ava';
import type { ReleaseCommit } from '#sim/release-list.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import { buildRelease } from '../support/nodes/release-package.ts';

const { version } = identityOfCheckout();

export function testPlaybookUpgrade(test: TestFn, commit: ReleaseCommit): void {
  test.serial(`upgrade.yml: upgrades the package of ${commit}, and rollback.yml returns to it`, async (t) => {
    const checkout = await buildRelease(commit);
    const earlier: string = JSON.parse(readFileSync(join(checkout, 'agent/package.json'), 'utf8')).version;
    const bed = await Bed.open(t, 'oldest');
    const node = bed.node(1);
    const deployment = new Deployment(t, bed);
    await Promise.all([bed.start(node), deployment.package(version)]);
    deployment.describe([node], { prometheus: false, variables: { bramble_version: '0.1.0' } });
    const client = `BRAMBLE_SERVERS=${node.address} BRAMBLE_KEY_FILE=/etc/bramble/cluster.key bramble`;
    const serves = async (expected: string): Promise<void> => {
      t.is(await bed.on(node, 'dpkg-query --show bramble'), `bramble\t${expected}\n`);
      t.true((await bed.on(node, `${client} status --json`)).includes(`"version":"${expected}"`));
      t.is(await bed.on(node, `${client} lock door -- bramble kv get greeting`), 'hello\n');
    };

    deployment.usePlaybooks(join(checkout, 'ansible'), { isEarlier: true });
    await deployment.succeed('site.yml', '-e', `bramble_packages=${join(checkout, 'dist')}`);
    await bed.on(node, `${client} kv put greeting hello`);
    await serves(earlier);
    // The version does not distinguish a release from the builds that follow it.
    const running = () => bed.on(node, 'cksum </proc/$(systemctl show -p MainPID --value bramble)/exe');
    const released = await running();

    deployment.usePlaybooks(PLAYBOOKS);
    await deployment.succeed('upgrade.yml');
    await serves(version);
    t.not(await running(), released);
    await deployment.succeed('site.yml');
    await deployment.succeed('rollback.yml');
    await serves(earlier);
    t.is(await running(), released);
  });
}
