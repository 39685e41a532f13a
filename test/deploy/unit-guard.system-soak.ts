// `--unit` with a service that does its best to outlive its lease.

import type { TestNode } from '../support/nodes/bed.ts';
import { WAIT_TIMEOUT_MS } from '../support/processes.ts';
import {
  bed,
  census,
  holderOf,
  nodes,
  onAll,
  otherThan,
  settled,
  step,
  until,
  useCluster,
  watch,
} from './folders/cluster.ts';
import type { Service } from './folders/services.ts';

const SERVICE = { program: 'stubborn', lock: 'app', unit: 'bramble-failover@app' } as Service;
const ENABLE = 'bramble failover enable app --unit nickname --ttl 15s --grace 4s --stop-timeout 5s';

/** systemd restarts it for ever, and leaves a child behind, which writes a file after SIGTERM. Its stop command hangs while /run/hangs exists. */
const FILES = {
  'app.service': `[Unit]\nStartLimitIntervalSec=0\n[Service]\nUser=pi\nRestart=always\nRestartSec=1s\nKillMode=process
TimeoutStopSec=infinity\nExecStart=/bin/sh -c "[ ! -e /run/fails ] || exit 7; setsid lingering & exec stubborn 1d"
ExecStop=/bin/sh -c "[ ! -e /run/hangs ] || sleep 1d"\n[Install]\nWantedBy=multi-user.target\nAlias=nickname.service`,
  'app.socket':
    '[Socket]\nListenStream=7950\nTriggerLimitIntervalSec=1min\nTriggerLimitBurst=3\n[Install]\nWantedBy=sockets.target',
  'app.timer': '[Timer]\nOnActiveSec=0\nAccuracySec=1us',
  'dependent.service':
    '[Unit]\nRequires=app.service\nAfter=app.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\nExecStop=/bin/sh -c "while [ -e /run/waits ]; do sleep 0.2; done"',
};

const installApp = (node: TestNode): Promise<string> =>
  bed.on(
    node,
    `set -e; cp /usr/bin/sleep /usr/local/bin/stubborn; cd /etc/systemd/system
    printf '%s\\n' '#!/bin/sh' 'trap "sleep 0.3; touch /tmp/flushed; exit" TERM; stubborn 1d & wait' | install /dev/stdin /usr/local/bin/lingering
    ${Object.entries(FILES)
      .map(([name, text]) => `echo '${text}' >${name}`)
      .join('\n')}
    systemctl enable --now app.socket app.service`,
  );

const shows = (node: TestNode, line: string, text: string): Promise<string> =>
  until(`${line} shows "${text}"`, () => bed.on(node, `${line} | grep '${text}'`));

useCluster(['iputils-arping'], installApp);

step('enable takes a running unit over, and a repeated command leaves it running', async (t) => {
  for (const node of nodes) await bed.on(node, ENABLE);
  watch([SERVICE]);
  await settled();
  const holder = await holderOf(SERVICE);
  const before = await bed.on(holder, 'systemctl show --property=InvocationID app');
  await bed.on(holder, ENABLE);
  t.regex(
    (await bed.ssh(holder, 'bramble failover enable other --unit app')).stderr,
    /already runs under "app"/,
  );
  t.regex((await bed.ssh(holder, 'bramble elect other --unit app')).stderr, /another bramble process/);
  t.is(await bed.on(holder, 'systemctl show --property=InvocationID app'), before);
  t.regex(await bed.on(holder, 'bramble failover show app'), / --unit app\.service$/m);
  t.regex(await bed.on(holder, 'bramble inventory'), /unit"?: "?app/);
});

step('nothing starts the unit on a standby, which can still take over', async (t) => {
  const holder = await holderOf(SERVICE);
  const standby = otherThan(holder);
  await bed.on(
    standby,
    `set -e; systemctl start app dependent app.timer; bash -c ': </dev/tcp/127.0.0.1/7950'`,
  );
  await shows(standby, 'journalctl --unit=app', 'held-by-this-node');
  await shows(standby, 'systemctl is-active app.socket', 'failed');
  await bed.on(holder, `bramble move app ${standby.name}`);
  t.is(await holderOf(SERVICE, holder), standby);
  t.is((await bed.ssh(standby, 'systemctl is-active app.socket')).stdout, 'active\n');
  await settled();
});

step('the holder keeps the unit through a restart and a crash, and passes it on after a stop', async (t) => {
  const holder = await holderOf(SERVICE);
  await bed.on(
    holder,
    'systemctl stop app.socket app.timer; systemctl restart app && systemctl kill --signal=KILL app',
  );
  await shows(holder, 'systemctl show --property=NRestarts app', '=1');
  await settled();
  t.is(await holderOf(SERVICE), holder);
  await bed.on(holder, 'systemctl stop app');
  await holderOf(SERVICE, holder);
  await settled();
});

for (const [fault, heal] of [
  ['stop', 'start'],
  ['freeze', 'thaw'],
  ['kill --signal=KILL', 'start'],
])
  step(
    `after systemctl ${fault} of bramble, the unit is gone in time although its stop command hangs`,
    async (t) => {
      const holder = await holderOf(SERVICE);
      await bed.ssh(holder, `touch /run/hangs; systemctl ${fault} ${SERVICE.unit}`);
      const next = await holderOf(SERVICE, holder);
      await bed.on(holder, 'rm /run/hangs; systemctl start app');
      t.deepEqual(census.nodesOf('stubborn'), [next.name]);
      await bed.on(holder, `systemctl ${heal} ${SERVICE.unit}`);
      await settled();
    },
  );

for (const fault of ['restart', 'kill --signal=KILL'])
  step(
    `after systemctl ${fault} of bramble, all processes stop cleanly although a dependent unit hangs`,
    async (t) => {
      const holder = await holderOf(SERVICE);
      await bed.ssh(
        holder,
        `rm /tmp/flushed; touch /run/waits; systemctl start dependent; systemctl ${fault} ${SERVICE.unit}`,
      );
      await holderOf(SERVICE, holder);
      t.like(await bed.ssh(holder, 'rm /run/waits /tmp/flushed'), { code: 0 });
      await settled();
    },
  );

step('a standby restores a removed guard, and is not ready without its unit', async () => {
  const standby = otherThan(await holderOf(SERVICE));
  await bed.on(standby, 'systemctl stop app.socket app.timer; systemctl revert app');
  await shows(standby, 'systemctl show --property=ExecCondition app', 'bramble-leases');
  await bed.on(standby, 'mv /etc/systemd/system/app.service /srv; systemctl daemon-reload');
  await shows(
    standby,
    'bramble status',
    `${standby.name} is not ready: unit app.service cannot run: systemd has no such unit`,
  );
  await bed.on(standby, 'mv /srv/app.service /etc/systemd/system; systemctl daemon-reload');
  await settled();
});

step('an idle standby and its agent do not start systemctl, and still notice a change', async () => {
  const holder = await holderOf(SERVICE);
  const standby = otherThan(holder);
  await bed.on(
    standby,
    `set -e; cp /usr/bin/systemctl /usr/lib/systemctl
    printf '%s\\n' '#!/bin/sh' 'logger --tag counted -- "$*"; exec /usr/lib/systemctl "$@"' | install /dev/stdin /usr/bin/systemctl`,
  );
  const count = '$(journalctl --quiet --identifier=counted | wc -l)';
  const untilIdle = () =>
    until(
      'an inspection passes without systemctl',
      () => bed.on(standby, `before=${count}; sleep 12; [ ${count} = $before ]`),
      3 * WAIT_TIMEOUT_MS,
    );
  await untilIdle();
  await bed.on(standby, `systemctl stop ${SERVICE.unit}`);
  await shows(
    standby,
    `journalctl --identifier=counted | sed '0,/stop bramble/d'`,
    'show.*bramble-failover@app',
  );
  await bed.on(standby, `systemctl start ${SERVICE.unit}`);
  await settled();
  await untilIdle();
  await bed.on(
    standby,
    'mv /usr/lib/systemctl /usr/bin; mv /etc/systemd/system/app.service /srv; systemctl mask app',
  );
  await shows(holder, 'bramble status', 'it is masked');
  await bed.on(standby, 'mv /srv/app.service /etc/systemd/system; systemctl daemon-reload');
  await settled();
});

step('a holder gives the unit up if someone stops the unit that enforces its lease', async () => {
  const holder = await holderOf(SERVICE);
  await bed.on(holder, 'systemctl stop lease-of-app');
  await holderOf(SERVICE, holder, 2 * WAIT_TIMEOUT_MS);
  // With those of the other steps, `status` would report the crashes for an hour.
  for (const record of ['crash@', 'failures'])
    await bed.ssh(holder, `bramble kv delete --prefix _bramble/life-cycles/app@${record}`);
  await settled();
});

step('a unit that systemd restarts for ever is reported as failing, with its exit code', async () => {
  await onAll('touch /run/fails');
  await bed.ssh(await holderOf(SERVICE), 'systemctl restart app');
  await shows(nodes[0]!, 'bramble status', 'has failed at .* with exit code 7');
  await onAll('rm /run/fails');
  // If the start has also failed on both standbys, `status` says so until the owner ends that report.
  const holder = await holderOf(SERVICE);
  await bed.ssh(holder, 'bramble kv delete --prefix _bramble/life-cycles/app@unstarted@');
  await settled();
});

step('disable leaves the unit and its socket off, and prints the command that restores them', async (t) => {
  const outputs = await onAll('bramble failover disable app');
  t.deepEqual(census.nodesOf('stubborn'), []);
  const states = 'systemctl is-enabled app app.socket | xargs';
  t.is(await bed.on(nodes[0]!, states), 'disabled disabled\n');
  t.regex(outputs[0]!, /enable --now app\.socket app\.service/);
  await bed.on(nodes[0]!, /off at boot.* run: (.*)/.exec(outputs[0]!)![1]!);
  t.is(await bed.on(nodes[0]!, states), 'enabled enabled\n');
  t.is(await holderOf(SERVICE), nodes[0]!);
});

step('elect in a terminal leaves its guard, which disable removes', async (t) => {
  const node = nodes[0]!;
  await bed.on(
    node,
    'systemctl stop app.socket app; pkill stubborn; bramble elect trial --unit app >trial.log 2>&1 & echo $! >pid',
  );
  await shows(node, 'systemctl is-active app', '^active');
  t.regex(await bed.on(node, 'bramble failover disable trial 2>&1; echo $?'), /keeps its guard.*\n1\n$/s);
  await bed.on(node, 'kill $(cat pid); tail --pid=$(cat pid) -f /dev/null; systemctl start app');
  t.deepEqual(census.nodesOf('stubborn'), []);
  await bed.on(node, 'bramble failover disable trial && systemctl start app');
  t.is(await holderOf(SERVICE), node);
});

step('an inventory’s entry adopts the unit, and a second run changes nothing', async (t) => {
  const declaration = {
    host: 'pi1',
    isDryRun: false,
    vip: [],
    work: [],
    failover: [{ name: 'declared', unit: 'app' }],
  };
  const apply = `echo '${JSON.stringify(declaration)}' | bramble apply-units`;
  for (const node of nodes) {
    await bed.on(node, `${apply} && systemctl start bramble-failover@declared`);
    await shows(node, 'cat /run/bramble-failover/declared/state', 'holding\\|standby');
  }
  await settled();
  t.like(JSON.parse(await bed.on(nodes[0]!, apply)), [{ isChanged: false }]);
  t.is(await bed.on(nodes[1]!, 'systemctl is-enabled app app.socket'), 'enabled\nenabled\n');
  t.regex(
    (await bed.ssh(nodes[0]!, apply.replace('declared', 'second'))).stderr,
    /already runs under "declared"/,
  );
});

step('removing bramble leaves the unit off, and prints the command that restores it', async (t) => {
  const node = otherThan(await holderOf(SERVICE));
  const stateAfterBoot = async (): Promise<string> => {
    await bed.powerOff(node);
    await bed.start(node);
    return (await bed.ssh(node, 'systemctl is-system-running --wait >/dev/null; systemctl is-active app'))
      .stdout;
  };
  const output = await bed.on(node, 'dpkg --remove bramble 2>&1');
  t.is(await stateAfterBoot(), 'inactive\n');
  t.is(await bed.on(node, `find /etc/systemd/system -name '*guard*'`), '');
  census.excused = node.name;
  await bed.on(node, /off at boot.* run: (.*)/.exec(output)![1]!);
  t.is(await stateAfterBoot(), 'active\n');
});
