// Debian's Mosquitto, Redis, PostgreSQL and dnsmasq with their unchanged units, and a Compose service, each
// adopted with one command per node.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { ROOT } from '../../../deploy/build/places.ts';
import type { TestNode } from '../../support/nodes/bed.ts';
import {
  adoptComposeService,
  composeService,
  installComposeService,
} from '../../support/nodes/compose-service.ts';
import {
  bed,
  census,
  holderOf,
  nodes,
  onAll,
  otherThan,
  services,
  settled,
  step,
  units,
  until,
  use,
  useCluster,
  watch,
} from './cluster.ts';
import { checkItems, gatherOn, storeItem } from './databases.ts';
import { dnsmasq, mosquitto, postgres, redis } from './services.ts';
import { FAULTS, type Faults, installClients, takeOverEach } from './takeovers.ts';

const SERVERS = 'mosquitto redis-server postgresql-17 dnsmasq';
export const PACKAGES = [...SERVERS.split(' '), 'mosquitto-clients', 'iputils-arping'];
const UNITS = 'mosquitto redis-server postgresql@17-main dnsmasq';
const APT = 'DEBIAN_FRONTEND=noninteractive apt-get';
const APT_MS_MAX = 10 * 60_000;
const FAST = '--save-interval 1s --ttl 12s';

const addressOf = (index: number): string => bed.node(73 + index).address;

/** The recipe's blocks: the installation, the first node, and the others. */
function recipe(): string[] {
  const page = readFileSync(join(ROOT, 'docs/recipes/adopt-service.md'), 'utf8');
  return [...page.matchAll(/^```sh\n(.*?)\n```/gms)].map(([, code]) =>
    code!.replaceAll('192.168.1.83', addressOf(0)),
  );
}

export const installMosquitto = (node: TestNode): Promise<string> =>
  bed.on(node, `set -e; ${recipe()[0]}`, APT_MS_MAX);

/** The settings admit remote clients, and are otherwise those of the recipe's table. */
export async function installServers(node: TestNode): Promise<void> {
  await installClients(node);
  await installMosquitto(node);
  const range = [100, 249].map((host) => node.address.replace(/\d+$/, String(host)));
  await bed.on(
    node,
    `set -e; ${APT} install ${SERVERS}
    printf '%s\\n' 'bind 0.0.0.0' 'protected-mode no' 'appendonly yes' >>/etc/redis/redis.conf
    printf '%s\\n' port=0 interface=eth0 dhcp-authoritative dhcp-range=${range},12h >/etc/dnsmasq.d/lan.conf
    cd /etc/postgresql/17/main; echo 'host all all samenet trust' >>pg_hba.conf
    printf '%s\\n' "listen_addresses = '*'" 'min_wal_size = 32MB' 'max_wal_size = 32MB' >conf.d/lan.conf
    systemctl restart redis-server postgresql@17-main dnsmasq`,
    APT_MS_MAX,
  );
}

export async function followRecipe(t: ExecutionContext): Promise<void> {
  const [, first, other] = recipe();
  const [pi1, ...others] = nodes as [TestNode, ...TestNode[]];
  await bed.on(pi1, 'mosquitto_pub -q 1 -r -t items/before -m before');
  t.regex(await bed.on(pi1, first!), /now starts only while this node holds the lock/);
  await until('pi1 runs it', () => bed.on(pi1, 'systemctl is-active mosquitto'));
  const mistaken = other!.replace('/var/lib/', '/var/log/');
  t.regex(await bed.on(others[0]!, mistaken), /here, but \/var\/lib\/mosquitto on pi1/);
  for (const node of others) await bed.on(node, other!);
  const service = mosquitto(bed, addressOf(0));
  watch([service]);
  await settled();
  await bed.on(pi1, `bramble move ${addressOf(0)}`);
  const holder = await holderOf(service, pi1);
  t.deepEqual(await use(service, service.list), ['before', '']);
  t.regex(await bed.on(holder, 'ps -C mosquitto -o user:20=,unit='), /^mosquitto +mosquitto\.service/);
}

export async function adoptOthers(t: ExecutionContext): Promise<void> {
  const refused = await bed.ssh(nodes[0]!, 'bramble failover enable postgres --unit postgresql');
  t.regex(refused.stderr, /only starts other units\. Use --unit postgresql@17-main$/m);
  for (const node of nodes) {
    const flags = `${FAST} ${node === nodes[0] ? '--first' : ''}`;
    await bed.on(
      node,
      `set -e; sed -i 's/autosave_interval 10/autosave_interval 1/' /etc/mosquitto/conf.d/lan.conf
      ${recipe()[2]} ${FAST}
      bramble vip enable ${addressOf(1)} --unit redis-server --folder /var/lib/redis ${flags}
      bramble vip enable ${addressOf(2)} --unit dnsmasq --folder /var/lib/misc ${flags}
      bramble failover enable postgres --unit postgresql@17-main --folder /var/lib/postgresql ${flags}`,
      APT_MS_MAX,
    );
  }
  watch([
    mosquitto(bed, addressOf(0)),
    redis(bed, addressOf(1)),
    dnsmasq(bed, addressOf(2)),
    postgres(bed, 'postgres'),
  ]);
  await settled();
}

export async function adoptContainer(): Promise<void> {
  await Promise.all(nodes.map((node) => installComposeService(bed, node)));
  for (const node of nodes)
    await bed.on(node, `${adoptComposeService(addressOf(3))} ${FAST} ${node === nodes[0] ? '--first' : ''}`);
  watch([...services, composeService(addressOf(3))]);
  await settled();
}

export async function reinstall(t: ExecutionContext): Promise<void> {
  const holder = await holderOf(services[3]!);
  await gatherOn(holder);
  await storeItem();
  await onAll(`systemctl restart ${UNITS}`);
  await bed.on(holder, 'systemctl reload mosquitto postgresql@17-main dnsmasq');
  await bed.on(otherThan(holder), `${APT} reinstall ${SERVERS}`, APT_MS_MAX);
  await settled();
  for (const { program } of services) t.deepEqual(census.nodesOf(program), [holder.name], program);
  await bed.on(holder, `${APT} reinstall ${SERVERS}`, APT_MS_MAX);
  await settled();
  await checkItems(t);
}

export const ADOPTION_FAULTS: Faults = {
  'planned move': FAULTS['planned move']!,
  kill: FAULTS.kill!,
  partition: FAULTS.partition!,
  async 'frozen bramble'(node) {
    // A container's fuse is a child of bramble, so only the adopted units' wrappers are frozen as a whole.
    const wrappers = services
      .slice(0, 4)
      .map(({ unit }) => unit)
      .join(' ');
    await bed.on(
      node,
      `systemctl kill --kill-whom=main --signal=STOP ${units()}; systemctl freeze ${wrappers}`,
    );
    // Its unit has Restart=always.
    await bed.ssh(node, 'pkill -KILL -x redis-server');
    return () =>
      bed.on(node, `systemctl thaw ${wrappers}; systemctl kill --kill-whom=main --signal=CONT ${units()}`);
  },
  async reboot(node) {
    await bed.powerOff(node);
    return () => bed.start(node);
  },
};

export async function removeBramble(t: ExecutionContext): Promise<void> {
  const node = nodes[2]!;
  const output = await bed.on(node, `${APT} remove bramble 2>&1`, APT_MS_MAX);
  await bed.powerOff(node);
  await bed.start(node);
  const states = `systemctl is-system-running --wait >/dev/null; systemctl is-active ${UNITS} | sort -u`;
  t.is(await bed.on(node, states), 'inactive\n');
  t.is(await bed.on(node, `find /etc/systemd/system -name '*guard*'`), '');
  census.excused = node.name;
  for (const [, command] of output.matchAll(/off at boot.* run: ([^\r\n]*)/g)) await bed.on(node, command!);
  await bed.powerOff(node);
  await bed.start(node);
  t.is(await bed.on(node, states), 'active\n');
}

/** Each service moves `takeovers` times before the packages are reinstalled, and as often afterwards. */
export function defineAdoptionTests(takeovers: number): void {
  useCluster(PACKAGES, installServers);
  step('the recipe adopts a running Mosquitto with its retained messages', followRecipe);
  step('each other service takes one command per node', adoptOthers);
  step('so does a Compose service', adoptContainer);
  step(`each service keeps its files through ${takeovers} takeovers`, (t) =>
    takeOverEach(t, takeovers, ADOPTION_FAULTS),
  );
  step(
    'restarts keep the services on their node, and reinstalled packages start none on a standby',
    reinstall,
  );
  step(`they then keep their files through ${takeovers} more`, (t) =>
    takeOverEach(t, takeovers, ADOPTION_FAULTS),
  );
  step('removing bramble leaves the units off, and prints the commands that restore them', removeBramble);
}
