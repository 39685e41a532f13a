/** Reads the cluster from a node's agent, which needs no key. */

import { connect, type NetConnectOpts, type Socket } from 'node:net';
import type { OtherServer } from '../../core/base/other-cluster.ts';
import { agentOf, hostOf, localAddress, portOf } from './addresses.ts';
import { thisNode } from './node-config.ts';

/** The commands work without the response. */
const CLUSTER_AGENT_TIMEOUT_MS = 1_500;
/** For the jitter of Wi-Fi. */
const HANDSHAKE_MARGIN_MS = 150;

/**
 * How long an agent's machine may take to accept a connection, if the servers took `statusMs` to report their status.
 * Its kernel needs one round trip, however busy the agent is, so a longer silence means that a firewall drops TCP.
 */
export const handshakeLimitMs = (statusMs: number): number => statusMs + HANDSHAKE_MARGIN_MS;

/** The part of the agent's ClusterView that the commands use. */
export interface AgentView {
  readonly node: string;
  readonly leader: string | null;
  readonly nodes: readonly { readonly id: string; readonly address: string }[];
  readonly clusterId?: string;
  readonly otherServers?: readonly OtherServer[];
}

/** The time to resolve a name does not count, and each of its addresses gets an attempt. */
function connectWithin(handshakeMs: number, options: NetConnectOpts): Socket {
  const socket = connect({ ...options, autoSelectFamilyAttemptTimeout: Math.ceil(handshakeMs / 2) });
  // If this process was busy, the timer fires before it learns of the connection.
  const giveUp = () => setImmediate(() => socket.connecting && socket.destroy());
  let timer: NodeJS.Timeout | undefined;
  return socket.on('connectionAttempt', () => {
    clearTimeout(timer);
    timer = setTimeout(giveUp, handshakeMs).unref();
  });
}

/** The cluster as the agent at `address` sees it, or null if no agent responds there. */
export async function readAgentView<View extends AgentView = AgentView>(
  address: string,
  timeoutMs: number,
  signal?: AbortSignal,
  path = '/api/status',
  handshakeMs?: number,
): Promise<View | null> {
  // `fetch` would first compile its HTTP parser, and cannot cancel a pending connection.
  const [{ get }, { json }] = await Promise.all([import('node:http'), import('node:stream/consumers')]);
  const end = AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal ? [signal] : [])]);
  const view = await new Promise<unknown>((resolve, reject) => {
    const options =
      handshakeMs === undefined
        ? { signal: end, agent: false }
        : { signal: end, createConnection: (to: object) => connectWithin(handshakeMs, to as NetConnectOpts) };
    get(`http://${address}${path}`, options, (response) => resolve(json(response))).on('error', reject);
  }).catch(() => null);
  return Array.isArray((view as View | null)?.nodes) ? (view as View) : null;
}

/** The view of the first member's agent that responds for this cluster, or null. Also works on a client's machine. */
export async function readClusterAgent<View extends AgentView = AgentView>(
  cluster: {
    readonly clusterId: string;
    readonly members: readonly { readonly address: string; readonly reachable: boolean }[];
  },
  path?: '/api/services',
  handshakeMs?: number,
): Promise<View | null> {
  const done = new AbortController();
  const views = agentAddresses(cluster.members.filter(({ reachable }) => reachable)).map(async (address) => {
    const view = await readAgentView<View>(address, CLUSTER_AGENT_TIMEOUT_MS, done.signal, path, handshakeMs);
    return view?.clusterId === cluster.clusterId ? view : Promise.reject();
  });
  return Promise.any(views)
    .catch(() => null)
    .finally(() => done.abort());
}

/** A member knows the port of the agents. Servers on the loopback interface share a host, and have no usual port. */
function agentAddresses(members: readonly { readonly address: string }[]): string[] {
  let port = 0;
  try {
    const own = thisNode.read('agent', () => {});
    if (members.some(({ address }) => address === own?.server)) port = portOf(own?.listen ?? '');
  } catch {
    // `doctor` reports a damaged file.
  }
  return members
    .filter(({ address }) => !/^(127\.|\[::1\]|localhost:)/.test(localAddress(address)))
    .map(({ address }) => (port > 0 ? `${hostOf(address)}:${port}` : agentOf(address)));
}
