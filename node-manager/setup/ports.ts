/** Finds taken and blocked ports before a node is set up. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { get } from 'node:http';
import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostOf, portOf } from '../../host/installation/addresses.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { isRunning } from '../../host/installation/units.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';

const PROBE_ATTEMPTS = 4;
const PROBE_WAIT_MS = 500;
const AGENT_TIMEOUT_MS = 15_000;

export async function refuseTakenPorts(listen: string): Promise<void> {
  for (const [unit, protocol, address] of [
    ['bramble', 'UDP', listen],
    ['bramble-agent', 'TCP', thisNode.agentAddress(listen)],
    ['bramble-gateway', 'TCP', thisNode.gatewayAddress()],
  ] as const) {
    const [host, port] = [hostOf(address), portOf(address)];
    if (!(port > 0) || (await isRunning(unit))) continue;
    const socket =
      protocol === 'UDP' ? createSocket('udp4').bind(port, host) : createServer().listen(port, host);
    try {
      await once(socket, 'listening');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') continue;
      throw new CommandError(
        `Cannot start ${unit}: another program uses ${protocol} port ${port}; sudo ss -lntup names it`,
        EXIT.no,
      );
    } finally {
      socket.close();
    }
  }
}

/**
 * Has the agent at `agent` send datagrams to `listen`, which must be free. The server's own traffic would prove nothing,
 * because a stateful firewall admits replies, and would block only the clients.
 */
export async function probeInbound(listen: string, agent: string): Promise<'open' | 'blocked' | 'unknown'> {
  await using socket = createSocket('udp4').bind(portOf(listen), hostOf(listen));
  await once(socket, 'listening');
  const received = once(socket, 'message');
  for (let attempt = 0; attempt < PROBE_ATTEMPTS; attempt++) {
    if (!(await requestProbe(listen, agent))) return 'unknown';
    if (await Promise.race([received, sleep(PROBE_WAIT_MS, false)])) return 'open';
  }
  return 'blocked';
}

/** Resolves to whether the agent has accepted the request. It may still be restarting after the previous join. */
async function requestProbe(listen: string, agent: string): Promise<boolean> {
  const url = `http://${agent}/api/probe?port=${portOf(listen)}`;
  for (const signal = AbortSignal.timeout(AGENT_TIMEOUT_MS); !signal.aborted; await sleep(PROBE_WAIT_MS)) {
    const status = await new Promise((resolve) => {
      get(url, { localAddress: hostOf(listen), agent: false, signal })
        .on('response', (response) => resolve(response.resume().statusCode))
        .on('error', () => resolve(null));
    });
    if (status !== null) return status === 200;
  }
  return false;
}
