/** What `init`, `invite` and `join` need to know about the cluster, and how they report the result. */

import { setTimeout as sleep } from 'node:timers/promises';
import { UnreachableError } from '../../core/base/errors.ts';
import { type Client, type ClusterStatus, connect } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { agentOf, hostOf, portOf } from '../../host/installation/addresses.ts';
import { clientSteps, nodeSteps } from '../../host/installation/advice.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import type { Identity } from '../../host/installation/schema.ts';
import { adviseOnUfw } from '../../host/installation/ufw.ts';
import { confirm } from '../../host/io/report.ts';
import { clusterVersions } from '../../host/io/versions.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { LateToolError } from '../../host/process/system-tool.ts';

export const POLL_MS = 250;
/** Long enough for an election, or for a member that has just started. */
const SETTLE_MS = 5_000;

/** The client closes when the command ends. */
export async function connectTo(context: Context, servers: readonly string[], key: string): Promise<Client> {
  const client = await connect({ servers, key });
  context.onEnd(() => Promise.race([client.close(), sleep(1_000, undefined, { ref: false })]));
  return client;
}

/** Polls the status until `isSettled` or for a few seconds, and returns the last one. */
export async function readStatus(
  client: Client,
  isSettled: (status: ClusterStatus) => boolean = () => true,
): Promise<ClusterStatus> {
  for (const deadline = nodeClock.now() + SETTLE_MS; ; await sleep(POLL_MS)) {
    const status = await client.status({ everyMember: true }).catch((error: unknown) => {
      if (!(error instanceof UnreachableError)) throw error;
      const advice = 'Check that the servers run, and that no firewall blocks their UDP port.';
      throw new CommandError(`${error.message}\n${advice}`, EXIT.unreachable);
    });
    if (isSettled(status) || nodeClock.now() >= deadline) return status;
  }
}

/** In the order of the members' names, which all nodes agree on. */
export function addressesOf(members: readonly { readonly id: string; readonly address: string }[]): string[] {
  return members.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(({ address }) => address);
}

export function viewOf({ servers }: ClusterStatus, node: string | null) {
  return servers.find(({ status }) => status !== null && status.node === node)?.status ?? null;
}

/** The node itself must agree, because the leader lists a member with a new disk as a voter for a while. */
export function isVoting(status: ClusterStatus, node: string): boolean {
  return [node, status.leader].every((viewer) => {
    const view = viewOf(status, viewer);
    return (
      view?.leader != null &&
      view.members.some(({ id, voter, role }) => id === node && voter && role !== 'learner')
    );
  });
}

/** Returns why this node must not join, or null. `versionMax` is the highest cluster version that it supports. */
export function joinProblem(
  status: ClusterStatus,
  { node, listen }: Identity,
  versionMax: number,
): string | null {
  const leader = viewOf(status, status.leader);
  for (const { id, address } of status.members) {
    if (id === node && address !== listen)
      return `the cluster already has a node named ${node}, at ${address}. Change this machine’s host name, or pass --node NAME. If this machine replaces that node, first run sudo bramble members remove ${node} on a member`;
    if (id !== node && address === listen)
      return `${listen} is the address of the member ${id}. If this machine replaces that node, pass --node ${id}`;
    const isUp =
      id === status.leader || leader?.members.some((member) => member.id === id && member.reachable);
    const isOtherCluster = status.servers.some(({ other }) => other?.address === address);
    if (id !== node && isUp && !isOtherCluster && viewOf(status, id) === null)
      return `${id} is up, but does not respond to this machine. Allow UDP port ${portOf(address)} in its firewall`;
  }
  // A member that repeats the command may be the one that the majority lacks.
  if (leader === null && !status.members.some(({ id }) => id === node))
    return 'the cluster has no leader. Start a majority of its nodes first';
  const { version } = clusterVersions(status);
  if (version === null || version <= versionMax) return null;
  return `the cluster uses cluster version ${version}, but this program supports only ${versionMax}. Install bramble ${leader?.version} here`;
}

/** How SSH reaches this node. Several nodes may have one host name, and a node's name need not resolve. */
export function loginOf({ environment: { SUDO_USER } }: Context, listen: string): string {
  return `${SUDO_USER ? `${SUDO_USER}@` : ''}${hostOf(listen)}`;
}

/** What `init` and `join` print with --json. */
export function summaryOf({ node, listen }: Identity, status: ClusterStatus) {
  const voters = status.members
    .filter(({ voter }) => voter)
    .map(({ id }) => id)
    .sort();
  return { node, address: listen, voters, console: `http://${agentOf(listen)}/` };
}

export async function reportNode(
  context: Context,
  identity: Identity,
  status: ClusterStatus,
): Promise<number> {
  const summary = summaryOf(identity, status);
  const { node, address: listen, voters, console: url } = summary;
  const login = loginOf(context, listen);
  const tolerated = Math.floor((voters.length - 1) / 2);
  const lines = [
    `${node} is a voter at ${listen}. Keep that address fixed, for example with a DHCP reservation.`,
    `Nodes:    ${voters.join(', ')}${tolerated > 0 ? ` (${tolerated} may fail)` : ''}`,
    `Console:  ${url} (its API token is in ${thisNode.path('tokens.json')})`,
    tolerated > 0
      ? `Next, to use the cluster from your computer, ${clientSteps(login)}`
      : `Next, to add a node, ${nodeSteps(login)}`,
  ];
  await confirm(context, summary, lines.join('\n'));
  if (voters.length === 2)
    context.output.message(
      'Warning: two nodes tolerate no failure, because a majority needs both. Add a third node.',
    );
  await warnOfUfw(context, listen);
  return EXIT.fine;
}

export async function warnOfUfw({ output }: Context, listen: string): Promise<void> {
  const advice = await adviseOnUfw(listen).catch((error: unknown) => {
    if (!(error instanceof LateToolError)) throw error;
    output.message(`Warning: the firewall is not checked, because ${error.message}.`);
    return null;
  });
  if (advice !== null) output.message(`Warning: ${advice.text}. To fix that, ${advice.remedy}`);
}
