// Takeovers of services with folders, in an order and with a timing that a fresh seed decides. BRAMBLE_TEST_SEED repeats
// that schedule, though not the machine's own timing. A standby that has stalled waits for the last holder, so one
// takeover in ten may wait, but a kind of fault that always does fails the test.

import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import { Prng } from '#core/base/prng.ts';
import { ROOT } from '../../deploy/build/places.ts';
import type { TestNode } from '../support/nodes/bed.ts';
import { WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { isSearch } from '../support/scale.ts';
import {
  bed,
  census,
  copyTo,
  freeze,
  holderOf,
  nodes,
  onAll,
  otherThan,
  STEP_TIMEOUT_MS,
  services,
  settled,
  step,
  units,
  until,
  use,
  useCluster,
  watch,
} from './folders/cluster.ts';
import { HOLDER_WAIT_MS, hasWaitedSince } from './folders/holder-waits.ts';
import { drawTakeovers, runTakeovers, type Takeover } from './folders/schedule.ts';
import { dnsmasq, mosquitto, type Service, sqlite } from './folders/services.ts';

/** Five takeovers have each kind of fault once. */
const TAKEOVERS = isSearch ? 100 : 5;
const PACKAGES = ['mosquitto', 'mosquitto-clients', 'dnsmasq-base', 'iputils-arping'];
/** The test shortens the intervals, Mosquitto's own among them, to a second each. */
const FAST = '--save-interval 1s';
const TTL = '8s';
/** A crash may lose only what is younger than this, or than the last two saves of a busy service. */
const PROMISE_MS = 5_000;
/** What the SQLite writer lists first: for each database, the result of `integrity_check` and the sum of all balances. */
const INTACT = 'ok:0,ok:0';

const seed = Number(process.env.BRAMBLE_TEST_SEED ?? randomInt(2 ** 31));
const random = new Prng(seed);

let broker: string;
let rounds = 0;

/** The blocks for the first node and for the others in a former recipe, which owners still use. It runs Mosquitto as a command. */
function recipe(): string[] {
  const page = execFileSync('git', ['show', 'b2578a75:docs/recipes/stateful-service.md'], { cwd: ROOT });
  return [...String(page).matchAll(/^```sh\n(.*?)^```/gms)].map(([, code]) =>
    code!.replaceAll('192.168.1.83', broker),
  );
}

/** The recipe's command for a standby, with more flags. */
const enableBroker = (flags: string): string =>
  /bramble vip enable.*/.exec(recipe()[1]!)![0].replace(' -- ', ` ${flags} -- `);

const routes = (node: TestNode, verb: string): Promise<string> =>
  bed.on(
    node,
    nodes.flatMap((peer) => (peer === node ? [] : `ip route ${verb} blackhole ${peer.address}`)).join(';'),
  );

/** Each fault resolves to the function that ends it. */
const FAULTS: Record<string, (node: TestNode) => Promise<() => unknown>> = {
  async 'planned move'(node) {
    await bed.on(node, `systemctl stop ${units()}`);
    return () => bed.on(node, `systemctl start ${units()}`);
  },
  async kill(node) {
    await bed.ssh(node, `systemctl kill --signal=KILL ${units()}`);
    return () => {};
  },
  async partition(node) {
    await routes(node, 'add');
    return () => routes(node, 'delete');
  },
  async freeze(node) {
    census.excused = node.name;
    freeze(node, true);
    return () => freeze(node, false);
  },
  async 'power cut'(node) {
    await bed.cutPower(node);
    return () => bed.start(node);
  },
};

/** The fencing token of the holder that made the last save. */
async function savedBy({ lock }: Service, node: TestNode): Promise<number> {
  return JSON.parse(await bed.on(node, `bramble kv get _bramble/folders/${lock}`)).token;
}

/** The second save from now has all that the service has written, because it begins after the first has committed. */
async function savedTwice({ lock }: Service, node: TestNode): Promise<void> {
  // The watch notices the closed pipe at its second change, and grep fails if there was none.
  await bed.on(node, `bramble kv watch _bramble/folders/${lock} | grep -m1 savedAt`);
}

async function installClients(node: TestNode): Promise<void> {
  const scripts = ['sqlite-writer', 'dhcp-client'];
  copyTo(
    node,
    scripts.map((name) => join(import.meta.dirname, 'folders', `${name}.py`)),
  );
  await bed.on(
    node,
    `set -e; apt-get install mosquitto-clients dnsmasq-base iputils-arping
    for name in ${scripts.join(' ')}; do
      sed '1i#!/usr/bin/python3' ~pi/$name.py | install /dev/stdin /usr/local/bin/$name
    done`,
  );
}

async function followRecipe(t: ExecutionContext): Promise<void> {
  broker = bed.node(73).address;
  const [pi1, ...others] = nodes as [TestNode, ...TestNode[]];
  await bed.on(
    pi1,
    `set -e; apt-get install mosquitto; printf 'listener 1883\\nallow_anonymous true\\n' >/etc/mosquitto/conf.d/lan.conf
    systemctl restart mosquitto; mosquitto_pub -q 1 -r -t items/before -m before`,
  );
  const [first, other] = recipe() as [string, string];
  t.deepEqual(
    [first, other].map((block) => block.trim().split('\n').length),
    [3, 3],
  );
  t.regex(await bed.on(pi1, `set -e\n${first}`), /are the first[\s\S]*Holding/);
  for (const node of others) t.regex(await bed.on(node, `set -e\n${other}`), /Standing by/);
  const service = mosquitto(bed, broker);
  watch([service]);
  await use(service, (holder, client) => service.store('after', holder, client));
  await bed.on(pi1, `systemctl restart ${service.unit}`);
  const holder = await holderOf(service, pi1);
  t.deepEqual((await use(service, service.list)).filter(Boolean).sort(), ['after', 'before']);
  t.is(await bed.on(holder, 'ps -C mosquitto -o user:20='), 'mosquitto\n');
  await settled();
  t.regex(await bed.on(pi1, 'bramble status'), /folder saved \S+ ago/);
  await until('the agent exports the age', () =>
    bed.on(
      pi1,
      `python3 -c "import urllib.request as u; print(u.urlopen('http://${pi1.address}:7710/metrics').read().decode())" | grep ^bramble_folder_save_age`,
    ),
  );
}

async function makeMistakes(t: ExecutionContext): Promise<void> {
  const [service] = services as [Service];
  const holder = await holderOf(service);
  const pid = await bed.on(holder, 'pgrep -x mosquitto');
  await bed.on(holder, 'truncate -s 200M /var/lib/mosquitto/query.log');
  await until('the failure shows', () => bed.on(holder, `bramble status | grep 'not saved'`));
  const enable = enableBroker(`--exclude '*.log'`);
  t.regex(await bed.on(holder, `${enable} 2>&1; echo "exit $?"`), /its saves fail.*\nexit 1\n$/);
  t.is(await bed.on(holder, 'pgrep -x mosquitto'), pid);
  await bed.on(holder, 'rm /var/lib/mosquitto/query.log');
  await settled();

  const standby = otherThan(holder);
  await bed.ssh(standby, `mkdir /var/lib/mosquitto/certs; systemctl restart ${service.unit}`);
  const remedy = await until('the standby names the remedy', () =>
    bed.on(standby, `journalctl --unit=${service.unit} --output=cat | grep -om1 'sudo chown -R .*'`),
  );
  await bed.on(standby, `set -e; ${remedy.trim()}; systemctl restart ${service.unit}`);
  await settled();
}

async function addServices(): Promise<void> {
  const dhcp = bed.node(74).address;
  const range = [100, 249].map((host) => dhcp.replace(/\d+$/, String(host)));
  await onAll(`systemctl stop bramble-vip@${broker}`);
  const holder = await Promise.any(
    nodes.map(async (node) => {
      await bed.on(
        node,
        `grep -q '"token":${await savedBy(services[0]!, node)},"number":[1-9]' /var/lib/mosquitto/.bramble/state`,
      );
      return node;
    }),
  );
  await bed.on(holder, `echo 'autosave_interval 1' >>/var/lib/mosquitto/mosquitto.conf`);
  const state = '/var/lib/bramble-failover/sqlite';
  for (const node of [holder, ...nodes.filter((each) => each !== holder)]) {
    await bed.on(
      node,
      `set -e; ${enableBroker(`${FAST} --ttl ${TTL}`)}
      bramble vip enable ${dhcp} --folder /var/lib/misc ${FAST} --ttl ${TTL} -- /usr/sbin/dnsmasq --keep-in-foreground \
        --pid-file --port=0 --interface=eth0 --dhcp-authoritative --dhcp-range=${range},12h
      mkdir -p /etc/bramble/failover; printf 'FAILOVER_TTL=${TTL}\\nFAILOVER_GRACE=1s\\n' >/etc/bramble/failover/sqlite.env
      bramble failover enable sqlite --folder ${state} ${FAST} -- /usr/local/bin/sqlite-writer`,
    );
    if (node !== holder) continue;
    await bed.on(node, `bramble folder init ${dhcp} /var/lib/misc --allow-empty`);
    await bed.on(node, `bramble folder init sqlite ${state} --allow-empty`);
  }
  watch([mosquitto(bed, broker), dnsmasq(bed, dhcp), sqlite('sqlite')]);
}

/** Injects one fault, and checks the services that it moves. `required` has the items that each must have. */
async function takeOver(
  t: ExecutionContext,
  { fault, delayMs, lingerMs }: Takeover,
  victim: TestNode,
  required: ReadonlyMap<Service, string[]>,
): Promise<{ moved: Service[]; hasWaited: boolean }> {
  const round = rounds++;
  t.timeout(STEP_TIMEOUT_MS);
  t.log(`${round}: ${fault} of ${victim.name}, delayed by ${delayMs} ms, lingering for ${lingerMs} ms`);
  const isPlanned = fault === 'planned move';
  const store = (item: string) =>
    Promise.all(
      services.map((service) => use(service, (holder, other) => service.store(item, holder, other))),
    );
  const moved = services.filter(({ program }) => census.nodesOf(program).includes(victim.name));
  await store(`early${round}`);
  const busy = moved.filter(({ isBusy }) => isBusy);
  await Promise.all([sleep(PROMISE_MS), ...busy.map((service) => savedTwice(service, victim))]);
  await sleep(delayMs);
  await store(`late${round}`);
  const injectedAtMs = Date.now();
  const heal = await FAULTS[fault]!(victim);
  const timeoutMs = WAIT_TIMEOUT_MS + (isPlanned ? 0 : HOLDER_WAIT_MS);
  const holders = await Promise.all(moved.map((service) => holderOf(service, victim, timeoutMs)));
  const hasWaited = await hasWaitedSince(injectedAtMs, holders);
  const saves = () => Promise.all(moved.map((service) => savedBy(service, otherThan(victim))));
  await sleep(lingerMs);
  const before = await saves();
  await heal();
  // The victim's newer files become a copy once the new holder has saved.
  await store(`healed${round}`);
  await settled({ discardsNewerFiles: !isPlanned });
  t.true(
    (await saves()).every((token, at) => token >= before[at]!),
    'the former holder has not saved again',
  );
  const lists = await Promise.all(services.map((service) => use(service, service.list)));
  for (const [at, service] of services.entries()) {
    const items = required.get(service)!;
    items.push(
      `early${round}`,
      `healed${round}`,
      ...(isPlanned || !moved.includes(service) ? [`late${round}`] : []),
    );
    const missing = items.slice(-service.itemsMax).filter((item) => !lists[at]!.includes(item));
    t.deepEqual(missing, [], `${service.program} after ${fault} ${round} of ${victim.name}`);
    if (service.program === 'sqlite-writer') t.is(lists[at]![0], INTACT);
  }
  return { moved, hasWaited };
}

async function takeOverEach(t: ExecutionContext): Promise<void> {
  await settled();
  t.log(`BRAMBLE_TEST_SEED=${seed} repeats this order and timing`);
  const required = new Map(services.map((service) => [service, []]));
  const waits = await runTakeovers(
    drawTakeovers(random, Object.keys(FAULTS), TAKEOVERS),
    async (takeover) => {
      let hasWaited = false;
      // One fault suffices if all services share a holder, as they usually do.
      for (let left = services; left.length > 0;) {
        const outcome = await takeOver(t, takeover, await holderOf(left[0]!), required);
        left = left.filter((service) => !outcome.moved.includes(service));
        hasWaited ||= outcome.hasWaited;
      }
      return hasWaited;
    },
  );
  t.log(`${waits.length} waits for the last holder, ${census.samples} samples`);
}

useCluster(PACKAGES, installClients);

step('the recipe takes a running Mosquitto to one that moves with its retained messages', followRecipe);

step('a restart that would lose changes, and a standby that could not restore, are refused', makeMistakes);

step(`each service keeps its files through ${TAKEOVERS} takeovers, and never runs twice`, async (t) => {
  await addServices();
  await takeOverEach(t);
});
