// The services of the takeover test, and how a client stores an item in each and lists the items.

import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Bed, TestNode } from '../../support/nodes/bed.ts';

export interface Service {
  /** The name of its process. */
  readonly program: string;
  readonly lock: string;
  readonly unit: string;
  /** How many of the latest items it must have. */
  readonly itemsMax: number;
  /** It changes megabytes all the time, so a save can take several seconds on a loaded machine. */
  readonly isBusy?: true;
  /** These reject while the service is not ready. `other` is a node on which a client can run. */
  store(item: string, holder: TestNode, other: TestNode): Promise<unknown>;
  list(holder: TestNode, other: TestNode): Promise<string[]>;
}

export const onAddress = (address: string) => ({ lock: `vip-${address}`, unit: `bramble-vip@${address}` });

export function mosquitto(bed: Bed, address: string): Service {
  return {
    program: 'mosquitto',
    ...onAddress(address),
    itemsMax: Number.POSITIVE_INFINITY,
    store: (item, _holder, other) =>
      bed.on(other, `timeout 5 mosquitto_pub -h ${address} -q 1 -r -t items/${item} -m ${item}`),
    async list(_holder, other) {
      const { stdout } = await bed.ssh(other, `timeout 5 mosquitto_sub -h ${address} -t 'items/#' -W 1`);
      if (stdout === '') throw new Error('no retained message');
      return stdout.split('\n');
    },
  };
}

export function dnsmasq(bed: Bed, address: string): Service {
  let leases = 0;
  const request = (node: TestNode, host: number, name: string) =>
    bed.on(node, `dhcp-client ${address.replace(/\d+$/, String(host))} ${name}`);
  return {
    program: 'dnsmasq',
    ...onAddress(address),
    // The addresses are reused after 140 items, of which the test requires at least every second one.
    itemsMax: 60,
    store: (item, _holder, other) => request(other, 101 + (leases % 140), item).then(() => leases++),
    async list(holder, other) {
      // After a new lease, dnsmasq has rewritten the file with the leases that it knows.
      await request(other, 100, `probe${leases}`);
      const file = await bed.on(holder, 'cat /var/lib/misc/dnsmasq.leases');
      if (!file.includes(` probe${leases} `)) throw new Error('the file is being rewritten');
      return file.split(/\s/);
    },
  };
}

export function sqlite(name: string): Service {
  const request = ({ address }: TestNode, line: string): Promise<string> => {
    const socket = connect({ host: address, port: 7_900, signal: AbortSignal.timeout(5_000) });
    socket.write(`${line}\n`);
    return text(socket).then((response) => response || Promise.reject(new Error('no response')));
  };
  return {
    program: 'sqlite-writer',
    lock: name,
    unit: `bramble-failover@${name}`,
    itemsMax: Number.POSITIVE_INFINITY,
    isBusy: true,
    store: (item, holder) => request(holder, item),
    list: async (holder) => (await request(holder, '')).split(' '),
  };
}

export function redis(bed: Bed, address: string): Service {
  const request = (node: TestNode, line: string) =>
    bed.on(node, `timeout 5 redis-cli -e -h ${address} ${line}`);
  return {
    program: 'redis-server',
    ...onAddress(address),
    itemsMax: Number.POSITIVE_INFINITY,
    store: (item, holder) => request(holder, `sadd items ${item}`),
    list: async (holder) => (await request(holder, 'smembers items')).split('\n'),
  };
}

export function postgres(bed: Bed, name: string): Service {
  const request = (node: TestNode, sql: string) =>
    bed.on(node, `timeout 10 psql -h ${node.address} -U postgres -Atc "${sql}"`);
  return {
    program: 'postgres',
    lock: name,
    unit: `bramble-failover@${name}`,
    itemsMax: Number.POSITIVE_INFINITY,
    store: (item, holder) =>
      request(holder, `create table if not exists items (item text); insert into items values ('${item}')`),
    list: async (holder) => (await request(holder, 'select item from items')).split('\n'),
  };
}
