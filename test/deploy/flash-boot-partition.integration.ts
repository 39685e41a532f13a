// Runs `--boot-partition` as on a laptop: with no program on the PATH, and with the platform name of macOS or Windows.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const INVENTORY = `\ufeff
bramble:
  hosts:
    node1.local:
  vars:
    ansible_user: admin
    bramble_authorized_keys: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}
    bramble_wifi_name: "on"
    bramble_wifi_country: "no"
    bramble_wifi_password: correct horse
`.replaceAll('\n', '\r\n');

const SCRIPT =
  'systemd.run=/boot/firstrun.sh systemd.run_success_action=reboot systemd.unit=kernel-command-line.target';

function setUp(t: ExecutionContext, files: Readonly<Record<string, string>>, platform = 'darwin') {
  const folder = temporaryFolder(t);
  const boot = join(folder, 'boot fs');
  mkdirSync(boot);
  for (const [name, content] of Object.entries(files)) writeFileSync(join(boot, name), content);
  writeFileSync(join(folder, 'hosts.yml'), INVENTORY);
  const preload = `data:text/javascript,Object.defineProperty(process,'platform',{value:'${platform}'})`;
  const args = ['--import', preload, join(ROOT, 'deploy/flash/main.ts'), '--inventory', 'hosts.yml'];
  return {
    flash: (...flags: readonly string[]) =>
      startProgram(
        t,
        process.execPath,
        [...args, '--node', 'node1.local', '--boot-partition', 'boot fs', ...flags],
        {
          folder,
          environment: { PATH: folder },
        },
      ).ended,
    snapshot: (): Record<string, string> =>
      Object.fromEntries(readdirSync(boot).map((name) => [name, readFileSync(join(boot, name), 'utf8')])),
  };
}

for (const platform of ['darwin', 'win32']) {
  test(`--boot-partition on ${platform}: replaces Raspberry Pi Imager's settings, idempotently`, async (t) => {
    const cmdline = `rootwait cfg80211.ieee80211_regdom=GB ds=nocloud;i=rpi-imager-1 ${SCRIPT}\r\n`;
    const stock = { 'cmdline.txt': cmdline, 'config.txt': 'arm_64bit=1\n', 'user-data': 'hostname: other\n' };
    const { flash, snapshot } = setUp(t, stock, platform);
    const { code, stderr } = await flash();
    t.is(code, 0, stderr);
    const files = snapshot();
    const read = (name: string) => parse(files[name] as string, { version: '1.1' });
    t.is(
      Object.keys(files).sort().join(' '),
      'cmdline.txt config.txt meta-data network-config ssh user-data',
    );
    t.is(read('user-data').hostname, 'node1');
    for (const group of ['video', 'gpio', 'i2c'])
      t.true(read('user-data').users[0].groups.split(',').includes(group));
    const { wlan0 } = read('network-config').network.wifis;
    t.like(wlan0, { dhcp4: true, 'regulatory-domain': 'NO' });
    t.deepEqual(Object.keys(wlan0['access-points']), ['on']);
    const instanceId = read('meta-data')['instance-id'];
    t.is(files['cmdline.txt'], `rootwait cfg80211.ieee80211_regdom=NO ds=nocloud;i=${instanceId}\n`);
    t.is((await flash()).code, 0);
    t.deepEqual(snapshot(), files);
  });
}

test('--boot-partition: adds the Wi-Fi country to a stock kernel command line, once', async (t) => {
  const { flash, snapshot } = setUp(t, { 'cmdline.txt': 'rootwait resize\r\n', 'user-data': '' });
  for (let run = 0; run < 2; run++) {
    t.is((await flash()).code, 0);
    t.is(snapshot()['cmdline.txt'], 'rootwait resize cfg80211.ieee80211_regdom=NO\n');
  }
});

test('--boot-partition: Bookworm gets one script, and a competing file gets a warning', async (t) => {
  const { flash, snapshot } = setUp(t, { 'cmdline.txt': `rootwait ${SCRIPT}`, 'userconf.txt': 'other:x' });
  t.regex((await flash()).stderr, /^Warning: .* has userconf\.txt.*\nDone: node1/);
  t.is(
    snapshot()['cmdline.txt'],
    `rootwait cfg80211.ieee80211_regdom=NO ${SCRIPT.replace('/boot/', '/boot/firmware/')}\n`,
  );
  t.regex(snapshot()['firstrun.sh'] as string, /^for group in .* video .* gpio i2c /m);
});

test('--boot-partition: refuses another folder, a missing folder and --device', async (t) => {
  const { flash, snapshot } = setUp(t, { 'photo.jpg': '' });
  t.regex((await flash()).stderr, /has no cmdline\.txt/);
  t.regex((await flash('--boot-partition', 'missing')).stderr, /is not a folder/);
  t.is((await flash('--device', 'card.img')).code, 2);
  t.deepEqual(snapshot(), { 'photo.jpg': '' });
});
