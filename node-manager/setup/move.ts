/**
 * Moves a node to a new address, for `bramble init --listen`.
 *
 * /etc/bramble/moving holds the former address until the cluster has recorded the new one. That needs a majority, which may
 * appear long after the command has ended, so bramble-move.service continues the move while the file exists.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import { lockFile } from '../../core/storage/fs/flock.ts';
import { hostOf, portOf } from '../../host/installation/addresses.ts';
import { CLONE_ADVICE, clientSteps } from '../../host/installation/advice.ts';
import { readAgentView } from '../../host/installation/agent-view.ts';
import { INSTANCE_UNITS, thisNode } from '../../host/installation/node-config.ts';
import type { Identity, ServerFile } from '../../host/installation/schema.ts';
import { SETUP_LOCK } from '../../host/installation/units.ts';
import { confirm, notice } from '../../host/io/report.ts';
import { parseServerAddress } from '../../host/parsing/addresses.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { unitName } from '../../service-manager/units/description.ts';
import { toEntry } from '../../service-manager/units/entry.ts';
import {
  enabledUnits,
  isFromInventory,
  readManagedDescription,
} from '../../service-manager/units/installed.ts';
import { restartWithWarning } from '../../service-manager/units/restart.ts';
import { newAddressCommands } from '../../service-manager/units/show.ts';
import { connectTo, isVoting, loginOf, readStatus, summaryOf, warnOfUfw } from './cluster.ts';
import { isInSubnet, thisMachine } from './identity.ts';
import { withoutTemplates } from './inventory-units.ts';
import { type Progress, QUERY_TIMEOUT_MS, Relocation } from './relocation.ts';
import { findServers, SEARCH_TIMEOUT_MS, subnetHosts } from './search.ts';

const RETRY_MS = 500;
/** How long the command waits for servers that have found each other to elect a leader. */
const ELECTION_WAIT_MS = 45_000;
/** How long the command waits for nodes that the search has not found. */
const SEARCH_WAIT_MS = 7_000;
const NODE_UNITS = ['bramble-agent', 'bramble-gateway', 'bramble'];

const readServer = (): ServerFile => thisNode.read('server') as ServerFile;

/** Refuses a clone before anything changes. Otherwise stops the node's units, and rewrites its files. */
export async function beginMove(
  context: Context,
  server: ServerFile,
  listen: string,
  key: string,
): Promise<void> {
  const others = [...thisNode.otherServers(), ...readPeers(context).filter((peer) => peer !== listen)];
  if (listen !== server.listen) {
    notice(context, `Checking that no other machine runs ${server.node}.`);
    const original = await findOriginal(server, listen, others, key);
    if (original !== null) throw cloneError(server.node, `${server.node} responds at ${original}`);
    notice(
      context,
      `None does. Moving ${server.node} from ${server.listen} to ${listen}, with its data. If this SD card is a clone, it now replaces the original, and lacks the writes since it was copied.`,
    );
  }
  // The last two would otherwise write to the same files.
  await runTool('systemctl', 'stop', ...NODE_UNITS, 'bramble-move', 'bramble-members.service');
  if (listen !== server.listen) thisNode.beginMove(server.listen);
  thisNode.setAddress(server, listen, others);
}

function readPeers({ settings }: Context): string[] {
  return (settings.list('peers') ?? []).map((text) => {
    const address = parseServerAddress(text.replace(/^.*=/, ''));
    if (address !== null) return address;
    throw wrongUsage(`--peers has ${JSON.stringify(text)}; each must be the IPv4 address of another node`);
  });
}

/** Every address in this node's subnet, with each port that the cluster uses. */
function candidatesFor(listen: string, others: readonly string[]): string[] {
  const own = thisMachine().addresses.find(({ address }) => address === hostOf(listen));
  const hosts = own === undefined ? [] : subnetHosts(own.address, own.prefix);
  const ports = [...new Set([listen, ...others].map(portOf))];
  return [...others, ...ports.flatMap((port) => hosts.map((host) => `${host}:${port}`))];
}

/** Returns the address of another machine that runs this node, or null. Its agent counts too, since a server restarts. */
async function findOriginal(
  { node, listen: former }: ServerFile,
  listen: string,
  others: readonly string[],
  key: string,
): Promise<string | null> {
  const ownHosts = thisMachine().addresses.map(({ address }) => address);
  const isForeign = (address: string): boolean => !ownHosts.includes(hostOf(address));
  const agent = thisNode.agentAddress(former);
  const [view, atFormer] = await Promise.all([
    isForeign(former) ? readAgentView(`${hostOf(former)}:${portOf(agent)}`, QUERY_TIMEOUT_MS) : null,
    findServers([former].filter(isForeign), key, QUERY_TIMEOUT_MS),
  ]);
  // The search runs afterwards, because it would take a slow board's processor from those queries.
  const candidates = candidatesFor(listen, [former, ...others]).filter(isForeign);
  const elsewhere = await findServers(candidates, key, SEARCH_TIMEOUT_MS);
  const original = [...atFormer, ...elsewhere].find(({ status }) => status.node === node);
  return original?.address ?? (view?.node === node ? hostOf(former) : null);
}

function cloneError(node: string, evidence: string): CommandError {
  return new CommandError(
    `Cannot move ${node}: ${evidence}. This machine’s SD card is therefore a clone or an old image, and must not take its place.\n${CLONE_ADVICE}`,
    EXIT.no,
  );
}

/** Continues the move until it is complete or `mayPause`. Throws if it has become impossible. */
async function pursueMove(
  context: Context,
  key: string,
  mayPause: (missing: readonly string[]) => boolean,
): Promise<Progress> {
  const identity = readServer();
  const { node, listen } = identity;
  const contacts = thisNode.otherServers();
  const relocation = new Relocation({
    identity,
    key,
    contacts,
    candidates: () => candidatesFor(listen, contacts),
    async introduce(addresses) {
      thisNode.setMembers([...new Set([listen, ...addresses, ...thisNode.otherServers()])]);
      await runTool('systemctl', 'try-restart', ...NODE_UNITS);
      // A holder's final save needs the majority that this move is about to restore.
      await restartWithWarning(context, INSTANCE_UNITS, ['try-restart', '--no-block']);
    },
  });
  let progress = await relocation.advance();
  while (progress.type === 'waiting') {
    if (mayPause(progress.missing)) return progress;
    await sleep(RETRY_MS);
    progress = await relocation.advance();
  }
  if (progress.type === 'clone') {
    await runTool('systemctl', 'stop', ...NODE_UNITS);
    thisNode.setAddress(identity, thisNode.formerAddress(), contacts);
  }
  thisNode.endMove();
  if (progress.type === 'clone') throw cloneError(node, progress.evidence);
  if (progress.type === 'recorded') return progress;
  throw new CommandError(
    `${node} now listens at ${listen}, but it was removed from the cluster. To add it again, run sudo bramble invite on a member, and sudo bramble join here`,
    EXIT.no,
  );
}

/** Ends `bramble init` on a moving node, whose units run. */
export async function completeMove(context: Context, identity: Identity, key: string): Promise<number> {
  const { node, listen } = identity;
  await restartWithWarning(context, enabledUnits().map(unitName), ['restart', '--no-block']).catch(
    ({ message }: Error) => context.output.message(`Warning: ${message}`),
  );
  await warnOfUfw(context, listen);
  notice(context, 'Searching for the other nodes.');
  const startedAt = nodeClock.now();
  const progress = await pursueMove(
    context,
    key,
    (missing) => nodeClock.now() - startedAt >= (missing.length > 0 ? SEARCH_WAIT_MS : ELECTION_WAIT_MS),
  );
  const client = await connectTo(context, [listen], key);
  const status = await readStatus(client, (each) => progress.type === 'waiting' || isVoting(each, node));
  const missing = progress.type === 'waiting' ? progress.missing : null;
  const lines =
    missing === null
      ? [`${node} has moved to ${listen}. Keep that address fixed, for example with a DHCP reservation.`]
      : [
          `${node} now listens at ${listen}. Its move completes by itself once a majority of the nodes has a leader.`,
          missing.length === 0
            ? 'There is none yet; sudo bramble doctor may show why.'
            : `Not found yet: ${missing.join(', ')}. If they are in another subnet, repeat this command with --peers ADDRESS,…`,
        ];
  lines.push(
    'On each other node whose address has changed, run: sudo bramble init --listen ITS-NEW-ADDRESS',
    `A computer that joined as a client still has the old addresses. To update them, ${clientSteps(loginOf(context, listen))}`,
  );
  await confirm(context, { ...summaryOf(identity, status), pending: missing !== null }, lines.join('\n'));
  for (const warning of moveWarnings()) context.output.message(`Warning: ${warning}`);
  return EXIT.fine;
}

function moveWarnings(): string[] {
  const { addresses } = thisMachine();
  const stranded = enabledUnits().filter(
    ({ template, name }) => template === 'vip' && !addresses.some((own) => isInSubnet(name, own)),
  );
  const warnings = stranded.map((unit) => {
    const entry = withoutTemplates(toEntry({ ...readManagedDescription(unit), name: 'NEW' }));
    // Chained, so that a node without the settings or the saves does not become a standby.
    const step = isFromInventory(unit)
      ? `Then change it in bramble_vips. Settings made by hand do not follow it, so its entry needs all of these fields:\n  - ${JSON.stringify(entry)}`
      : `Once all nodes have moved, run this here, and only on the other nodes that print this warning:\n  ${newAddressCommands(unit).join(' &&\n  ')}`;
    return `the virtual address ${unit.name} is outside this node’s new subnet. Choose an unused address NEW in it, and give that to the service’s clients. ${step}`;
  });
  if (thisNode.followsMembers()) return warnings;
  return [
    ...warnings,
    'if Ansible manages this cluster, put the new addresses into the inventory once all nodes have moved, and run site.yml. That updates the monitoring and the remaining settings.',
  ];
}

/** Runs in bramble-move.service. */
export async function finishMove(context: Context): Promise<number> {
  // `bramble init` starts this unit with the server, and makes the first attempts itself.
  let lock = await lockFile(SETUP_LOCK);
  for (; lock.type === 'taken'; lock = await lockFile(SETUP_LOCK)) await sleep(RETRY_MS);
  if (lock.type === 'held') await lock.release();
  if (!thisNode.isMoving()) return EXIT.fine;
  const { node, listen } = readServer();
  notice(context, `Waiting for a majority of the nodes, to record that ${node} is at ${listen}.`);
  await pursueMove(context, thisNode.secret('client.key'), () => false);
  notice(context, `${node} has moved to ${listen}.`);
  return EXIT.fine;
}
