// Debian's Redis on a virtual address and its PostgreSQL under an election, with the default TTL and save interval.
// Redis keeps its default persistence, so it writes a few changes only when it stops.

import type { ExecutionContext } from 'ava';
import type { TestNode } from '../../support/nodes/bed.ts';
import { bed, holderOf, nodes, services, settled, use, watch } from './cluster.ts';
import { postgres, redis } from './services.ts';

export const PACKAGES = ['redis-server', 'postgresql', 'iputils-arping'];

const stored: string[] = [];

/** The settings let both accept remote clients, and keep them from writing outside their folders. */
export const installDatabases = (node: TestNode): Promise<string> =>
  bed.on(
    node,
    `set -e; DEBIAN_FRONTEND=noninteractive apt-get install ${PACKAGES.join(' ')}
    systemctl disable --now redis-server postgresql; systemctl stop 'postgresql@*'
    printf '%s\\n' 'daemonize no' 'logfile ""' 'pidfile ""' 'bind 0.0.0.0' 'protected-mode no' >>/etc/redis/redis.conf
    cd /etc/postgresql/*/main; echo 'host all all samenet trust' >>pg_hba.conf
    sed -i '/^external_pid_file/d' postgresql.conf
    printf '%s\\n' "listen_addresses = '*'" "unix_socket_directories = ''" >conf.d/lan.conf`,
    10 * 60_000,
  );

export const enablePostgres = (node: TestNode, flags: string): Promise<string> =>
  bed.on(
    node,
    `bramble failover enable postgres --folder /var/lib/postgresql/*/main ${flags} -- /usr/lib/postgresql/*/bin/postgres -D /etc/postgresql/*/main`,
  );

export async function enableDatabases(postgresFlags = ''): Promise<void> {
  const { address } = bed.node(73);
  watch([redis(bed, address), postgres(bed, 'postgres')]);
  for (const node of nodes) {
    const first = node === nodes[0] ? '--first' : '';
    await bed.on(
      node,
      `bramble vip enable ${address} --folder /var/lib/redis ${first} -- /usr/bin/redis-server /etc/redis/redis.conf`,
    );
    await enablePostgres(node, `${first} ${postgresFlags}`);
  }
  await settled();
}

/** Moves both services to this node, so that one fault hits both holders. */
export async function gatherOn(node: TestNode): Promise<void> {
  for (const service of services) {
    await settled();
    for (let holder = await holderOf(service); holder !== node; holder = await holderOf(service)) {
      await use(service, service.list);
      await bed.on(holder, `systemctl restart ${service.unit}`);
      await settled();
    }
  }
}

/** Both services have confirmed a new item when this resolves. */
export async function storeItem(): Promise<void> {
  const item = `item${stored.length}`;
  await Promise.all(
    services.map((service) => use(service, (holder, other) => service.store(item, holder, other))),
  );
  stored.push(item);
}

export async function checkItems(t: ExecutionContext): Promise<void> {
  for (const service of services) {
    const items = await use(service, service.list);
    t.deepEqual(
      stored.filter((item) => !items.includes(item)),
      [],
      `${service.program} has lost these`,
    );
  }
}
