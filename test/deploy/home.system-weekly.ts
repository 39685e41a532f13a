// The life of a cluster at home, by the manual: three Debian 13 nodes with NetworkManager, DHCP, Avahi and a sudo
// password. The test logs how many commands the owner types for each step, and checks all data after each.

import { globSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import {
  boot,
  host,
  NAMES,
  type Home as Network,
  on,
  onAll,
  openHome,
  playSite,
  replaceRouter,
  subnetOf,
  until,
} from '../support/nodes/home.ts';
import { manualSteps } from '../support/nodes/laptop.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { eventually, Scope } from '../support/processes.ts';

const TIMEOUT_MS = 30 * 60_000;
const UNITS = 'bramble bramble-agent bramble-gateway';

interface Home extends Network {
  readonly t: ExecutionContext;
  readonly releasedPackage: string;
  /** Each finished step has written a key and a record. */
  readonly steps: string[];
}

async function install(home: Home, deb: string, names = NAMES): Promise<void> {
  const [command] = manualSteps('install.md', 'apt install');
  const one = async (name: string): Promise<void> => {
    // The manual's pattern would also match an earlier copy, and apt takes the last of several files.
    await on(home, name, 'rm -f ~pi/bramble_*.deb');
    await home.laptop.type(`scp ${deb} ${name}:${basename(deb)}`);
    // A build between two releases has the version of the earlier one.
    await home.laptop.type(`ssh -t ${name} '${command} --yes --reinstall --allow-downgrades'`);
    home.t.is(await on(home, name, 'dpkg-query --show bramble'), `bramble\t${basename(deb).split('_')[1]}\n`);
  };
  await Promise.all(names.map(one));
}

/** Checks the members and the data of all earlier steps on every node, and adds some. */
async function finishStep(home: Home, step: string): Promise<void> {
  const { t, laptop, steps } = home;
  const commands = laptop.takeCommands();
  t.log(`${step}: ${commands.length} command(s)\n${commands.join('\n')}`);
  const expected = NAMES.map((name) => `${name} ${host(home, name).address}:7700 true true`).join();
  await eventually(async () => {
    const { members = [] } = JSON.parse((await laptop.run('bramble status --json')).stdout || '{}');
    const rows = members.map((each: Record<string, unknown>) =>
      [each.id, each.address, each.voter, each.reachable].join(' '),
    );
    return rows.sort().join() === expected;
  }, `after "${step}", the members are ${expected}`);
  t.like(
    await laptop.run(
      `bramble kv put step/${steps.length} '${step}' && bramble append file_0 '${step}' --lock files`,
    ),
    {
      code: 0,
    },
  );
  steps.push(step);
  for (const name of NAMES) {
    const gets = steps.map((_, index) => `bramble kv get step/${index}`).join(' && ');
    t.is(await on(home, name, gets), `${steps.join('\n')}\n`);
    await until(home, name, `grep -qF '${step}' /var/lib/bramble/files/file_0`);
    const file = await on(home, name, 'cat /var/lib/bramble/files/file_0');
    t.is(file.replaceAll('\n', ''), steps.join(''));
  }
}

async function joinLaptop({ laptop }: Home): Promise<void> {
  for (const line of manualSteps('tutorial.md', 'invite --client')) await laptop.type(line);
}

/** pi3 keeps the host name of a new Raspberry Pi. */
async function form(home: Home, initFlags = ''): Promise<void> {
  await on(
    home,
    'pi3',
    'hostname raspberrypi; echo raspberrypi >/etc/hostname; echo 127.0.1.1 raspberrypi >>/etc/hosts',
  );
  const lines = ['bramble init', 'sudo bramble join'].flatMap((text) => manualSteps('tutorial.md', text));
  for (const line of lines) {
    const flags = line.includes('pi3') ? '--node pi3' : line.endsWith('init') ? initFlags : '';
    await home.laptop.type(`${line} ${flags}`.trim());
  }
}

async function checkClientName(home: Home): Promise<void> {
  const job = 'bramble once nightly --every 1s -- bramble lock list --json && bramble once list --json';
  home.t.regex(await on(home, 'pi3', job), /"client":"pi3".*"node":"pi3"/s);
}

async function injectFault(home: Home): Promise<void> {
  const { t, laptop } = home;
  await until(home, 'pi1', `test $(grep -c :7710 /etc/bramble/agent.json) = 4 && bramble fault list`);
  const [partition] = manualSteps('tutorial.md', 'fault add');
  t.regex(await laptop.type(partition!.replace('pi3', 'pi1')), /nft.*pi1/);
  await until(home, 'pi1', 'bramble doctor | grep -q "pi1 is cut off"');
  t.regex(await on(home, 'pi2', 'bramble fault list'), /pi1/);
  await on(home, 'pi2', 'bramble fault clear');
  t.not((await laptop.run(`bramble fault clear --agents ${host(home, 'pi1').address}`)).code, 0);
}

/** pi1 is switched off until the others have moved. */
async function move(home: Home): Promise<void> {
  const { t, bed, laptop } = home;
  const vip = bed.node(43).address;
  await onAll(home, `systemctl enable --now bramble-vip@${vip}`);
  await bed.cutPower(host(home, 'pi1'));
  await replaceRouter(home, ['pi2', 'pi3']);
  const advice = `sudo bramble init --listen ${host(home, 'pi2').address}`;
  for (const command of ['doctor', 'init'])
    t.true((await laptop.run(`ssh -t pi2 sudo bramble ${command}`)).stdout.includes(advice), command);
  await until(home, 'pi2', `journalctl -u bramble | grep -qF '${advice}'`);
  t.regex((await laptop.run('bramble status --timeout 1s')).stderr, /new addresses.*bramble join/);

  const [example] = manualSteps('operations/new-addresses.md', '--listen');
  const moveNode = (name: string) =>
    laptop.type(example!.replace('pi1', name).replace(/[\d.]+$/, host(home, name).address));
  const first = await moveNode('pi2');
  t.log(first);
  t.regex(
    first,
    /Not found yet: pi1, pi3.*invite --client.*outside this node’s new subnet.*only on the other nodes that print this warning.* &&\n/s,
  );
  await bed.cutPower(host(home, 'pi2'));
  await boot(home, 'pi2');
  await until(home, 'pi2', 'systemctl is-active bramble && systemctl is-active bramble-move');
  t.regex(await moveNode('pi3'), /pi3 has moved/);
  // The units restart now at a higher priority, and can stall a login for longer than the default TTL.
  t.regex(
    await on(home, 'pi3', 'bramble lock door --ttl 30s -- bramble doctor 2>&1; true'),
    /switch pi1 on.* run sudo bramble doctor/,
  );
  await boot(home, 'pi1');
  t.true(
    (await laptop.run('ssh -t pi1 sudo bramble doctor')).stdout.includes(
      `--listen ${host(home, 'pi1').address}`,
    ),
  );
  t.regex(await moveNode('pi1'), /pi1 has moved/);
  await joinLaptop(home);
  const old = subnetOf(bed.controller);
  for (const name of NAMES) {
    await until(home, name, `! grep -rF ${old}. /etc/bramble && test ! -e /etc/bramble/moving`);
    await until(
      home,
      name,
      `test $(bramble fault list 2>&1 | wc -l) = 1 && ! systemctl is-active ${UNITS} | grep -vx active`,
    );
    await until(
      home,
      name,
      `python3 -c "import urllib.request as r; r.urlopen('http://127.0.0.1:7780/v1/ready')"`,
    );
  }
  await onAll(home, `systemctl disable --now bramble-vip@${vip}`);
}

/** pi5 boots from a copy of pi3's SD card. */
async function refuseClone(home: Home): Promise<void> {
  const { t, bed, laptop } = home;
  const clone = host(home, 'pi5');
  await boot(home, 'pi5');
  for (const name of ['pi3', 'pi5']) await bed.cutPower(host(home, name));
  await bed.copyDisk(host(home, 'pi3'), clone);
  await Promise.all([boot(home, 'pi3'), boot(home, 'pi5')]);
  await until(home, 'pi3', 'systemctl is-active bramble');
  const files = 'cat /etc/bramble/*.json; ls /etc/bramble';
  const before = await on(home, 'pi5', files);
  const { stdout: diagnosis } = await laptop.run('ssh -t pi5 sudo bramble doctor');
  t.regex(diagnosis, /disk is a clone: it is set up as pi3.*apt purge bramble/s);
  t.notRegex(diagnosis, /init --listen/);
  const { code, stdout } = await laptop.run(`ssh -t pi5 sudo bramble init --listen ${clone.address}`);
  t.is(code, 1);
  t.regex(stdout, /Cannot move pi3: pi3 responds at.*purge deletes.*bramble backup/s);
  t.is(await on(home, 'pi5', files), before);
  await bed.cutPower(clone);
}

/** Every unit of the previous release must start on the files that this release has written. */
async function rollBack(home: Home): Promise<void> {
  const restart = `systemctl restart ${UNITS} && bramble follow-members && bramble lock door -- true`;
  for (const deb of [home.releasedPackage, home.package]) {
    await install(home, deb, ['pi3']);
    await on(home, 'pi3', restart);
  }
  home.laptop.takeCommands();
}

/** pi4 stands for a NAS. */
async function copyBackups(home: Home): Promise<void> {
  const { laptop } = home;
  await boot(home, 'pi4');
  await on(home, 'pi4', 'chown -R pi: ~pi');
  const enable = `ssh -t pi1 sudo bramble auto-backup enable --copy-to pi@${host(home, 'pi4').address}:bramble`;
  const [line] = /restrict,\S+ ssh-ed25519 \S+/.exec(await laptop.type(enable, 1))!;
  writeFileSync(join(laptop.folder, 'key.pub'), `${line}\n`);
  await laptop.type(`ssh pi4 'cat >>.ssh/authorized_keys' <key.pub`);
  await laptop.type(enable);
}

async function addMonitoring(home: Home): Promise<void> {
  const [print, ...rest] = manualSteps('tutorial.md', 'bramble inventory').filter((line) => line !== 'cd ..');
  await home.laptop.type(print!);
  await playSite(home, rest);
  const query = `http://127.0.0.1:9090/api/v1/query?query=sum(bramble_has_leader)`;
  await until(
    home,
    'pi1',
    `python3 -c "import urllib.request as r; print(r.urlopen('${query}').read())" | grep -q '"3"'`,
  );
}

async function restore(home: Home): Promise<void> {
  const { bed, laptop } = home;
  await on(home, 'pi1', 'systemctl start bramble-backup');
  // Since site.yml, the other nodes copy their backups too.
  const newest = (await on(home, 'pi4', 'ls ~pi/bramble/*-pi1-*.backup | tail -1')).trim();
  home.deployment.disconnect();
  for (const name of NAMES) {
    await bed.cutPower(host(home, name));
    await bed.wipe(host(home, name));
  }
  await Promise.all(NAMES.map((name) => boot(home, name)));
  await install(home, home.package);
  await laptop.type(`scp pi4:${newest} last.backup`);
  await laptop.type('scp last.backup pi1:');
  await form(home, '--restore last.backup');
  // The restored cluster has new keys.
  await laptop.type('mv bramble bramble.old');
  await joinLaptop(home);
}

for (const isUpgraded of [false, true]) {
  const title = isUpgraded ? 'a cluster that the previous release set up' : 'a new cluster';
  test.serial(
    `${title} keeps its data through a fault, a new router, Ansible and the loss of all nodes`,
    async (t) => {
      t.timeout(TIMEOUT_MS);
      const scope = new Scope();
      t.teardown(scope.close);
      const releasedPackage = globSync(join(await buildRelease(PREVIOUS_RELEASE.commit), 'dist/*.deb'))[0]!;
      const home: Home = { ...(await openHome(scope)), t, releasedPackage, steps: [] };
      await install(home, isUpgraded ? releasedPackage : home.package);
      await form(home);
      await joinLaptop(home);
      await finishStep(home, 'form the cluster');
      if (isUpgraded) {
        await install(home, home.package);
        await finishStep(home, 'upgrade');
      } else await checkClientName(home);
      await injectFault(home);
      await finishStep(home, 'inject a fault');
      await move(home);
      await finishStep(home, 'move to another subnet');
      // A new cluster begins at a version that the previous release cannot read.
      await (isUpgraded ? rollBack(home) : refuseClone(home));
      await copyBackups(home);
      await finishStep(home, 'copy backups elsewhere');
      await addMonitoring(home);
      await checkClientName(home);
      await finishStep(home, 'add monitoring');
      await restore(home);
      await finishStep(home, 'restore after the loss of all nodes');
    },
  );
}
