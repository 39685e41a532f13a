// `bramble vip` on a switch with three members: its options, and proxy ARP. Each test
// samples its address continuously. test/deploy/address-recipes.system-soak.ts covers the units and the recipes.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { VipObserver } from '../../../bench/vip-observer.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import { documentedVacancyMs, Lan, type Machine, SUBNET } from '../../support/lan.ts';
import { eventually, type Running, shared, temporaryFolder } from '../../support/processes.ts';
import { previousRelease } from '../../support/releases.ts';

const lan = shared(test, Lan.open);
const PREFER = ['--prefer', 'pi1', '--prefer-after', '2s'];
let lastHost = 50;

/** An address of its own for one test. A node passes its check until `setHealthy` says otherwise. */
function scene(t: ExecutionContext) {
  t.timeout(5 * 60_000);
  const address = `${SUBNET}.${++lastHost}`;
  const folder = temporaryFolder(t);
  const observer = new VipObserver(address, lan().networks, { sendsQueries: false });
  const daemons: Running[] = [];
  t.teardown(() => {
    observer.stop();
    if (!t.passed) t.log(...daemons.map(({ stderr }) => stderr));
  });
  const checkCount = (node: Machine): number =>
    existsSync(`${folder}/${node}.checks`) ? readFileSync(`${folder}/${node}.checks`).length : 0;
  const start = (node: Machine, flags: readonly string[] = [], entry?: string): Running => {
    const check = `cd ${folder}; echo >>${node}.checks; ! rm ${node}.once 2>/dev/null && test ! -e ${node}`;
    const args = ['vip', address, '--client-name', node, '--check', check, '--check-interval', '300ms'];
    daemons.push(lan().bramble(t, node, [...args, ...flags], entry));
    return daemons.at(-1)!;
  };
  const heldBy = (node: Machine | '') =>
    eventually(
      () => observer.holders().join() === node && (node === '' || observer.moves.at(-1) === node),
      `"${node}" holds ${address}`,
    );
  return {
    address,
    folder,
    observer,
    start,
    heldBy,
    /** Starts the first holder. No node qualified before, so the time without a holder counts from here. */
    async hold(node: Machine, flags?: readonly string[], entry?: string): Promise<Running> {
      const daemon = start(node, flags, entry);
      await heldBy(node);
      observer.takeVacancyMs();
      return daemon;
    },
    async standBy(node: Machine, flags?: readonly string[], entry?: string): Promise<Running> {
      const daemon = start(node, flags, entry);
      await daemon.errorLine(/^Standing by/);
      return daemon;
    },
    setHealthy: (node: Machine, isHealthy: boolean) =>
      isHealthy ? rmSync(join(folder, node)) : writeFileSync(join(folder, node), ''),
    /** Lets `count` checks of a node pass, which takes at least 300 ms each. */
    async afterChecks(node: Machine, count: number): Promise<void> {
      const goal = checkCount(node) + count;
      await eventually(() => checkCount(node) >= goal, `${node} has run ${count} checks`);
    },
    expectMoves(...holders: Machine[]): void {
      const vacancyMs = observer.takeVacancyMs();
      t.log(`${observer.samples} samples, longest vacancy ${Math.round(vacancyMs)} ms`);
      t.deepEqual(observer.moves, holders);
      t.is(observer.overlapMs, 0);
      t.true(vacancyMs <= documentedVacancyMs());
    },
  };
}

function withProxyArp(t: ExecutionContext): void {
  lan().setProxyArp(true);
  t.teardown(() => lan().setProxyArp(false));
}

function dropInput(t: ExecutionContext, machine: Machine, match: string): void {
  const chain = `chain input { type filter hook input priority 0; ${match} drop; }`;
  lan().shell(machine, `echo 'table ip test { ${chain}; }' | nft -f -`);
  t.teardown(() => void lan().shell(machine, 'nft flush ruleset'));
}

test.serial(
  'behind proxy ARP, a standby replaces a dead holder, also one without a record or one it never saw',
  async (t) => {
    withProxyArp(t);
    const { address, hold, standBy, afterChecks, heldBy, expectMoves, observer } = scene(t);
    const first = await hold('pi1');
    // A holder has no record if full disks have refused it.
    const record = (verb: string) =>
      lan().bramble(t, 'laptop', ['kv', verb, `_bramble/vips/${address}`]).ended;
    await eventually(async () => (await record('get')).code === 0, 'the holder has a record');
    t.is((await record('delete')).code, 0);
    const second = await standBy('pi2');
    await afterChecks('pi2', 8);
    first.kill('SIGKILL');
    await heldBy('pi2');
    await afterChecks('pi2', 3);
    t.true(observer.takeVacancyMs() <= documentedVacancyMs());
    second.kill('SIGKILL');
    await heldBy('');
    await hold('pi3');
    expectMoves('pi1', 'pi2', 'pi3');
  },
);

test.serial(
  'behind proxy ARP, a former holder that has the address blocks the takeover, even without ping',
  async (t) => {
    withProxyArp(t);
    const { address, hold, start, standBy, heldBy, expectMoves } = scene(t);
    const first = await hold('pi1');
    const second = await standBy('pi2');
    dropInput(t, 'pi1', 'icmp type echo-request');
    // keepalived takes over on the same member, which has the same MAC address.
    first.kill('SIGKILL');
    lan().shell('pi1', `ip address replace ${address}/32 dev eth0 valid_lft forever preferred_lft forever`);
    const [other, own] = await Promise.all([second.ended, start('pi1').ended]);
    t.deepEqual([other.code, own.code], [1, 78]);
    t.regex(other.stderr, /the machine with the MAC address \S+ already has it/);
    t.regex(own.stderr, /own address on eth0\. Stop the daemon that added it/);
    lan().shell('pi1', `ip address delete ${address}/32 dev eth0`);
    await heldBy('');
    await hold('pi2');
    expectMoves('pi1', 'pi2');
  },
);

test.serial('a stranger that drops all IP traffic blocks the takeover', async (t) => {
  withProxyArp(t);
  const { address, start, observer } = scene(t);
  lan().shell('laptop', `ip address add ${address}/24 dev eth0; arping -U -c 1 -I eth0 ${address}`);
  dropInput(t, 'laptop', `ip daddr ${address}`);
  t.regex((await start('pi1').ended).stderr, /already has it/);
  t.deepEqual([observer.moves, observer.overlapMs], [['laptop'], 0]);
});

test.serial('a last resort needs a majority', async (t) => {
  const { hold, heldBy, setHealthy, expectMoves, observer } = scene(t);
  setHealthy('pi1', false);
  await hold('pi1', ['--last-resort']);
  dropInput(t, 'pi1', 'iif eth0');
  await heldBy('');
  lan().shell('pi1', 'nft flush ruleset');
  observer.takeVacancyMs();
  await heldBy('pi1');
  expectMoves('pi1');
});

test('the address returns to the preferred node in one move, but not while its check is unsteady', async (t) => {
  const { address, folder, hold, standBy, heldBy, setHealthy, afterChecks, expectMoves } = scene(t);
  const first = await hold('pi1', PREFER);
  t.regex(first.stderr, /^Health check: cd .*\nPreferred node: pi1 \(this node\)/);
  t.regex(lan().shell('pi1', `ip address show to ${address}`), /deprecated/);
  await standBy('pi2', PREFER);
  await standBy('pi3', PREFER);
  setHealthy('pi1', false);
  await heldBy('pi2');
  // Every second check fails, which is too few to make the node unhealthy.
  const flicker = setInterval(() => writeFileSync(join(folder, 'pi1.once'), ''), 700);
  setHealthy('pi1', true);
  await afterChecks('pi1', 20).finally(() => clearInterval(flicker));
  expectMoves('pi1', 'pi2');
  await heldBy('pi1');
  await afterChecks('pi1', 10);
  expectMoves('pi1', 'pi2', 'pi1');
});

test('a last resort keeps or takes the address, until any node recovers, also one of the previous release', async (t) => {
  const { hold, start, heldBy, setHealthy, afterChecks, expectMoves, observer } = scene(t);
  const first = await hold('pi1', ['--last-resort']);
  for (const node of ['pi2', 'pi3'] as const) setHealthy(node, false);
  const others = [start('pi2', ['--last-resort']), start('pi3', [], (await previousRelease()).entry)];
  for (const other of others) await other.errorLine(/is unhealthy/);
  setHealthy('pi1', false);
  await first.errorLine(/as a last resort/);
  await afterChecks('pi1', 5);
  t.is(observer.takeVacancyMs(), 0);
  first.kill('SIGKILL');
  await heldBy('pi2');
  setHealthy('pi3', true);
  await heldBy('pi3');
  await afterChecks('pi2', 5);
  expectMoves('pi1', 'pi2', 'pi3');
});

test('a holder reports another machine with its address, keeps the address, and reports the end', async (t) => {
  const { address, hold, observer } = scene(t);
  const holder = await hold('pi1');
  const status = async () => (await lan().bramble(t, 'laptop', ['status', '--json']).ended).stdout.toString();
  const [, mac] = /ether (\S+)/.exec(lan().shell('laptop', 'ip link show eth0'))!;
  lan().shell('laptop', `ip address add ${address}/32 dev eth0`);
  await holder.errorLine(new RegExp(`^Warning: .* ${mac} also has ${address}`));
  t.true(observer.holders().includes('pi1'));
  await eventually(async () => (await status()).includes(`${mac} also has ${address}`), 'status shows it');
  lan().shell('laptop', `ip address delete ${address}/32 dev eth0`);
  await holder.errorLine(/^No other machine has/);
  await eventually(async () => !(await status()).includes(mac!), 'status forgets the conflict');
  t.notRegex(holder.stderr, /Released/);
  holder.kill('SIGTERM');
  await holder.ended;
  const { services } = JSON.parse(await status());
  t.like(
    services.find(({ name }: { name: string }) => name === address),
    { state: 'no holder' },
  );
});

test('the DNS recipe’s check follows a dead upstream, and stays put through internet outages', async (t) => {
  const { address, folder, observer, heldBy, expectMoves } = scene(t);
  const recipe = readFileSync(join(ROOT, 'docs/recipes/dns-filter.md'), 'utf8');
  const [, flags] = /^sudo bramble vip enable \S+ (.*)$/m.exec(recipe)!;
  const args = lan().shell('pi1', `printf '%s\\n' ${flags}`).trim().split('\n');
  const dnsmasq = (node: Machine, ...options: string[]): Running =>
    lan().run(t, node, ['dnsmasq', '--no-daemon', '--conf-file=/dev/null', '--no-resolv', ...options]);
  // It knows no name, like a real resolver that is asked for the check's.
  const upstream = (node: Machine) => dnsmasq(node, '--port=5335', '--local=/#/');
  const upstreams = { pi1: upstream('pi1'), pi2: upstream('pi2') };
  const start = (node: Machine): Running => {
    dnsmasq(node, '--server=127.0.0.1#5335', `--pid-file=${folder}/${node}`);
    return lan().bramble(t, node, ['vip', address, '--client-name', node, ...args]);
  };
  const first = start('pi1');
  await heldBy('pi1');
  const second = start('pi2');
  await second.errorLine(/^Standing by/);
  observer.takeVacancyMs();
  const logged = (daemon: Running, text: string, count: number) =>
    eventually(() => daemon.stderr.split(text).length > count, `${text} ${count} times`);
  const recoveries = first.stderr.split('is healthy').length;
  // The holder notices the outage first, and its end last.
  upstreams.pi1.kill('SIGKILL');
  await sleep(1_000);
  upstreams.pi2.kill('SIGKILL');
  await first.errorLine(/as a last resort/);
  upstreams.pi2 = upstream('pi2');
  await logged(second, 'Standing by', 2);
  upstreams.pi1 = upstream('pi1');
  await logged(first, 'is healthy', recoveries);
  expectMoves('pi1');
  upstreams.pi1.kill('SIGKILL');
  await heldBy('pi2');
  expectMoves('pi1', 'pi2');
});

test('CMD runs on one node at a time and only with the address, under the rules of elect', async (t) => {
  const { folder, hold, standBy, heldBy, setHealthy, expectMoves, address } = scene(t);
  const flags = (node: Machine): string[] => {
    const script = `cd ${folder}; note() { echo ${node} $1 $(ip -o address show to $BRAMBLE_VIP | wc -l) >>log; }
      trap 'note stops; exit' TERM; trap 'note reloads' HUP; trap 'exit 7' USR1; note starts
      while :; do sleep 600 & wait; done`;
    return [...PREFER, '--grace', '1s', '--', 'sh', '-c', script];
  };
  const log = (): string[] => readFileSync(join(folder, 'log'), 'utf8').trim().split('\n');
  const logged = (line: string) => eventually(() => log().at(-1) === `${line} 1`, line);
  writeFileSync(join(folder, 'log'), '');
  const first = await hold('pi1', flags('pi1'));
  const second = await standBy('pi2', flags('pi2'));
  await logged('pi1 starts');
  first.kill('SIGHUP');
  await logged('pi1 reloads');
  setHealthy('pi1', false);
  await logged('pi2 starts');
  setHealthy('pi1', true);
  await logged('pi1 starts');
  await eventually(() => second.stderr.match(/^Standing by/gm)?.length === 2, 'pi2 stands by again');
  first.kill('SIGUSR1');
  t.is((await first.ended).code, 7);
  await logged('pi2 starts');
  await heldBy('pi2');
  expectMoves('pi1', 'pi2', 'pi1', 'pi2');
  const steps = 'pi1 starts,pi1 reloads,pi1 stops,pi2 starts,pi2 stops,pi1 starts,pi2 starts';
  t.deepEqual(
    log(),
    steps.split(',').map((step) => `${step} 1`),
  );
  const third = await standBy('pi3', flags('pi3'));
  third.kill('SIGTERM');
  t.is((await third.ended).code, 143);
  await lan().bramble(t, 'laptop', ['lock', 'release', `vip-${address}`, '--force']).ended;
  t.is((await second.ended).code, 75);
  await heldBy('');
});

test.serial(
  'a holder replaces an `ip` that has died or stalls, so that no renewal waits in its pipe',
  async (t) => {
    const { hold, heldBy } = scene(t);
    const daemon = await hold('pi1');
    for (const signal of ['SIGSTOP', 'SIGKILL', 'SIGSTOP']) {
      let pid = '';
      await eventually(() => {
        const args = ['--parent', String(daemon.child.pid), '--full', 'ip .*-batch'];
        pid = /\d+/.exec(spawnSync('pgrep', args, { encoding: 'utf8' }).stdout)?.[0] ?? '';
        return pid !== '' && spawnSync('kill', [`-${signal}`, pid]).status === 0;
      }, 'the holder has an ip -batch');
      await eventually(() => !existsSync(`/proc/${pid}`), 'that process is gone');
    }
    await heldBy('pi1');
    t.notRegex(daemon.stderr, /Cannot hold/);
  },
);
