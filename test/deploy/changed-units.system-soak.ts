// An owner changes a running service on two nodes, makes mistakes, and follows the warnings.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { cachedImage, nodeImage } from '../support/nodes/image.ts';
import { eventually, shared, temporaryFolder } from '../support/processes.ts';

const setUp = shared(test, async (scope) => {
  const bed = await Bed.open(scope);
  const image = await nodeImage();
  const script = join(ROOT, 'test/support/nodes/packages.sh');
  const tools = await cachedImage(`${basename(image)}+iputils-arping`, script, image, 'iputils-arping');
  const packages = [await packageFor(temporaryFolder(scope)), ...globSync(`${tools}/*.deb`)];
  for (const node of [bed.node(1), bed.node(2)]) {
    await bed.start(node);
    execFileSync('scp', ['-q', ...bed.sshOptions, ...packages, `pi@${node.address}:`]);
    await bed.on(
      node,
      `set -e; dpkg --install ~pi/*.deb
      for name in wrong right third; do mkdir /srv/$name; echo $name ${node.name} >/srv/$name/data; done
      printf '[Service]\\nExecStart=sleep 1d\\n' >/etc/systemd/system/mosquitto.service`,
    );
  }
  await bed.on(bed.node(1), 'bramble init');
  await bed.on(bed.node(2), `echo '${(await bed.on(bed.node(1), 'bramble invite')).trim()}' | bramble join`);
  const { address } = bed.node(43);
  return { bed, address, unit: `bramble-vip@${address}` };
});

/** Resolves to stdout and stderr, in their order. */
const on = (index: number, line: string): Promise<string> =>
  setUp().bed.on(setUp().bed.node(index), `exec 2>&1; ${line}`);
const succeeds = (index: number, line: string): Promise<void> =>
  eventually(
    async () => (await setUp().bed.ssh(setUp().bed.node(index), `sleep 1; ${line}`)).code === 0,
    line,
  );
const serves = (index: number, folder: string, text: string): Promise<void> =>
  succeeds(index, `systemctl is-active mosquitto && grep '${text}' /srv/${folder}/data`);
const adviceIn = (output: string): string => /^Warning: .*: (sudo bramble .*)/m.exec(output)![1]!;
const SET = 'bramble failover set mosquitto';
const SHOW = 'bramble failover show mosquitto';

test.serial('a repeated enable keeps the settings that it omits', async (t) => {
  const enable = `bramble vip enable ${setUp().address}`;
  t.regex(
    await on(1, `${enable} --unit mosquitto --check true --folder /srv/right --folder /srv/wrong --first`),
    /^Warning: --folder is given more than once/,
  );
  await succeeds(1, 'bramble status | grep "folder saved"');
  const output = await on(1, `${enable} --prefer pi1`);
  t.regex(output, /^Keeping the saved .*folder/m);
  t.notRegex(output, /Warning/);
  await serves(1, 'wrong', 'wrong pi1');
  t.regex(await on(1, SHOW), /--check true --prefer pi1 --unit mosquitto --folder \/srv\/wrong$/m);
});

test.serial(
  'the manual’s commands keep the other settings, and restart the unit only for new ones',
  async (t) => {
    const [, block] = /```sh\n(sudo bramble failover set .*?)```/s.exec(
      readFileSync(join(ROOT, 'docs/recipes/maintain-service.md'), 'utf8'),
    )!;
    t.regex(await on(1, block!), /Restart .*\nUnset check\.\nThis was a dry run/);
    t.regex(await on(1, SHOW), /\d --prefer pi1 --unit mosquitto --folder \/srv\/wrong$/m);
    t.regex(await on(1, `${SET} --prefer pi1`), /^Nothing changes/m);
    await on(1, `sed -i /PREFER/d /etc/bramble/vip/${setUp().address}.env`);
    t.regex(await on(1, `${SET} --unset prefer`), /^Restart /m);
  },
);

test.serial(
  'set refuses what the unit would refuse, and repairs a unit that has refused its settings',
  async (t) => {
    for (const [flags, message] of [
      ['', /give a setting/],
      ['--unset chek', /no setting "chek"/],
      ['--unset ttl --ttl 9s', /both given and unset/],
      ['--unset unit', /--folder requires/],
      ['--unit missing', /no such unit/],
      ['--ttl 1s', /at least/],
      ['--interface eth9', /eth9/],
    ] as const)
      t.regex(await on(1, `! ${SET} ${flags}`), message);
    const { address, unit } = setUp();
    await on(1, `echo BRAMBLE_TTL=soon >>/etc/bramble/vip/${address}.env; systemctl restart ${unit}`);
    await succeeds(1, `systemctl is-failed ${unit}`);
    t.regex(await on(1, `${SET} --unset ttl`), /^Start /m);
    await serves(1, 'wrong', 'wrong pi1');
  },
);

test.serial(
  'the printed command brings a corrected folder’s files back after a standby has taken over',
  async (t) => {
    t.notRegex(await on(2, await on(1, SHOW)), /Warning/);
    await on(2, `${SET} --folder /srv/right`);
    const advice = adviceIn(await on(1, `${SET} --folder /srv/right`));
    await serves(2, 'right', 'wrong pi1');
    t.regex(await on(1, `! ${advice.replace('original-1', 'original-2')}`), /no version/);
    await on(1, `systemctl stop ${setUp().unit}; ${advice}`);
    await serves(2, 'right', 'right pi1');
  },
);

test.serial(
  'it also does so once the node has set them aside, and a stopped unit stays stopped',
  async (t) => {
    t.regex(
      await on(1, `${SET} --folder /srv/third && ! systemctl is-active ${setUp().unit}`),
      /stays stopped/,
    );
    const advice = adviceIn(await on(2, `${SET} --folder /srv/third`));
    await serves(2, 'third', 'right pi1');
    await on(2, advice);
    await serves(2, 'third', 'third pi2');
  },
);

test.serial('a change does not need the cluster', async (t) => {
  for (const index of [1, 2]) await on(index, 'systemctl stop bramble');
  t.regex(await on(1, `${SET} --folder /srv/right`), /did not respond.*folder restore/);
  t.regex(await on(1, 'bramble failover disable mosquitto.service'), /^Disabled bramble-vip@/);
});

test.serial('enable follows a restart by another command, but reports a unit that exits', async (t) => {
  const enableBeside = (name: string, action: string): Promise<string> =>
    on(
      1,
      `unit=bramble-failover@${name}; (until systemctl is-active -q $unit; do sleep 0.1; done; ${action} $unit) &
      bramble failover enable ${name} -- sleep 1d; echo "exit code $?"; wait`,
    );
  t.regex(await enableBeside('restarted', 'sleep 1; systemctl try-restart'), /exit code 0$/m);
  t.regex(await enableBeside('killed', 'systemctl kill --signal KILL'), /has exited.*\nexit code 1$/m);
});
