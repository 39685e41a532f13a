/** Reads the cluster from a node's agent, which needs no key. */

import { connect, type NetConnectOpts, type Socket } from 'node:net';
import type { OtherServer } from '../../core/base/other-cluster.ts';
import { AGENT_PORT, hostOf, localAddress, portOf } from './addresses.ts';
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

export interface AgentSearch {
  /** The value of BRAMBLE_AGENTS. */
  readonly agents?: string | undefined;
  readonly handshakeMs?: number;
}

/** The view of the first agent that responds for this cluster, or null. Also works on a client's machine. */
export function readClusterAgent<View extends AgentView = AgentView>(
  {
    clusterId,
    members,
  }: {
    readonly clusterId: string;
    readonly members: readonly { readonly address: string; readonly reachable: boolean }[];
  },
  path?: string,
  search: AgentSearch = {},
): Promise<View | null> {
  const servers = members.flatMap(({ address, reachable }) => (reachable ? address : []));
  return readFirst<View>(servers, path, search, (view) => view.clusterId === clusterId);
}

/** The same for a cluster of which only the addresses of some `servers` are known. */
export function readAgentBeside(
  servers: readonly string[],
  path: string,
  search: AgentSearch,
): Promise<AgentView | null> {
  // Several clusters can share a host only on its loopback interface. Elsewhere, `servers` may have host names.
  const isShared = servers.every((server) => /^(127\.|\[::1\]|localhost:)/.test(server));
  const hasServer = ({ nodes }: AgentView) =>
    nodes.some((node) => servers.includes(localAddress(`${node?.address}`)));
  return readFirst(servers, path, search, (view) => !isShared || hasServer(view));
}

function readFirst<View extends AgentView>(
  servers: readonly string[],
  path: string | undefined,
  { agents, handshakeMs }: AgentSearch,
  isWanted: (view: View) => boolean,
): Promise<View | null> {
  const done = new AbortController();
  const views = agentAddresses(servers, agents).map(async (address) => {
    const view = await readAgentView<View>(address, CLUSTER_AGENT_TIMEOUT_MS, done.signal, path, handshakeMs);
    return view !== null && isWanted(view) ? view : Promise.reject();
  });
  return Promise.any(views)
    .catch(() => null)
    .finally(() => done.abort());
}

/** This node's agent, if its server is one of `servers`. */
export function ownAgent(
  servers: readonly string[],
): { readonly node: string; readonly port: number } | null {
  try {
    const { node = '', server = '', listen = '' } = thisNode.read('agent', () => {}) ?? {};
    const isOwn = servers.some((address) => localAddress(address) === localAddress(server));
    return isOwn ? { node, port: portOf(listen) || AGENT_PORT } : null;
  } catch {
    // `doctor` reports a damaged file.
    return null;
  }
}

/** The listed agents, and one beside each server. A member knows the port of the agents. */
function agentAddresses(servers: readonly string[], variable = ''): string[] {
  const port = ownAgent(servers)?.port ?? AGENT_PORT;
  const listed = variable.split(',').flatMap((text) => text.trim() || []);
  return [
    ...new Set([
      ...listed.map((text) => (/:\d+$/.test(text) ? text : `${text}:${AGENT_PORT}`)),
      ...servers.map((address) => `${hostOf(localAddress(address))}:${port}`),
    ]),
  ];
}
