/**
 * Accepts an invitation. All checks precede the first change, so a refusal leaves this machine and the membership as
 * they were. Each later step is idempotent.
 */

import { dirname, join as joinPath } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RefusedError } from '../../core/base/errors.ts';
import type { Client, ClusterStatus, ServerStatus } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { AGENT_PORT, agentOf, portOf } from '../../host/installation/addresses.ts';
import { ERASE_ADVICE, SET_DATA_ASIDE } from '../../host/installation/advice.ts';
import { hasOtherKey, readJson, updateJson, writeFile } from '../../host/installation/files.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import type { ClientFile, Identity, NodeSecrets } from '../../host/installation/schema.ts';
import { isRunning, lockInstallation, requireRoot, startUnits } from '../../host/installation/units.ts';
import { confirm, notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { isRootOnNode, userConfigPath } from '../../host/parsing/default-config.ts';
import { badConfiguration, CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { restartWithWarning } from '../../service-manager/units/restart.ts';
import { enableBackups } from '../backup/automatic.ts';
import { SUPPORTED_VERSION_MAX } from '../server/data-directory.ts';
import {
  addressesOf,
  connectTo,
  isVoting,
  joinProblem,
  POLL_MS,
  readStatus,
  reportNode,
  viewOf,
  warnOfUfw,
} from './cluster.ts';
import { readExistingServer } from './existing.ts';
import { chooseIdentity } from './identity.ts';
import type { Invitation } from './invitation.ts';
import { probeInbound, refuseTakenPorts } from './ports.ts';
import { readInvitation } from './read-invitation.ts';
import { QUERY_TIMEOUT_MS } from './relocation.ts';
import { findServers } from './search.ts';

/** Catching up may take any time, but the command gives up when the leader has had no contact for this long. */
const NO_CONTACT_MS = 60_000;
const PROGRESS_INTERVAL_MS = 5_000;

const cannotJoin = (reason: string): CommandError => new CommandError(`Cannot join: ${reason}`, EXIT.no);

export async function join(context: Context): Promise<number> {
  const invitation = await readInvitation(context);
  return invitation.type === 'node' ? joinAsNode(context, invitation) : joinAsClient(context, invitation);
}

async function joinAsClient(context: Context, { servers: seeds, key }: Invitation): Promise<number> {
  const { settings, environment, output } = context;
  if ((settings.text('node') ?? settings.text('listen')) !== null)
    throw wrongUsage('bramble join: --node and --listen are for a node, but this invitation is for a client');
  if (isRootOnNode())
    throw cannotJoin(
      'this invitation is for a client, but root already uses this node’s cluster. Run bramble join without sudo',
    );
  const config = userConfigPath(environment);
  if (config === null) throw badConfiguration('Cannot join: neither HOME nor XDG_CONFIG_HOME is set');
  const keyFile = joinPath(dirname(config), 'client.key');
  const previous = readJson<ClientFile>(config);
  if (hasOtherKey(keyFile, key, 'client') || (previous !== null && previous.keyFile !== keyFile))
    throw cannotJoin(
      `${dirname(config)} is for another cluster, or has a key from before a rotation. Rename that folder first, which keeps its key`,
    );
  const servers = addressesOf((await readStatus(await connectTo(context, seeds, key))).members);
  writeFile(keyFile, key, { mode: 0o600 });
  updateJson(config, { servers, keyFile });
  await confirm(
    context,
    { config, servers },
    `Joined as a client, and saved the settings in ${config}. Next, run: bramble status`,
  );
  for (const name of ['BRAMBLE_SERVERS', 'BRAMBLE_KEY_FILE', 'BRAMBLE_INSECURE', 'BRAMBLE_CONFIG'])
    if (environment[name]) output.message(`Warning: ${name} takes precedence over these settings. Unset it.`);
  return EXIT.fine;
}

async function joinAsNode(context: Context, invitation: Invitation & NodeSecrets): Promise<number> {
  requireRoot(context, '. This invitation is for a node; a client needs one from bramble invite --client');
  await lockInstallation(context);
  const existing = readExistingServer();
  const isOwnFounder = existing?.peers?.length === 1 && !invitation.servers.includes(existing.listen);
  if (isOwnFounder || thisNode.hasOtherKey(invitation.key))
    throw cannotJoin(
      `this machine belongs to another cluster; only the first node runs bramble init. ${ERASE_ADVICE}`,
    );
  const identity = chooseIdentity(context.settings, existing, invitation.servers);
  const { node, listen } = identity;
  if (existing !== null && listen !== existing.listen)
    throw cannotJoin(
      `this machine is already ${node} at ${existing.listen}. To move it with its data, run sudo bramble init --listen ${listen}`,
    );
  await refuseTakenPorts(listen);

  notice(context, `Contacting the cluster at ${invitation.servers.join(', ')}.`);
  const client = await connectTo(context, invitation.servers, invitation.key);
  const problemIn = (each: ClusterStatus) => joinProblem(each, identity, SUPPORTED_VERSION_MAX);
  const status = await readStatus(client, (each) => problemIn(each) === null);
  const problem = problemIn(status);
  if (problem !== null) throw cannotJoin(problem);
  const others = status.members.filter(({ id }) => id !== node);
  if (await isRunning('bramble')) await refuseOtherData(status, identity, invitation.key);
  else await checkFirewalls(context, listen, others);

  notice(context, `Starting the server, the gateway and the agent as ${node}.`);
  const server = { ...identity, cluster: status.cluster, join: addressesOf(others) };
  const servers = addressesOf([...others, { id: node, address: listen }]);
  await thisNode.create(server, servers, invitation);
  await forgetFormerMembers(context, status, servers, identity, invitation.key);
  await startUnits();
  await refuseOtherData(status, identity, invitation.key);
  await enableBackups(context);
  notice(context, `Adding ${node} to the cluster, and waiting until it votes.`);
  // With an address, this would move a member of the same name that has joined since the check.
  await client.members.add(node).catch((error: unknown) => {
    if (!(error instanceof RefusedError && error.reason === 'server-not-heard')) throw error;
    throw noContact(identity);
  });
  return reportNode(context, identity, await awaitVote(context, client, identity));
}

async function ownStatus({ listen }: Identity, key: string): Promise<ServerStatus | undefined> {
  return (await findServers([listen], key, QUERY_TIMEOUT_MS))[0]?.status;
}

/** A node that has missed a restore has the right keys, but no leader of the new cluster would ever hear from it. */
async function refuseOtherData({ clusterId }: ClusterStatus, identity: Identity, key: string): Promise<void> {
  const own = await ownStatus(identity, key);
  if (own === undefined || own.clusterId === clusterId || own.members.length === 0) return;
  throw cannotJoin(
    `this node has the data of a different cluster (${own.clusterId}), as it does if it was switched off during a restore. To join, first run this here. ${SET_DATA_ASIDE}`,
  );
}

/** A server without data joins the first cluster that responds, which could be the old one on a former member. */
async function forgetFormerMembers(
  context: Context,
  { clusterId }: ClusterStatus,
  servers: readonly string[],
  identity: Identity,
  key: string,
): Promise<void> {
  if (thisNode.otherServers().every((address) => servers.includes(address))) return;
  if ((await isRunning('bramble')) && (await ownStatus(identity, key))?.clusterId === clusterId) return;
  await restartWithWarning(context, ['bramble', ...thisNode.setMembers(servers)]);
}

async function checkFirewalls(
  context: Context,
  listen: string,
  members: ClusterStatus['members'],
): Promise<void> {
  for (const { id, address } of members.filter(({ reachable }) => reachable)) {
    const result = await probeInbound(listen, agentOf(address));
    if (result === 'blocked') {
      await warnOfUfw(context, listen);
      throw cannotJoin(
        `a firewall blocks UDP port ${portOf(listen)} of this machine for ${id}. Allow UDP ${portOf(listen)} and TCP ${AGENT_PORT} from all nodes and clients`,
      );
    }
    if (result === 'unknown')
      context.output.message(
        `Warning: the agent of ${id} did not test this machine’s firewall. Check that it runs, and that its TCP port ${AGENT_PORT} is open.`,
      );
  }
}

function noContact({ node, listen }: Identity): CommandError {
  return cannotJoin(
    `no leader is in contact with ${node}. Check journalctl -u bramble, and that all nodes allow UDP port ${portOf(listen)}. Then run this command again`,
  );
}

async function awaitVote(context: Context, client: Client, identity: Identity): Promise<ClusterStatus> {
  const { node, listen } = identity;
  let contactAt = nodeClock.now();
  for (let reportedAt = contactAt; nodeClock.now() - contactAt < NO_CONTACT_MS; await sleep(POLL_MS)) {
    const status = await readStatus(client);
    const members = viewOf(status, status.leader)?.members ?? [];
    const member = members.find(({ id }) => id === node);
    if (member !== undefined && member.address !== listen)
      throw cannotJoin(`the machine at ${member.address} has just joined as ${node} too. ${ERASE_ADVICE}`);
    if (isVoting(status, node)) return status;
    if (member?.reachable) contactAt = nodeClock.now();
    if (nodeClock.now() - reportedAt < PROGRESS_INTERVAL_MS) continue;
    reportedAt = nodeClock.now();
    const total = Math.max(...members.map(({ commitIndex }) => commitIndex));
    const health = viewOf(status, node)?.health ?? 'unknown';
    notice(
      context,
      member?.reachable
        ? `${node} has applied ${member.appliedIndex} of ${total} entries; health: ${health}.`
        : 'Waiting for contact with the leader.',
    );
  }
  throw noContact(identity);
}
