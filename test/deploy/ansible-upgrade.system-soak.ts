// Upgrades a node that an earlier release set up, with that release's own package and playbooks. Both releases called
// themselves 0.1.0, and the inventory says so.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { CACHE, ROOT } from '../../deploy/build/places.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import type { Teardown } from '../support/processes.ts';
import { RELEASES } from '../support/releases.ts';

const { version } = identityOfCheckout();

/** Returns a checkout of the release, with its package in dist/. It shares this checkout's dependencies by hard links. */
function buildRelease(t: Teardown, commit: string): string {
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, `${commit}-`));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const script = 'git archive "$0" | tar -x -C "$1" && cp --archive --link node_modules "$1"';
  execFileSync('sh', ['-c', script, commit, folder], { cwd: ROOT });
  const flags = existsSync(join(folder, 'deploy/container')) ? ['--no-image'] : [];
  execFileSync(process.execPath, ['deploy/build/main.ts', '--arch', process.arch, ...flags], { cwd: folder });
  return folder;
}

for (const commit of Object.keys(RELEASES)) {
  test.serial(`upgrade.yml: upgrades the package of ${commit}, and rollback.yml returns to it`, async (t) => {
    const checkout = buildRelease(t, commit);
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

    deployment.usePlaybooks(PLAYBOOKS);
    await deployment.succeed('upgrade.yml');
    await serves(version);
    await deployment.succeed('site.yml');
    await deployment.succeed('rollback.yml');
    await serves(earlier);
  });
}
