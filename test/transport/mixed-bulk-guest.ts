// Runs in a network namespace of its own, for mixed-bulk.system-soak.ts. Servers and clients of today's code and of the
// previous release exchange large records in Ethernet-sized packets, and the path turns bad while they use IP fragments.
// Argument: a folder for the servers' data.

import { deepStrictEqual } from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { RECORD_BYTES_MAX } from '#core/base/limits.ts';
import type { Client } from '#core/index.ts';
import { serverArguments } from '../../lab/local/servers.ts';
import { CURRENT, previousRelease } from '../support/releases.ts';

const HOST = '10.77.0.1';
/** Enough for the largest datagrams. */
const RECORDS = [...Array.from({ length: 112 }, () => 65_536), RECORD_BYTES_MAX].map((size) =>
  randomBytes(size),
);
/** The commands that start and end each fault. The firewall's hook runs before the kernel reassembles datagrams. */
const FAULTS = {
  firewall: [
    "nft 'table ip t { chain c { type filter hook prerouting priority -450; ip frag-off & 0x3fff != 0 drop; }; }'",
    'nft delete table ip t',
  ],
  'rate-limit': [
    'tc qdisc add dev lo root tbf rate 200mbit burst 32k limit 96k',
    'tc qdisc delete dev lo root',
  ],
} as const;

// npm puts programs of packages before the system's, and one of them is called nft.
const run = (input: string) =>
  execFileSync('sh', ['-e'], { input, env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } });

run(`ip link set lo up mtu 1500; ip address add ${HOST}/32 dev lo`);
const previous = await previousRelease();
const peers = [previous, CURRENT, previous].map(({ entry }, index) => {
  const [id, address] = [`n${index + 1}`, `${HOST}:${7_700 + index}`];
  return { id, address, listen: address, dataDir: join(process.argv[2]!, id), entry };
});
const servers = peers.map((peer) =>
  spawn(process.execPath, [peer.entry, ...serverArguments(peer, peers), '--insecure'], { stdio: 'ignore' }),
);
process.on('exit', () => {
  for (const server of servers) server.kill('SIGKILL');
});
process.on('SIGTERM', () => process.exit(1));
const options = { servers: peers.map(({ address }) => address), insecure: true, timeoutMs: 120_000 };
const [oldClient, newClient] = [await previous.connect(options), await CURRENT.connect(options)];
const logs: string[] = [];

async function write(client: Client, log: string): Promise<void> {
  await client.logs.create(log);
  for (const record of RECORDS) await client.append(log, record);
  logs.push(log);
}

async function verify(client: Client, log: string): Promise<void> {
  const intact: boolean[] = [];
  for await (const { offset, data } of client.tail(log)) intact.push(RECORDS[offset]!.equals(data));
  deepStrictEqual(
    intact,
    RECORDS.map(() => true),
    log,
  );
}

/** Each client reads what the other has written. */
async function exchange(name: string): Promise<void> {
  await Promise.all([write(oldClient, `${name}-old`), write(newClient, `${name}-new`)]);
  await Promise.all([verify(oldClient, `${name}-new`), verify(newClient, `${name}-old`)]);
}

/** The new leader serves the records that it received as a follower. */
async function lead(node: string): Promise<void> {
  await newClient.members.transferLeader(node);
  for (const log of logs) await verify(newClient, log);
}

for (const leader of ['n1', 'n2']) {
  for (const [fault, [start, end]] of Object.entries(FAULTS)) {
    await newClient.members.transferLeader(leader);
    await exchange(`${leader}-before-${fault}`);
    run(start);
    await exchange(`${leader}-${fault}`);
    run(end);
  }
  await lead(leader === 'n1' ? 'n2' : 'n3');
}
const fragmented = /^IpFragOKs +(\d+)/m.exec(String(run('nstat -asz IpFragOKs')))?.[1];
process.stdout.write(JSON.stringify({ logs: logs.length, fragmentedDatagrams: Number(fragmented) }));
process.exit(0);
