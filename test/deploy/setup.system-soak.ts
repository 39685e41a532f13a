// What the tutorial lacks: mistakes and interruptions of `init` and `join`, firewalls, the failures of an address's holder,
// and the oldest supported Debian and ansible-core. Each test continues with the cluster of the one before.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { VipObserver } from '../../bench/vip-observer.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { ansibleFolder } from '../support/ansible.ts';
import { packageFor, programFor } from '../support/build.ts';
import { type Answer, answerOf } from '../support/nodes/answer.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { Deployment } from '../support/nodes/deployment.ts';
import { cachedImage, nodeImage } from '../support/nodes/image.ts';
import { manualSteps } from '../support/nodes/laptop.ts';
import { eventually, Scope, temporaryFolder } from '../support/processes.ts';

const TIMEOUT_MS = 20 * 60_000;
const PACKAGES = ['dnsmasq', 'bind9-dnsutils', 'iputils-arping', 'nftables'];
const JOIN_PI2 = 'ssh pi1 sudo bramble invite | ssh pi2 sudo bramble join';
const JOIN_PI3 = 'ssh pi2 sudo bramble invite | ssh pi3 sudo bramble join';
const OPEN_FIREWALL = 'nft delete table inet owner';
const firewall = (rules: string): string =>
  `echo 'table inet owner { chain input { type filter hook input priority 0; ${rules}; }; }' | nft -f -`;

const suite = new Scope();
let bed: Bed;
let nodes: [TestNode, TestNode, TestNode];
let deployment: Deployment;
let observer: VipObserver;
let vip: string;
/** Runs a line of shell on this machine, as on the owner's laptop. */
let laptop: (line: string) => Promise<Answer>;

const onAll = (line: string): Promise<string[]> => Promise.all(nodes.map((node) => bed.on(node, line)));
const agentText = ({ address }: TestNode, path: string): Promise<string> =>
  fetch(`http://${address}:7710${path}`)
    .then((response) => response.text())
    .catch(() => '');

async function succeed(line: string): Promise<string> {
  const { code, stdout, stderr } = await laptop(line);
  if (code !== 0) throw new Error(`"${line}" ended with ${code}: ${stdout}${stderr}`);
  return stdout + stderr;
}

async function members(): Promise<string> {
  return (await bed.on(nodes[0], 'bramble members list')).match(/^pi\d/gm)!.sort().join();
}

/** Waits until a node other than `former` has the address and responds to queries. */
async function holder(former?: TestNode): Promise<TestNode> {
  observer.responder = null;
  await eventually(
    () => observer.responder !== former?.name && observer.holders().join() === observer.responder,
    'a node serves the address',
  );
  return nodes.find(({ name }) => name === observer.responder)!;
}

async function allCampaign(): Promise<void> {
  const waiters = async () =>
    JSON.parse((await laptop(`bramble lock list vip-${vip} --json`)).stdout || '{}').waiters;
  await eventually(async () => (await waiters())?.length === 2, 'two nodes stand by');
}

test.before(async (t) => {
  t.timeout(TIMEOUT_MS);
  process.env.PATH = `${await ansibleFolder('oldest')}:${process.env.PATH}`;
  bed = await Bed.open(suite, 'oldest');
  nodes = [bed.node(1), bed.node(2), bed.node(3)];
  vip = bed.node(43).address;
  deployment = new Deployment(suite, bed);
  const image = await nodeImage('oldest');
  const script = join(ROOT, 'test/support/nodes/packages.sh');
  const tools = await cachedImage([basename(image), ...PACKAGES].join('+'), script, image, ...PACKAGES);
  const packages = [await packageFor(deployment.packages), ...globSync(`${tools}/*.deb`)];
  await Promise.all(nodes.map((node) => bed.start(node)));
  for (const { address } of nodes)
    execFileSync('scp', ['-q', ...bed.sshOptions, ...packages, `pi@${address}:`]);
  await onAll(`mkdir /etc/dnsmasq.d; printf 'local=/example.org/\\ntxt-record=example.org,%s\\n' $(hostname) >/etc/dnsmasq.d/test
    dpkg --install ~pi/*.deb && rm ~pi/*.deb && systemctl start dnsmasq`);
  const networks = new Map<string, number>();
  for (const node of nodes) networks.set(node.name, await bed.enterNetwork(node));
  observer = new VipObserver(vip, networks);
  suite.teardown(() => observer.stop());
  const profile = `export XDG_CONFIG_HOME=${temporaryFolder(suite)}
    bramble() { ${await programFor()} "$@"; }
    ssh() { host=${bed.controller}\${1#pi}; shift; command ssh ${bed.sshOptions.join(' ')} "pi@$host" "$@"; }`;
  laptop = (line) => answerOf('sh', ['-c', `${profile}\n${line}`]);
});

test.after.always(suite.close);

test.serial('init explains mistakes, starts a cluster, and completes an interrupted run', async (t) => {
  t.timeout(TIMEOUT_MS);
  const [pi1] = nodes;
  t.regex((await laptop('ssh pi1 bramble init')).stderr, /needs root/);
  t.regex((await laptop(JOIN_PI2)).stderr, /this machine is in no cluster/);
  await bed.on(pi1, 'touch /etc/bramble/gateway.key.new; mkdir /etc/bramble/tokens.json.new');
  t.regex((await laptop('ssh pi1 sudo bramble init')).stderr, /Cannot write \/etc\/bramble\/tokens.json/);
  const key = await bed.on(pi1, 'rmdir /etc/bramble/tokens.json.new; cat /etc/bramble/cluster.key');
  const output = await succeed('ssh pi1 sudo bramble init');
  t.log(output);
  t.true(output.includes(`http://${pi1.address}:7710/`));
  await succeed('ssh pi1 sudo bramble kv put greeting hello && ssh pi1 sudo bramble init');
  t.is(await bed.on(pi1, 'cat /etc/bramble/cluster.key'), key);
  t.regex((await laptop('ssh pi1 bramble status')).stderr, /only root can read/);
});

test.serial('a refused join names the cause, and changes neither the node nor the membership', async (t) => {
  t.timeout(TIMEOUT_MS);
  const [pi1, pi2] = nodes;
  t.regex((await laptop(`${JOIN_PI2} --node pi1`)).stderr, /already has a node named pi1/);
  for (const [node, cause] of [
    [pi2, /blocks UDP port 7700 of this machine/],
    [pi1, /no firewall blocks their UDP port/],
  ] as const) {
    await bed.on(node, firewall('iif lo accept; ct state established accept; udp dport 7700 drop'));
    t.regex((await laptop(JOIN_PI2)).stderr, cause);
    await bed.on(node, OPEN_FIREWALL);
  }
  await bed.on(pi2, 'bramble key new /etc/bramble/cluster.key');
  t.regex((await laptop(JOIN_PI2)).stderr, /belongs to another cluster/);
  t.is(await bed.on(pi2, 'rm /etc/bramble/cluster.key; ls /etc/bramble'), '');
  t.is(await members(), 'pi1');
});

test.serial('nodes and a laptop join, also after a power cut, and all nodes learn of them', async (t) => {
  t.timeout(TIMEOUT_MS);
  const [pi1, , pi3] = nodes;
  const output = await succeed(JOIN_PI2);
  t.log(output);
  t.regex(output, /is a secret.*two nodes tolerate no failure/s);
  const interrupted = laptop(JOIN_PI3);
  await bed.on(pi3, 'until test -d /var/lib/bramble/wal; do sleep 0.1; done');
  await bed.cutPower(pi3);
  await bed.start(pi3);
  await interrupted;
  t.regex(await succeed(JOIN_PI3), /pi1, pi2, pi3 \(1 may fail\)/);
  await succeed('ssh pi1 sudo bramble invite --client | bramble join');
  t.regex((await bed.ssh(pi1, 'bramble invite --client | bramble join')).stderr, /root already uses/);
  t.is((await succeed('bramble status')).match(/^pi\d .* yes$/gm)?.length, 3);
  for (const node of nodes) {
    const agents = async () => new Set((await agentText(node, '/api/status')).match(/[\d.]+:7710/g));
    await eventually(async () => (await agents()).size === 3, `the agent of ${node.name} knows all agents`);
  }

  // The first node started alone. Its clients now work without its server, which recovers from the others.
  await bed.on(pi1, 'systemctl stop bramble; rm -r /var/lib/bramble/*');
  t.is(await bed.on(pi1, 'bramble kv get greeting'), 'hello\n');
  const ready = `python3 -c "import urllib.request as r; r.urlopen('http://127.0.0.1:7780/v1/ready')"`;
  await eventually(async () => (await bed.ssh(pi1, ready)).code === 0, 'the gateway reaches the leader');
  t.regex(await succeed('ssh pi3 sudo bramble invite | ssh pi1 sudo bramble join'), /1 may fail/);
});

test.serial('doctor names ufw on both sides, and its commands or the manual’s open the ports', async (t) => {
  t.timeout(TIMEOUT_MS);
  const [, pi2, pi3] = nodes;
  const printed = async (node: TestNode, command: string) =>
    (await bed.ssh(node, `bramble ${command}`)).stdout;
  const shows = (node: TestNode, command: string, pattern: RegExp) =>
    eventually(async () => pattern.test(await printed(node, command)), `${command} shows ${pattern}`);
  await bed.on(pi3, 'apt-get install --yes --no-install-recommends ufw');
  const fromManual = manualSteps('operations/firewall.md', 'ufw allow').map((line) =>
    line.replace('192.168.1.', pi3.address.replace(/\d+$/, '')),
  );
  for (const followsManual of [false, true]) {
    await bed.on(pi3, 'ufw --force reset && ufw allow 22/tcp && ufw --force enable');
    await shows(pi2, 'doctor', /^(wrong|warning) +members: pi3 .*\n.*(firewall|doctor on pi3)/m);
    const found = await printed(pi3, 'doctor');
    t.regex(found, /^warning +firewall: ufw blocks 7700\/udp .*, 7710\/tcp /m);
    await bed.on(pi3, (followsManual ? fromManual : found.match(/^ {2,}sudo .*/gm)!).join('\n'));
    t.notRegex(await printed(pi3, 'doctor'), /firewall:/);
    await shows(pi2, 'status', /^pi3 .* yes$/m);
  }
  await bed.on(pi3, 'ufw disable');
});

test.serial('vip refuses the address of this node, of a member and of a foreign machine', async (t) => {
  t.timeout(TIMEOUT_MS);
  const refusal = async (address: string) => (await bed.ssh(nodes[0], `bramble vip ${address}`)).stderr;
  t.regex(await refusal(nodes[0].address), /this machine’s own address on eth0/);
  t.regex(await refusal(nodes[1].address), /the address of pi2/);
  t.regex(await refusal(bed.controller), /the machine with the MAC address \S+ already has it/);
});

test.serial('the address moves after each failure, and never has two holders', async (t) => {
  t.timeout(TIMEOUT_MS);
  const recipe = readFileSync(join(ROOT, 'docs/recipes/virtual-ip.md'), 'utf8');
  await onAll(/^sudo mkdir[^`]+/m.exec(recipe)![0].replaceAll('192.168.1.53', vip));
  const unit = `bramble-vip@${vip}`;
  const partition = firewall(`iif eth0 ip saddr { ${nodes.map(({ address }) => address)} } drop`);
  for (const [name, fault, repair] of [
    ['stop', `systemctl stop ${unit}`, `systemctl start ${unit}`],
    ['kill', `systemctl kill --signal=KILL ${unit}`, 'true'],
    ['freeze', `systemctl kill --signal=STOP ${unit}`, `systemctl kill --signal=CONT ${unit}`],
    ['service stops', 'systemctl stop dnsmasq', 'systemctl start dnsmasq'],
    ['partition', partition, OPEN_FIREWALL],
  ] as const) {
    await allCampaign();
    const former = await holder();
    observer.takeOutageMs();
    await bed.on(former, fault);
    await holder(former);
    t.log(`${name}: outage of ${Math.round(observer.takeOutageMs())} ms`);
    await bed.on(former, repair);
  }
  await allCampaign();
  const last = await holder();
  const others = nodes.filter((node) => node !== last);
  const reports = async (value: number) =>
    new RegExp(`^bramble_vip_held.*"${vip}".* ${value}$`, 'm').test(await agentText(last, '/metrics'));
  await eventually(() => reports(1), 'the holder’s agent reports the address');
  for (const node of others) await bed.on(node, 'systemctl stop bramble');
  await eventually(
    async () => observer.holders().length === 0 && reports(0),
    'a minority gives the address up',
  );
  for (const node of others) await bed.on(node, 'systemctl start bramble');
  await holder();
  t.log(
    `${observer.samples} samples`,
    await bed.on(last, `journalctl _SYSTEMD_UNIT=${unit}.service --output=cat`),
  );
  t.is(observer.overlapMs, 0);
});

test.serial('site.yml adopts the cluster with its data, its secrets and its address', async (t) => {
  t.timeout(TIMEOUT_MS);
  const state = 'cd /etc/bramble; sha256sum *.key *.json *.token client.env; stat -c "%n %U:%G %a" *.*';
  const before = await onAll(state);
  const check = String.raw`dig @127.0.0.1 example.org TXT | grep -q "$(hostname)" && test '\"' = "\\\""`;
  deployment.describe(nodes, {
    prometheus: false,
    variables: { bramble_vips: [{ address: vip, check, check_failures: 2 }] },
  });
  await deployment.succeed('site.yml');
  const after = await onAll(state);
  for (const [index, text] of before.entries())
    t.deepEqual(
      text.split('\n').filter((line) => !after[index]!.includes(line)),
      [],
    );
  t.is(String((await deployment.start(['kv', 'get', 'greeting']).ended).stdout), 'hello\n');
  t.is(await succeed('bramble kv get greeting'), 'hello\n');
  const environment = await bed.on(
    await holder(),
    `cat /proc/$(systemctl show -P MainPID bramble-vip@${vip})/environ`,
  );
  t.true(environment.split('\0').includes(`BRAMBLE_CHECK=${check}`));
});
