// Runs in user-mode Linux, for netem.system-soak.ts. Injects tc faults on the guest's loopback device, and fails unless
// datagrams arrive accordingly.

import { createSocket } from 'node:dgram';
import { setTimeout as sleep } from 'node:timers/promises';
import { CLIENTS } from '#core/base/faults.ts';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { formatAddress } from '#core/transport/address.ts';
import type { NetworkFault } from '../../../agent/faults/guard-protocol.ts';
import { runTool } from '../../../agent/faults/run-tool.ts';
import { TcInjector } from '../../../agent/faults/tc.ts';
import { eventually } from '../../support/processes.ts';
import { networkFault } from './plan-kit.ts';

const PEER_PORT = 7_701;
const CLIENT_PORT = 7_999;
const HOSTS = { n2: '127.0.0.2', n3: '127.0.0.3' };
const IPV6_HOSTS = { n2: 'fd00::2', n3: 'fd00::3' };
const DELAY = { kind: 'delay', delayMs: 100 } as const;

const tc = (command: string): Promise<string> => runTool('tc', command.split(' '));
const arrivals: string[] = [];
const onDatagram = (datagram: Buffer): number => arrivals.push(String(datagram).trim());
/** One socket receives for both peers, so that it sees the order of arrival. */
createSocket('udp4', onDatagram).bind(PEER_PORT);
createSocket('udp6', onDatagram).bind(CLIENT_PORT);

function server(port: number, hosts = HOSTS) {
  const isIpv6 = hosts.n2.includes(':');
  const socket = createSocket({ type: isIpv6 ? 'udp6' : 'udp4', ipv6Only: isIpv6 }).bind(port);
  const injector = new TcInjector(SILENT_LOGGER);
  const peers = {
    n2: formatAddress({ host: hosts.n2, port: PEER_PORT }),
    n3: formatAddress({ host: hosts.n3, port: PEER_PORT }),
  };
  const target = {
    type: 'network',
    port,
    owner: `127.0.0.1:${port}`,
    peers,
    devices: { n2: 'lo', n3: 'lo' },
  } as const;
  let faults: NetworkFault[] = [];
  return {
    /** Replaces the faults, which act towards n2 by default. Resolves to the effect of the first. */
    async inject(...wanted: Parameters<typeof networkFault>[0][]) {
      faults = wanted.map((fault) => networkFault({ ...fault, target }));
      return [...(await injector.reconcile(faults, [])).values()][0];
    },
    /** A new injector remembers nothing, like that of a restarted agent. */
    clear: () => new TcInjector(SILENT_LOGGER).reconcile([], faults),
    /** Sends a datagram to n2 and then one to n3, until they arrive as `expected`. */
    delivers: (expected: string, sizeBytes = 60) =>
      eventually(
        async () => {
          arrivals.length = 0;
          for (const [peer, host] of Object.entries(hosts))
            socket.send(peer.padEnd(sizeBytes), PEER_PORT, host);
          await sleep(3 * DELAY.delayMs);
          return arrivals.join(' ') === expected;
        },
        `port ${port} delivers ${expected} with ${faults.map(({ kind }) => kind)}`,
      ),
    /** Sends a datagram to a client on n2's machine, until so many copies of it arrive. */
    responds: (copies: number, sizeBytes = 60) =>
      eventually(
        async () => {
          arrivals.length = 0;
          socket.send('client'.padEnd(sizeBytes), CLIENT_PORT, hosts.n2);
          await sleep(DELAY.delayMs);
          return arrivals.length === copies;
        },
        `port ${port} delivers ${copies} responses with ${faults.map(({ kind }) => kind)}`,
      ),
  };
}

// These ports have the same tag.
const [first, second] = [server(7_700), server(9_489)];
const before = await tc('qdisc show dev lo');

await first.inject({ kind: 'duplicate', percent: 100, peer: null });
await first.delivers('n2 n2 n3 n3');
await first.inject({ kind: 'rate', kilobitsPerSecond: 8 });
await first.delivers('n3 n2');
// A reordered datagram skips the delay.
await first.inject(DELAY, { kind: 'reorder', percent: 100 });
await first.delivers('n2 n3');
await first.inject(DELAY);
await first.delivers('n3 n2');
await second.delivers('n2 n3');

// Large datagrams cannot bypass a fault as IP fragments. Those of other ports and to other peers are unaffected.
await runTool('ip', 'link set lo mtu 1500'.split(' '));
await first.delivers('n3', 5_000);
await second.delivers('n2 n3', 5_000);
for (const host of Object.values(IPV6_HOSTS)) await runTool('ip', ['address', 'add', host, 'dev', 'lo']);
createSocket({ type: 'udp6', ipv6Only: true }, onDatagram).bind(PEER_PORT);
const third = server(7_702, IPV6_HOSTS);
await third.delivers('n2 n3', 5_000);
await third.inject(DELAY);
await third.delivers('n3 n2');
await third.delivers('n3', 5_000);

// A fault for clients affects neither the peers nor their own faults, whichever came first, nor another server.
const LOST_RESPONSES = { kind: 'loss', percent: 100, peer: CLIENTS, id: 'clients' } as const;
await first.clear();
await third.clear();
for (const own of [first, third]) {
  await own.inject(LOST_RESPONSES);
  await own.delivers('n2 n3');
  await own.delivers('n2 n3', 5_000);
  await own.responds(0);
  await second.responds(1);
  await own.inject(LOST_RESPONSES, DELAY);
  await own.delivers('n3 n2');
  await own.inject(DELAY, { ...LOST_RESPONSES, percent: 0.01 });
  await own.delivers('n3 n2');
  await own.responds(1);
  await own.responds(0, 5_000);
  await own.inject({ ...LOST_RESPONSES, kind: 'duplicate' }, { kind: 'duplicate', percent: 100 });
  await own.delivers('n2 n2 n3');
  await own.responds(2);
  await own.clear();
}
await first.inject(DELAY);

await tc('filter del dev lo parent b7a:');
await first.inject(DELAY);
await second.inject({ kind: 'loss', percent: 100 });
await second.delivers('n3');
const dropped = (await second.inject({ kind: 'loss', percent: 100 }))?.newPackets;
await second.clear();
await first.delivers('n3 n2');
await first.clear();
const after = await tc('qdisc show dev lo');

await tc('qdisc add dev lo root handle 5: pfifo');
const refusal = (await first.inject(DELAY))?.idle;
await first.clear();
const result = { dropped, before, after, refusal, foreign: await tc('qdisc show dev lo') };
process.stdout.write(`\nRESULT ${JSON.stringify(result)}\n`, () => process.exit(0));
