// The templates under systemd and `bramble once` under cron and a timer, on three nodes with the package.
// They are configured by hand and have no client.json, unlike the cached cluster, so their clients use loopback.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import test from 'ava';
import { packageFor } from '../support/build.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { eventually, temporaryFolder, WAIT_TIMEOUT_MS } from '../support/processes.ts';

const UNIT = 'bramble-failover@web';
const CLIENT = 'BRAMBLE_KEY_FILE=/etc/bramble/client.key bramble';

/** The job fails on its first attempt. Each node records its runs, and the exit code and output of `bramble once`. */
const INSTALL_CRON_JOB = String.raw`cat >/usr/local/bin/report <<'END'
#!/bin/sh
echo "$1 attempt $BRAMBLE_ATTEMPT" >>/var/tmp/runs
[ "$BRAMBLE_ATTEMPT" != 1 ]
END
chmod +x /usr/local/bin/report; touch /var/tmp/runs; mkdir -p /etc/cron.d
cat >/etc/cron.d/report <<'END'
BRAMBLE_KEY_FILE=/etc/bramble/client.key
* * * * * root m=$(date +\%R); out=$(bramble once report --every 1m -- /usr/local/bin/report $m 2>&1); echo "$m exit $? [$out]" >>/var/tmp/runs
END
apt-get install --yes --quiet=2 --no-install-recommends cron; systemctl start cron`;

/** The job's first attempt lasts until it is stopped, and then exits with 0. */
const INSTALL_TIMER = `cat >/usr/local/bin/invoices <<'END'
#!/bin/sh
trap 'exit 0' TERM
echo "$BRAMBLE_ATTEMPT" >>/var/tmp/attempts
[ "$BRAMBLE_ATTEMPT" != 1 ] || { sleep 600 & wait; }
END
chmod +x /usr/local/bin/invoices; touch /var/tmp/attempts
systemd-run --unit=invoices --on-calendar='*:*:0/5' --timer-property=AccuracySec=1ms --setenv=${CLIENT} once invoices --every 1mo -- /usr/local/bin/invoices`;

const undos: (() => Promise<void> | void)[] = [];
let bed: Bed;
let nodes: TestNode[];

const onAll = (line: string): Promise<string[]> => Promise.all(nodes.map((node) => bed.on(node, line)));

async function show(node: TestNode, property: string, unit = UNIT): Promise<string> {
  return (await bed.on(node, `systemctl show --property=${property} --value ${unit}`)).trim();
}

async function isServing({ address }: TestNode): Promise<boolean> {
  const request = { method: 'HEAD', signal: AbortSignal.timeout(2_000) };
  return (await fetch(`http://${address}:8080/`, request).catch(() => null))?.ok === true;
}

/** Waits until exactly one node serves, and it is not `former`. */
async function activeNode(former?: TestNode): Promise<TestNode> {
  let active: TestNode[] = [];
  const isSettled = async (): Promise<boolean> => {
    await pause(250);
    const serving = await Promise.all(nodes.map(isServing));
    active = nodes.filter((_node, index) => serving[index]);
    return active.length === 1 && active[0] !== former;
  };
  await eventually(isSettled, 'one node serves', 2 * WAIT_TIMEOUT_MS).catch(async (error: Error) => {
    const journals = await Promise.all(nodes.map((node) => bed.ssh(node, `journalctl -n 20 -u ${UNIT}`)));
    throw new Error([error.message, ...journals.map(({ stdout }) => stdout)].join('\n'));
  });
  return active[0]!;
}

async function twoStandbys(): Promise<void> {
  const list = (): Promise<string> => bed.on(nodes[0]!, `${CLIENT} lock list web --json`);
  await eventually(
    async () => JSON.parse((await list()) || '{}').waiters?.length === 2,
    'two nodes stand by',
  );
}

test.before(async (t) => {
  t.timeout(20 * 60_000, 'the image may have to be built first');
  const scope = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };
  bed = await Bed.open(scope);
  nodes = [1, 2, 3].map((index) => bed.node(index));
  await Promise.all(nodes.map((node) => bed.start(node)));
  const packaged = await packageFor(temporaryFolder(scope));
  for (const { address } of nodes)
    execFileSync('scp', ['-q', ...bed.sshOptions, packaged, `pi@${address}:bramble.deb`]);
  await onAll('dpkg --install ~pi/bramble.deb');
  const key = await bed.on(nodes[0]!, 'bramble key new new.key >/dev/null 2>&1; cat new.key');
  const peers = nodes.map(({ name, address }) => `${name}=${address}:7700`);
  const server = { listen: '0.0.0.0:7700', peers, keyFile: '/etc/bramble/cluster.key' };
  const configure = (node: TestNode): string => `set -e; cd /etc/bramble
    echo '${JSON.stringify({ ...server, node: node.name, advertise: `${node.address}:7700` })}' >server.json
    umask 077; printf %s '${key}' >cluster.key; chown bramble: cluster.key
    bramble key derive cluster.key client.key --role client
    systemctl enable --now bramble`;
  await Promise.all(nodes.map((node) => bed.on(node, configure(node))));
  await onAll(INSTALL_CRON_JOB);
});

test.after.always(async () => {
  for (const undo of undos.reverse()) await undo();
});

test.serial('the template: the recipe’s commands run the service on one node, without root', async (t) => {
  const page = readFileSync(new URL('../../docs/recipes/failover-service.md', import.meta.url), 'utf8');
  await onAll(/```sh\n(sudo mkdir [^`]+)```/.exec(page)![1]!);
  const active = await activeNode();
  await twoStandbys();
  const users = await onAll('ps -C python3 -o uid=; true');
  t.deepEqual(
    users.map((uid) => Number(uid) > 0),
    nodes.map((node) => node === active),
  );
});

// In these containers, each process has 2 MiB of private executable pages beyond the figures of the benchmarks.
test.serial(
  'the template: the wrapper and its watcher need less than 34 MiB of private memory',
  async (t) => {
    const active = await activeNode();
    const read = `for pid in $(pgrep -f 'elect we[b]'); do grep Anonymous /proc/$pid/smaps_rollup; done`;
    let sizesKiB: number[] = [];
    await eventually(async () => {
      await pause(1_000);
      sizesKiB = (await bed.on(active, read)).match(/\d+/g)!.map(Number);
      return sizesKiB[0]! + sizesKiB[1]! < 34 * 1_024;
    }, 'both have collected their startup garbage').finally(() => t.log(`${sizesKiB.join(' + ')} KiB`));
    t.is(sizesKiB.length, 2);
  },
);

test.serial('the template: a stopped unit and a killed wrapper hand the service over', async (t) => {
  const first = await activeNode();
  await bed.on(first, `systemctl stop ${UNIT}`);
  t.is(await show(first, 'Result'), 'success');
  const second = await activeNode(first);
  await bed.on(first, `systemctl start ${UNIT}`);
  await bed.on(second, `kill -KILL ${await show(second, 'MainPID')}`);
  await activeNode(second);
  await twoStandbys();
  t.is(await show(second, 'NRestarts'), '1');
  t.regex(await bed.on(second, `journalctl -u ${UNIT} --output=cat`), /bramble-failover@web.*KILL/);
});

test.serial('the template: an owner’s drop-in restarts after exit code 2, but not 78', async (t) => {
  // The changelog of 0.11.0 gives these lines, so nodes may have them.
  const dropIn =
    '[Service]\nUnsetEnvironment=BRAMBLE_UNIT\nRestartPreventExitStatus=\nRestartPreventExitStatus=78\n';
  const unit = 'bramble-failover@withdraws.service';
  await bed.on(
    nodes[0]!,
    `set -e; mkdir /etc/systemd/system/${unit}.d
    echo '${dropIn}' >/etc/systemd/system/${unit}.d/override.conf
    echo 'FAILOVER_COMMAND=sh -c "mkdir ran && exit 2; exit 78"' >/etc/bramble/failover/withdraws.env
    systemctl daemon-reload; systemctl start ${unit}`,
  );
  await eventually(async () => (await show(nodes[0]!, 'SubState', unit)) === 'failed', 'the unit gives up');
  t.is(await show(nodes[0]!, 'ExecMainStatus', unit), '78');
  t.is(await show(nodes[0]!, 'NRestarts', unit), '1');
  await bed.on(nodes[0]!, `rm -r /etc/systemd/system/${unit}.d`);
});

test.serial('cron: one node fails, a second repeats the job, and the third skips it silently', async (t) => {
  t.timeout(5 * 60_000, 'cron starts jobs once a minute');
  let runs: string[][] = [];
  const hasFullMinute = async (): Promise<boolean> => {
    await pause(3_000);
    const logs = await onAll('cat /var/tmp/runs');
    const minutes = logs[0]!.match(/^\S+(?= exit)/gm) ?? [];
    const minute = minutes.find((each) => logs.every((log) => log.includes(`${each} exit`)));
    runs = logs.map((log) => log.match(new RegExp(`(?<=^${minute} ).*`, 'gm')) ?? []);
    return minute !== undefined;
  };
  await eventually(hasFullMinute, 'cron has run on every node', 3 * WAIT_TIMEOUT_MS);
  await onAll('rm /etc/cron.d/report');
  const [failed, repeated, skipped] = runs.map((lines) => lines.join(', ')).sort();
  t.regex(failed!, /^attempt 1, exit 1 /);
  t.is(repeated, 'attempt 2, exit 0 []');
  t.is(skipped, 'exit 0 []');
});

test.serial(
  'a systemd timer: a job that exits with 0 when its unit stops is repeated by another node',
  async (t) => {
    await onAll(INSTALL_TIMER);
    const attempts = (): Promise<string[]> => onAll('cat /var/tmp/attempts');
    await eventually(async () => (await attempts()).includes('1\n'), 'the first attempt runs');
    await bed.on(nodes[(await attempts()).indexOf('1\n')]!, 'systemctl stop invoices.timer invoices.service');
    await eventually(
      async () => /1mo .* succeeded/.test(await bed.on(nodes[0]!, `${CLIENT} once list invoices`)),
      'the job has succeeded',
    );
    await onAll('systemctl stop invoices.timer; true');
    t.deepEqual((await attempts()).sort(), ['', '1\n', '2\n']);
  },
);

test.serial('the worker template: runs the recipe’s jobs, and a stop uses no attempt', async (t) => {
  const page = readFileSync(new URL('../../docs/recipes/work-queue.md', import.meta.url), 'utf8');
  const run = (line: string): Promise<string> => bed.on(nodes[0]!, line);
  await onAll(/```sh\n(sudo [^`]+)```/.exec(page)![1]!);
  await run(`${CLIENT} log create uploads; seq 1 20 | ${CLIENT} append uploads --lines`);
  t.is(
    await run(`${CLIENT} work wait uploads --name checksum --print checksums --quiet`),
    await run('for n in $(seq 1 20); do echo $n | sha256sum; done'),
  );

  await run(`printf 'WORK_LOG=uploads\\nWORK_COMMAND=sleep 600\\n' >/etc/bramble/work/slow.env`);
  for (let starts = 0; starts < 2; starts++) {
    await run(
      'systemctl start bramble-work@slow; until pgrep -u bramble-service -x sleep; do sleep 0.2; done',
    );
    t.regex(await run(`${CLIENT} work list --json | grep slow`), /"jobs":\[\{"offset":0,"attempt":1\}\]/);
    await run('systemctl stop bramble-work@slow');
    t.is(await show(nodes[0]!, 'Result', 'bramble-work@slow'), 'success');
  }
});

test.serial('the template: the service survives a 10 s outage of all servers', async (t) => {
  const active = await activeNode();
  const pid = await bed.on(active, 'pgrep python3');
  await onAll('systemctl kill --signal=STOP bramble; sleep 10; systemctl kill --signal=CONT bramble');
  await bed.on(active, `${CLIENT} kv put outage over --timeout 1m`);
  t.is(await bed.on(active, 'pgrep python3'), pid);
});

test.serial(
  'the template: a standby replaces a node that loses power, and removal stops the unit',
  async (t) => {
    t.timeout(5 * 60_000, 'the lease must expire');
    const first = await activeNode();
    await bed.cutPower(first);
    const second = await activeNode(first);
    await bed.on(second, 'dpkg --remove bramble');
    t.is(await bed.on(second, 'pgrep python3; find /etc/systemd -name "bramble-failover*"'), '');
    t.is(await bed.on(second, 'pgrep -u bramble-service; find /etc/systemd -name "bramble-work*"'), '');
  },
);
