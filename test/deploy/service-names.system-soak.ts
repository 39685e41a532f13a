// What the commands know about the units of this node and of the others.

import { parse } from 'yaml';
import { bed, nodes, step, until, useCluster } from './folders/cluster.ts';

const APP = '[Service]\nUser=pi\nExecStart=/usr/bin/sleep 1d';
const run = (at: number, line: string): Promise<string> => bed.on(nodes[at]!, line);
const shows = (at: number, line: string, text: string): Promise<string> =>
  until(`${line} shows "${text}"`, () => run(at, `${line} | grep -F '${text}'`));
const onTerminal = (line: string): string => `script -qec '${line}' /dev/null`;

useCluster(['iputils-arping'], (node) =>
  bed.on(
    node,
    `echo '${APP}' >/etc/systemd/system/app.service; install -d -o pi /srv/app; echo 1 >/srv/app/note`,
  ),
);

step('the commands accept the name of an address’s unit, and terminals show it', async (t) => {
  const address = bed.node(43).address;
  const title = `app (${address})`;
  for (const at of [0, 1])
    await run(at, `bramble vip enable ${address} --unit app --folder /srv/app --check true`);
  await run(0, 'bramble folder init app /srv/app');
  await shows(2, 'bramble status', 'standby: pi2');
  t.true((await run(2, onTerminal('bramble move app pi2'))).includes(`${title} runs on pi2.`));
  t.like(JSON.parse(await run(0, 'bramble move app pi2 --json')), { name: address });
  t.like(JSON.parse(await run(0, 'bramble check-health app.service --json')), {
    unit: `bramble-vip@${address}.service`,
  });
  t.regex(await run(0, 'bramble folder history app'), /this-node/);
  await run(0, 'bramble folder restore app this-node');
  for (const line of ['bramble status', 'bramble doctor || true']) {
    t.true((await run(2, onTerminal(line))).includes(title), line);
    t.false((await run(2, line)).includes(title), line);
  }

  for (const at of [0, 1]) await run(at, `systemctl stop bramble-vip@${address}`);
  await shows(2, onTerminal('bramble status'), `no node holds the virtual address ${title}`);
  t.is(await run(2, 'bramble folder export app copy && cat copy/note'), '1\n');
  for (const at of [0, 1]) await run(at, 'bramble failover disable app');
  t.like(JSON.parse(await run(0, 'bramble folder delete app --json')), { name: `vip-${address}` });
});

step(
  'another folder, a mistyped name and a move to a node on which the start fails are reported',
  async (t) => {
    const enable = `bramble vip enable ${bed.node(44).address} --unit app`;
    const refusal = (command: string): Promise<string> => run(0, `! bramble ${command} 2>&1`);
    for (const at of [0, 1]) await run(at, 'rm -r /srv/app; install -d -o pi /srv/app');
    await run(0, `echo 2 >/srv/app/note; ${enable} --folder /srv/app --first`);
    await shows(0, 'systemctl show --property=ActiveState app', '=active');
    t.regex(
      await run(2, `mkdir /srv/other; ${enable} --folder /srv/other 2>&1`),
      /here, but \/srv\/app on pi1/,
    );
    await run(2, 'bramble failover disable app');

    t.regex(await refusal('failover show ap'), /which has .*\.service \(app\)/);
    t.regex(await refusal('folder restore ap last-save'), /Check the name in bramble status/);
    t.regex(await refusal('move ap'), /no service has that name/);

    await run(
      1,
      `set -e; printf '[Service]\\nExecStartPre=sh -c "! sleep 3"\\n' >>/etc/systemd/system/app.service
    systemctl daemon-reload; ${enable} --folder /srv/app`,
    );
    await shows(0, 'bramble status', 'standby: pi2');
    t.regex(await refusal('move app pi2'), /it now runs on pi1. It has failed on pi2/);
    for (const at of [1, 0]) await run(at, 'bramble failover disable app');
  },
);

step('the inventory has the failing worker of another node, or warns that it lacks it', async (t) => {
  const settings = 'WORK_LOG=missing\nWORK_COMMAND=/missing';
  for (const at of [0, 1])
    await run(
      at,
      `echo '${settings}' | install -D -m 600 /dev/stdin /etc/bramble/work/sum.env; systemctl enable --now bramble-work@sum`,
    );
  await shows(2, 'bramble inventory 2>&1', 'To get the entry of sum, run this command on pi2.');
  await until('two nodes have the entry', () =>
    run(0, 'bramble inventory | grep -c bramble_workers | grep -x 2'),
  );
  const { hosts } = parse(await run(0, 'bramble inventory')).all.children.bramble;
  t.like(hosts.pi2.bramble_workers, [{ name: 'sum', log: 'missing' }]);
});
