/** Finds out whether a machine's IP stack accepts an address, which a proxy for its ARP replies cannot imitate. */

import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { runTool, tryTool } from '../../host/process/system-tool.ts';
import type { VirtualAddress } from './network.ts';

/** Linux sends one ICMP error per second to a host, so a shorter wait could miss a machine. */
const WAIT_MS = 1_500;
const RESEND_MS = 250;
/** The ports that a node's firewall is most likely to pass: SSH, DNS, HTTP, and bramble's server and agent. */
const TCP_PORTS = [22, 53, 80, 7_710];
const UDP_PORTS = [53, 7_700];

/** Whether the machine with the MAC address `mac` answers a ping to the address, or accepts or refuses a connection. */
export async function respondsAt({ address, device }: VirtualAddress, mac: string): Promise<boolean> {
  // The neighbour cache may still have an earlier holder.
  await runTool('ip', 'neighbour', 'replace', address, 'lladdr', mac, 'nud', 'stale', 'dev', device);
  const { promise, resolve } = Promise.withResolvers<true>();
  const onError = ({ code }: NodeJS.ErrnoException): void => {
    if (code === 'ECONNREFUSED') resolve(true);
  };
  const streams = TCP_PORTS.map((port) => connect(port, address, () => resolve(true)).on('error', onError));
  const sockets = UDP_PORTS.map((port) => {
    const socket = createSocket('udp4').on('error', onError);
    const resend = (): void => {
      const timer = setInterval(() => socket.send('\0'), RESEND_MS);
      socket.on('close', () => clearInterval(timer));
    };
    socket.on('connect', resend).connect(port, address);
    return socket;
  });
  void tryTool('ping', ['-n', '-c', '1', '-W', '1', address]).then(({ problem }) => problem ?? resolve(true));
  try {
    return await Promise.race([promise, sleep(WAIT_MS, false)]);
  } finally {
    for (const stream of streams) stream.destroy();
    for (const socket of sockets) socket.close();
  }
}
