// Runs a cluster's life cycle with the playbooks, on systemd nodes over SSH: setup, upgrade, rollback, membership changes,
// repair, fault injection and removal. Each test continues from the state that the previous one left.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import anyTest, { type TestFn } from 'ava';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import { type Client, connect } from '#core/index.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { Deployment, problems } from '../support/nodes/deployment.ts';
import { eventually } from '../support/processes.ts';

const PLAYBOOK_MS_MAX = 15 * 60_000;
const FIRST = identityOfCheckout().version;
const BROKEN = '99.0.0';
/** Identifies the next build, which has the same version. ansible-upgrade.system-soak.ts changes the version. */
const NEXT_WRITES = CLUSTER_VERSION + 1;

interface Stage {
  bed: Bed;
  deployment: Deployment;
  nodes: readonly [TestNode, TestNode, TestNode, TestNode];
}

const test = anyTest as TestFn<Stage>;
const undos: (() => Promise<void> | void)[] = [];
let stage: Stage;

test.before(async (t) => {
  t.timeout(PLAYBOOK_MS_MAX);
  const teardown = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };
  const bed = await Bed.open(teardown);
  const nodes = [bed.node(1), bed.node(2), bed.node(3), bed.node(4)] as const;
  const deployment = new Deployment(teardown, bed);
  // The broken version passes the check before an upgrade, and then exits at once.
  const broken = join(deployment.folder, 'broken');
  writeFileSync(
    broken,
    '#!/bin/sh\n[ "$1" = version ] && exit\necho "this version is broken" >&2\nexit 1\n',
    { mode: 0o755 },
  );
  await deployment.package(FIRST);
  await deployment.package(BROKEN, { program: broken });
  await Promise.all(nodes.slice(0, 3).map((node) => bed.start(node)));
  deployment.describe(nodes.slice(0, 3));
  stage = { bed, deployment, nodes };
});

test.beforeEach((t) => {
  t.timeout(PLAYBOOK_MS_MAX);
  t.context = stage;
});

test.after.always(async () => {
  for (const undo of undos.reverse()) await undo();
});

/** Waits until exactly these are members, vote and can be reached. */
async function untilMembers({ deployment }: Stage, wanted: readonly string[]): Promise<void> {
  let seen = '';
  const agree = async (): Promise<boolean> => {
    const { stdout, stderr } = await deployment.start(['members', 'list', '--json']).ended;
    const lines = stdout.toString().split('\n').filter(Boolean);
    const all = lines.map((line) => JSON.parse(line) as { id: string; voter: boolean; reachable: boolean });
    seen = `${stdout}${stderr}`;
    return (
      wanted.join() === all.map(({ id, voter, reachable }) => (voter && reachable ? id : `(${id})`)).join()
    );
  };
  await eventually(agree, `the members are ${wanted}`).catch((error: Error) => {
    throw new Error(`${error.message}; last seen: ${seen}`);
  });
}

async function versions({ bed }: Stage, nodes: readonly TestNode[]): Promise<string[]> {
  const shown = await Promise.all(nodes.map((node) => bed.on(node, 'dpkg-query --show bramble')));
  return shown.map((line) => line.trim().split('\t')[1] ?? '');
}

test.serial('site.yml: creates a cluster from three fresh nodes', async (t) => {
  const { bed, deployment, nodes } = t.context;
  const checked = await deployment.play('site.yml', '--check');
  t.is(checked.code, 0, problems(checked));
  t.not((await bed.ssh(nodes[0], 'test -e /usr/bin/bramble')).code, 0, '--check changes nothing');

  const played = await deployment.play('site.yml');
  t.is(played.code, 0, problems(played));
  t.notRegex(checked.output, /is running/);
  const ending = played.output.slice(played.output.lastIndexOf('TASK ['));
  for (const step of [
    `Console: http://${nodes[0].address}:7710`,
    deployment.tokenFile,
    `ansible-playbook -i ${deployment.inventory} faults.yml`,
    'bramble fault add delay --node pi3',
  ])
    t.true(ending.includes(step), `${step} is in ${ending}`);
  const { code, stdout } = await deployment.start(['status']).ended;
  t.log(stdout.toString());
  t.is(code, 0);
  await untilMembers(t.context, ['pi1', 'pi2', 'pi3']);
  t.is(await bed.on(nodes[0], 'stat -c %a:%U /etc/bramble/cluster.key'), '600:bramble\n');

  // The gateway listens only on loopback, and the agent reports its health.
  const ask = (port: number, path: string): string =>
    `exec 3<>/dev/tcp/127.0.0.1/${port}; printf 'GET ${path} HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3`;
  t.regex(await bed.on(nodes[0], `bash -c "${ask(7780, '/v1/kv')}"`), /401 Unauthorized/);
  t.regex(
    await bed.on(nodes[0], 'cat /etc/bramble/agent.env'),
    /^BRAMBLE_GATEWAY=http:\/\/127\.0\.0\.1:7780$/m,
  );
  const metrics = async (): Promise<string> =>
    (await fetch(`http://${nodes[0].address}:7710/metrics`)).text();
  await eventually(
    async () => /^bramble_gateway_up\{.*\} 1$/m.test(await metrics()),
    'the agent sees the gateway',
  );
});

test.serial('site.yml: changes nothing the second time', async (t) => {
  const played = await t.context.deployment.play('site.yml');
  t.is(played.code, 0, problems(played));
  t.deepEqual(played.changed, { pi1: 0, pi2: 0, pi3: 0 }, played.output.replace(/^ok: .*\n/gm, ''));
});

/** Appends records sequentially until `over` returns true, and returns the outcomes. */
async function appendUntil(client: Client, log: string, over: () => boolean) {
  const acknowledged: { text: string; offset: number }[] = [];
  const failed: string[] = [];
  let slowestMs = 0;
  for (let number = 0; !over(); number++) {
    const text = `record ${number}\n`;
    const since = performance.now();
    try {
      acknowledged.push({ text, offset: (await client.append(log, text)).offset });
    } catch (error) {
      failed.push(`${text}: ${(error as Error).message}`);
    }
    slowestMs = Math.max(slowestMs, performance.now() - since);
    await sleep(20);
  }
  return { acknowledged, failed, slowestMs };
}

/** The highest cluster version that each running server supports. */
async function supported({ deployment }: Stage): Promise<unknown> {
  const { stdout } = await deployment.start(['cluster-version', '--json']).ended;
  return (JSON.parse(stdout.toString()) as { supported: unknown }).supported;
}

const allThree = (version: number) => ({ pi1: version, pi2: version, pi3: version });

test.serial('upgrade.yml: no request fails during a rolling upgrade to another build', async (t) => {
  const { deployment } = t.context;
  const { servers, clientKey: keyFile } = deployment;
  const client = await connect({ servers, keyFile, timeoutMs: 60_000 });
  t.teardown(() => client.close());
  await client.logs.create('upgrade');
  await deployment.package(FIRST, { clusterVersionMax: NEXT_WRITES });
  const checked = await deployment.play('upgrade.yml', '--check');
  t.is(checked.code, 0, problems(checked));
  let over = false;
  const appended = appendUntil(client, 'upgrade', () => over);
  const played = await deployment.play('upgrade.yml');
  over = true;
  const { acknowledged, failed, slowestMs } = await appended;
  t.is(played.code, 0, problems(played));
  t.deepEqual(await supported(t.context), allThree(NEXT_WRITES));
  t.log(
    `${acknowledged.length} appends meanwhile, ${failed.length} failed; the slowest took ${Math.round(slowestMs)} ms`,
  );
  t.deepEqual(failed, []);
  const { records } = await client.read('upgrade', { limit: 1_000_000 });
  t.deepEqual(
    records.map(({ text, offset }) => ({ text, offset })),
    acknowledged,
    'each record is stored exactly once',
  );
});

test.serial('rollback.yml: reverts all nodes in one run', async (t) => {
  const { deployment } = t.context;
  await deployment.succeed('rollback.yml');
  t.deepEqual(await supported(t.context), allThree(CLUSTER_VERSION));
  await deployment.package(FIRST);
});

test.serial(
  'upgrade.yml: stops at the first node that does not become ready; rollback.yml repairs it',
  async (t) => {
    const { deployment, nodes } = t.context;
    const broken = ['-e', `bramble_version=${BROKEN}`, '-e', 'bramble_patience=5'];
    const stopped = await deployment.play('upgrade.yml', ...broken);
    t.not(stopped.code, 0);
    t.regex(stopped.output, /pi1 is not ready/);
    t.regex(stopped.output, /this version is broken/, 'it reports the cause');
    t.deepEqual(await versions(t.context, nodes.slice(0, 3)), [BROKEN, FIRST, FIRST]);

    const repaired = await deployment.play('rollback.yml');
    t.is(repaired.code, 0, problems(repaired));
    t.deepEqual(await versions(t.context, nodes.slice(0, 3)), [FIRST, FIRST, FIRST]);
    await untilMembers(t.context, ['pi1', 'pi2', 'pi3']);
  },
);

test.serial('site.yml: a fourth node joins, and then one leaves, as the inventory says', async (t) => {
  const { bed, deployment, nodes } = t.context;
  const [one, two, three, four] = nodes;
  await bed.start(four);
  const stays = [one, two, four];
  deployment.describe(stays);
  const played = await deployment.play('site.yml');
  t.is(played.code, 0, problems(played));
  await untilMembers(t.context, ['pi1', 'pi2', 'pi4']);
  await bed.cutPower(three);
});

test.serial('site.yml: a node that has lost its disk comes back', async (t) => {
  const { bed, deployment, nodes } = t.context;
  const [, two] = nodes;
  await deployment.start(['kv', 'put', 'kept', 'yes']).ended;
  await bed.cutPower(two);
  await bed.wipe(two);
  await bed.start(two);
  deployment.disconnect();
  const played = await deployment.play('site.yml');
  t.is(played.code, 0, problems(played));
  await untilMembers(t.context, ['pi1', 'pi2', 'pi4']);
});

/** A query's values by node, from the Prometheus on the first node. */
async function query({ nodes }: Stage, expression: string): Promise<Record<string, number>> {
  const url = `http://${nodes[0].address}:9090/api/v1/query?query=${encodeURIComponent(expression)}`;
  const answer = (await (await fetch(url)).json()) as {
    data: { result: { metric: { node: string }; value: [number, string] }[] };
  };
  return Object.fromEntries(answer.data.result.map(({ metric, value }) => [metric.node, Number(value[1])]));
}

test.serial(
  'faults.yml: the cluster survives; a fault is visible in Prometheus, and does not outlive its agent',
  async (t) => {
    const { bed, deployment, nodes } = t.context;
    const [, two] = nodes;
    const played = await deployment.play('faults.yml', '-e', 'bramble_chaos=8s bramble_unattended_seconds=5');
    t.is(played.code, 0, problems(played));
    t.regex(played.output, /\d+ appends were acknowledged\. The logs have each once/);
    t.regex(played.output, /No alert has begun to fire|These alerts have fired/);
    t.notRegex(await bed.on(two, 'bramble log list'), /demonstration/);
    t.regex(played.output, /Linearizable: no acknowledged write was lost/);

    const agents = { BRAMBLE_AGENTS: `${two.address}:7710`, BRAMBLE_AGENT_TOKEN_FILE: deployment.tokenFile };
    const cut = ['fault', 'add', 'partition', '--node', 'pi2', '--ttl', '10m'];
    const { code, stderr } = await deployment.start(cut, { environment: agents }).ended;
    t.is(code, 0, stderr);
    t.regex(await bed.on(two, 'nft list ruleset'), /bramble/);
    await eventually(
      async () =>
        (await query(t.context, 'max by (node) (bramble_fault_active{kind="partition"})')).pi2 === 1,
      'Prometheus knows of the partition',
    );
    await bed.on(two, 'systemctl kill --signal=KILL --kill-who=main bramble-agent');
    await eventually(
      async () => !/bramble/.test(await bed.on(two, 'nft list ruleset')),
      'the partition is over',
    );
    await untilMembers(t.context, ['pi1', 'pi2', 'pi4']);
  },
);

/** The round-trip time to pi1 minus that to pi4, as the node's agent reports them. */
async function detourMs(node: TestNode): Promise<number> {
  const metrics = await (await fetch(`http://${node.address}:7710/metrics`)).text();
  const [there, other] = ['pi1', 'pi4'].map((peer) => {
    const line = new RegExp(`^bramble_peer_round_trip_seconds\\{.*peer="${peer}".*\\} (.*)$`, 'm');
    return Number(line.exec(metrics)?.[1]);
  }) as [number, number];
  return Math.round((there - other) * 1_000);
}

// The node gets a kernel of its own, which has netem.
test.serial(
  'the deployed agent injects a measurable delay with netem, which does not outlive it',
  async (t) => {
    const { bed, deployment, nodes } = t.context;
    const [, two] = nodes;
    deployment.disconnect();
    await bed.restartAs([two], 'uml');
    t.teardown(() => bed.restartAs([two], 'container'));
    const isReady = async () =>
      (await fetch(`http://${two.address}:7710/readyz`).catch(() => null))?.ok === true;
    await eventually(async () => (await isReady()) || sleep(1_000, false), 'pi2 is ready', PLAYBOOK_MS_MAX);

    const agents = { BRAMBLE_AGENTS: `${two.address}:7710`, BRAMBLE_AGENT_TOKEN_FILE: deployment.tokenFile };
    const path = ['--node', 'pi2', '--peer', 'pi1', '--direction', 'out'];
    const delay = ['fault', 'add', 'delay', ...path, '--delay', '400ms', '--ttl', '10m'];
    const { code, stderr } = await deployment.start(delay, { environment: agents }).ended;
    t.is(code, 0, stderr);
    await eventually(async () => (await detourMs(two)) > 250, 'the latency to pi1 rises');
    const cut = ['fault', 'add', 'partition', '--node', 'pi2', '--peer', 'pi4', '--direction', 'out'];
    t.is((await deployment.start(cut, { environment: agents }).ended).code, 0);
    t.regex(
      await bed.on(two, 'tc qdisc show dev eth0'),
      /loss 100%/,
      'tc replaces nft, which this kernel lacks',
    );
    await bed.on(two, 'systemctl kill --signal=KILL --kill-who=main bramble-agent');
    await eventually(
      async () => !(await bed.on(two, '/usr/sbin/tc qdisc show dev eth0')).includes('netem'),
      'the delay is over',
    );
  },
);

test.serial('reset.yml: leaves nothing of bramble', async (t) => {
  const { bed, deployment, nodes } = t.context;
  const [one, two, , four] = nodes;
  await untilMembers(t.context, ['pi1', 'pi2', 'pi4']);
  const played = await deployment.play('reset.yml', '-e', 'reset_confirmed=yes');
  t.is(played.code, 0, problems(played));
  const left = [
    'find / -xdev -path /proc -prune -o -path /sys -prune -o -name "*bramble*" -print',
    'getent passwd bramble bramble-agent',
    'ps -e -o comm= | grep -e bramble -e prometheus',
    'nft list tables | grep bramble',
  ].join('; ');
  for (const node of [one, two, four]) t.is(await bed.on(node, `${left}; true`), '', node.name);
});
