// The recipes for a virtual address and a DNS filter, block by block, on Debian nodes with systemd, Avahi and keepalived.
// pi3 only votes. The nodes have no route to the internet, so their resolvers answer for example.com by themselves.
// test/service-manager/vip/vip.system-soak.ts covers takeovers, a dead upstream and an outage.
// Each test continues with the nodes of the one before, and the address is sampled throughout.

import test, { type ExecutionContext } from 'ava';
import { VipObserver } from '../../bench/vip-observer.ts';
import { readText } from '../../docs/tools/files.ts';
import { documentedVacancyMs } from '../support/lan.ts';
import type { Bed, TestNode } from '../support/nodes/bed.ts';
import { deployedCluster } from '../support/nodes/deployed-cluster.ts';
import { offerPackages } from '../support/nodes/repository.ts';
import { eventually, Scope } from '../support/processes.ts';

const TIMEOUT_MS = 20 * 60_000;
const PACKAGES = [
  'dnsmasq',
  'unbound',
  'dns-root-data',
  'bind9-host',
  'iputils-arping',
  'keepalived',
  'avahi-daemon',
  'avahi-utils',
  'curl',
];

const suite = new Scope();
let bed: Bed;
let pi1: TestNode;
let pi2: TestNode;
let pi3: TestNode;
let observer: VipObserver;
let vip: string;
let unit: string;
let file: string;

/** The first block of a recipe that contains `text`, with the nodes' subnet for the manual's. */
function block(page: string, text: string): string {
  const source = readText(`docs/recipes/${page}`);
  const found = [...source.matchAll(/^```sh\n(.*?)^```/gms)].find(([, code]) => code!.includes(text))![1]!;
  return `set -e\n${found.replaceAll('192.168.1.', vip.replace(/\d+$/, ''))}`;
}

/** The tutorial's dnsmasq, without the entries that the recipe moves into the shared list. */
function tutorialResolver(): string {
  const [, settings] = /^# home\.conf\n(.*?)^host-record/ms.exec(readText('docs/tutorial.md'))!;
  return `set -e; apt-get install dnsmasq bind9-host
    printf '${settings}' >/etc/dnsmasq.d/home.conf; systemctl restart dnsmasq\n`;
}

const onBoth = (line: string): Promise<string[]> => Promise.all([pi1, pi2].map((node) => bed.on(node, line)));
const heldBy = (name: string) =>
  eventually(() => observer.holders().join() === name, `"${name}" is the holder`);
const prints = (node: TestNode, line: string, pattern: RegExp) =>
  eventually(async () => pattern.test((await bed.ssh(node, line)).stdout), `${line} prints ${pattern}`);
const journal = (name: string): string => `journalctl --output=cat --unit=${name}`;
const resolves = () => prints(pi3, `host -t A nas.home.arpa ${vip}`, /nas.home.arpa has address \S+\.20$/m);

/** Runs steps during which a node always qualifies for the address. */
async function whileQualified(t: ExecutionContext, steps: () => Promise<unknown>): Promise<void> {
  observer.takeVacancyMs();
  await steps();
  const vacancyMs = observer.takeVacancyMs();
  t.log(`longest vacancy ${Math.round(vacancyMs)} ms, ${observer.samples} samples so far`);
  t.true(vacancyMs <= documentedVacancyMs());
}

function step(title: string, run: (t: ExecutionContext) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(TIMEOUT_MS);
    await run(t).catch(async (error: unknown) => {
      t.log(...(await onBoth(`${journal(`'bramble-*@*'`)} --unit=dns-list --lines=25`)));
      throw error;
    });
    t.is(observer.overlapMs, 0);
  });
}

test.before(async (t) => {
  t.timeout(TIMEOUT_MS);
  const cluster = await deployedCluster(suite);
  bed = cluster.bed;
  [pi1, pi2, pi3] = cluster.nodes;
  vip = bed.node(43).address;
  [unit, file] = [`bramble-vip@${vip}`, `/etc/bramble/vip/${vip}.env`];
  const networks = new Map<string, number>();
  const prepare = async (node: TestNode): Promise<void> => {
    await offerPackages(bed, node, PACKAGES);
    await bed.on(
      node,
      `set -e; ip route delete default
      echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes`,
    );
    networks.set(node.name, await bed.enterNetwork(node));
  };
  await Promise.all([pi1, pi2, pi3].map(prepare));
  await bed.on(pi3, 'apt-get install bind9-host curl');
  observer = new VipObserver(vip, networks, { sendsQueries: false });
  suite.teardown(() => observer.stop());
});

test.after.always(suite.close);

step('the recipe replaces keepalived, and serves the shared list with dnsmasq', async (t) => {
  const config = `vrrp_instance old {\n interface eth0\n virtual_router_id 53\n virtual_ipaddress {\n ${vip}\n }\n}`;
  await Promise.all([
    bed.on(
      pi1,
      `apt-get install keepalived; echo '${config}' >/etc/keepalived/keepalived.conf; systemctl start keepalived`,
    ),
    bed.on(pi2, 'apt-get install avahi-daemon avahi-utils'),
  ]);
  await onBoth(tutorialResolver() + block('dns-filter.md', 'apply-dns-list'));
  await onBoth(
    'echo address=/example.com/192.0.2.7 >/etc/dnsmasq.d/internet.conf; systemctl restart dnsmasq',
  );
  await heldBy('pi1');
  const { code, stdout, stderr } = await bed.ssh(pi1, block('dns-filter.md', 'vip enable'));
  t.log(stdout, stderr);
  t.is(code, 1);
  t.regex(stdout + stderr, /own address on eth0.*Installing iputils-arping.*stays enabled, and retries/s);
  await bed.on(pi1, 'systemctl disable --now keepalived');
  await whileQualified(t, () => prints(pi1, journal(unit), /^Holding/m));
  const output = await bed.on(pi2, block('dns-filter.md', 'vip enable'));
  t.log(output);
  t.regex(output, /\.env\.\nHealth check: host .*\nPreferred node: pi1 \(this is pi2\)\nStanding by/m);
  await bed.on(pi3, block('dns-filter.md', 'kv put'));
  await resolves();
  await prints(pi3, `host www.ads.example.com ${vip}`, /NXDOMAIN/);
  await bed.on(pi3, block('virtual-ip.md', 'localhost. 192.168.1.53'));
  t.is(await bed.on(pi1, `systemctl show --value --property=Slice ${unit}`), 'system.slice\n');
});

step('a faulty list is rejected, and one saved on Windows is applied', async () => {
  await bed.on(pi3, `bramble kv put dns/list '999.1.1.1.1 a/b'`);
  await prints(pi1, journal('dns-list'), /Invalid line 1/);
  await resolves();
  const list = String.raw`\357\273\277${vip.replace(/\d+$/, '20')} nas.home.arpa # NAS\r\n\r\n0.0.0.0 localhost new.example\r\n`;
  await bed.on(pi3, `bramble kv put dns/list "$(printf '${list}')"`);
  for (const { address } of [pi1, pi2]) await prints(pi3, `host new.example ${address}`, /NXDOMAIN/);
  await resolves();
});

/** The first command that `doctor` prints for the address, on a line of its own. */
async function advice(node: TestNode, finding: RegExp): Promise<string> {
  await prints(node, 'bramble doctor', finding);
  const { stdout } = await bed.ssh(node, 'bramble doctor');
  return /address: .*\n.*\n +sudo (.*)/.exec(stdout)![1]!;
}

const exports = (node: TestNode, series: string) =>
  prints(pi3, `curl -s http://${node.address}:7710/metrics`, new RegExp(`^${series}\\{.* 1$`, 'm'));

step(
  'with two nodes dead, doctor’s command restores DNS, and their return does not double the address',
  async (t) => {
    for (const node of [pi1, pi3]) {
      await bed.on(node, 'sync');
      await bed.cutPower(node);
    }
    await prints(pi2, `ip address show to ${vip} | wc -l`, /^0$/m);
    const add = await advice(pi2, /without a majority.*\n(.*\n)*wrong +leader/);
    t.log(await bed.on(pi2, 'bramble status; bramble doctor || true'));
    const runbook = readText('docs/operations/runbook.md');
    t.true(runbook.includes(add.replace(vip, '192.168.1.53').replace(/ dev .*/, ' dev eth0')));
    await prints(pi2, `ping -c 1 -W 1 ${vip}`, / 0 received/);
    await bed.on(pi2, add);
    await Promise.all([bed.start(pi1), bed.start(pi3)]);
    await resolves();
    await prints(pi1, journal(unit), /already has it/);
    t.deepEqual([observer.holders(), observer.overlapMs], [['pi2'], 0]);
    await exports(pi2, 'bramble_vip_pinned');
    // pi3 has no unit, so it knows as much as a laptop.
    const undo = await advice(pi3, /pi2 has the address permanently/);
    t.log(await bed.on(pi3, 'bramble status'));
    await bed.on(pi2, undo);
    await heldBy('pi1');
    await resolves();
  },
);

step('unbound serves the shared list too, and Avahi does not publish the address', async (t) => {
  const internet = `mkdir -p /etc/unbound/unbound.conf.d
    printf 'server:\\n local-zone: example.com static\\n' >/etc/unbound/unbound.conf.d/internet.conf\n`;
  // Avahi did publish the address that the owner added by hand.
  const since = `--since=@${Math.ceil(Date.now() / 1_000)}`;
  await bed.on(pi2, internet + block('dns-filter.md', 'install unbound'));
  await whileQualified(t, async () => {
    await bed.on(pi1, 'systemctl disable --now dns-list dnsmasq');
    await heldBy('pi2');
    await resolves();
    await prints(pi3, `host www.new.example ${vip}`, /NXDOMAIN/);
  });
  await prints(pi2, 'avahi-resolve -4 --name pi2.local', new RegExp(`\t${pi2.address}$`, 'm'));
  t.false((await bed.on(pi2, `${journal('avahi-daemon')} ${since}`)).includes(`record for ${vip}`));
});

step('a settings file that a script has written is the one that enable saves', async (t) => {
  await onBoth(`systemctl disable --now ${unit}`);
  await bed.on(pi1, `systemctl start dnsmasq\n${block('virtual-ip.md', 'sudo mkdir')}`);
  await heldBy('pi1');
  const run = `systemctl show --value --property=InvocationID ${unit}`;
  const before = await bed.on(pi1, run);
  t.regex(await bed.on(pi1, block('virtual-ip.md', 'vip enable 192.168.1.53')), /^Holding/m);
  t.is(await bed.on(pi1, run), before);
});

step('systemctl works as a check in both units, which keep their sandbox and their isolation', async (t) => {
  const check = 'systemctl is-active ssh';
  t.regex(await bed.on(pi1, `bramble vip enable ${vip} --check '${check}'`), /^Holding/m);
  // The state directory of `a` is from a dynamic user, as in release 0.10.0.
  await bed.on(
    pi1,
    `set -e; systemd-run --wait -p DynamicUser=yes -p StateDirectory=bramble-failover/a sh -c 'echo old >/var/lib/bramble-failover/a/data'
    mkdir -p /etc/bramble/failover; cd /etc/bramble/failover
    printf '%s\\n' 'BRAMBLE_CHECK=${check}' 'FAILOVER_COMMAND=sh -c "echo new >>data; cat data; exit 78"' >a.env
    printf '%s\\n' 'BRAMBLE_CHECK=${check}' 'FAILOVER_COMMAND=sleep 600' >b.env
    systemctl start bramble-failover@a`,
  );
  await prints(pi1, journal('bramble-failover@a'), /^Health check: systemctl.*^old\nnew\nnew$/ms);
  await bed.on(pi1, 'systemctl stop bramble-failover@a');
  for (const [name, path] of [
    ['b', '/etc/bramble/failover/b.env'],
    [vip, file],
  ]) {
    const forbidden = [
      'systemctl stop bramble-gateway',
      'touch /var/x',
      'cat /var/lib/bramble-failover/a/data',
    ];
    await bed.on(pi1, `echo 'BRAMBLE_CHECK=${[check, ...forbidden].join(' && ! ')}' >${path}`);
    t.regex(await bed.on(pi1, `bramble check-health ${name}`), /it passed/);
  }
  const dropIn = `/etc/systemd/system/${unit}.service.d`;
  await bed.on(
    pi1,
    `mkdir ${dropIn}; printf '[Service]\\nEnvironment=A=%%i\\n' >${dropIn}/a.conf; systemctl daemon-reload
    echo 'BRAMBLE_CHECK=echo $A; false' >${file}`,
  );
  t.regex((await bed.ssh(pi1, `bramble check-health ${unit}`)).stdout, new RegExp(`exited with 1: ${vip}`));
  t.is(
    await bed.on(
      pi1,
      `ls /run/bramble-vip; find /run -name 'bramble-check*'; systemctl list-units --all --quiet 'bramble-check*'`,
    ),
    `${vip}\n`,
  );
});

step('the unit runs a command beside its address, with its arguments intact', async (t) => {
  const address = bed.node(70).address;
  await onBoth(block('virtual-ip.md', 'http.server'));
  for (const node of [pi1, pi2]) {
    await prints(pi3, `curl -s --max-time 2 http://${address}:8080/`, /Directory listing/);
    t.is(
      await bed.on(
        node,
        `systemctl disable --now bramble-vip@${address}; systemctl show --value --property=Result bramble-vip@${address}`,
      ),
      'success\n',
    );
  }
  await bed.on(
    pi1,
    String.raw`bramble vip enable ${vip} --check true -- sh -c 'printf "<%s>" "$@"; echo; exit 2' - 'a  b' "it's" '\n"$HOME' '' 100% || true`,
  );
  await prints(pi1, journal(unit), /(^<a {2}b><it's><\\n"\$HOME><><100%>$.*){2}/ms);
});
