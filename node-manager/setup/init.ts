/** `bramble init` starts a cluster, resumes an interrupted set-up, restores a backup, or moves a node to a new address. */

import { randomBytes } from 'node:crypto';
import { nodeEntropy } from '../../core/node/crypto.ts';
import { readKeyFile } from '../../core/node/keys-file.ts';
import { formatKeyFile, newClusterKey } from '../../core/wire/keys.ts';
import { ERASE_ADVICE } from '../../host/installation/advice.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { CONFIG_FOLDER } from '../../host/installation/paths.ts';
import type { ServerFile } from '../../host/installation/schema.ts';
import { lockInstallation, requireRoot, startUnits } from '../../host/installation/units.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { describeOtherServers } from '../../problems/other-servers.ts';
import { enableBackups } from '../backup/automatic.ts';
import { connectTo, isVoting, readStatus, reportNode } from './cluster.ts';
import { readExistingServer } from './existing.ts';
import { chooseIdentity } from './identity.ts';
import { beginMove, completeMove } from './move.ts';
import { refuseTakenPorts } from './ports.ts';
import { formerMembersWarning, prepareRestore, restoreNode } from './restore.ts';

/** The node as it will be. */
interface Founder {
  readonly server: ServerFile;
  /** The text of the cluster key. */
  readonly key: string;
  readonly isKeyNew: boolean;
}

export async function init(context: Context): Promise<number> {
  const { settings } = context;
  requireRoot(context, '. To try a cluster without installing it, run bramble lab');
  await lockInstallation(context);
  await prepareRestore(context);
  const existing = readExistingServer();
  const hasOwnKey = existing !== null && thisNode.has('cluster.key');
  refuseOtherCluster(existing, hasOwnKey);
  const { node, listen } = chooseIdentity(settings, existing, []);
  const moves = existing !== null && (listen !== existing.listen || thisNode.isMoving());
  const backup = settings.text('restore');
  if (!moves && settings.list('peers') !== null)
    throw wrongUsage(
      'bramble init: --peers is only for a move to a new address. To add a node, use bramble invite',
    );
  if (moves && backup !== null)
    throw wrongUsage(
      `bramble init: --restore cannot move a node that is set up at ${existing.listen}. ${ERASE_ADVICE}`,
    );
  await refuseTakenPorts(listen);

  const key = hasOwnKey
    ? (await readKeyFile(thisNode.path('cluster.key'), ['cluster'])).key
    : newClusterKey(nodeEntropy);
  const server = { node, listen, cluster: existing?.cluster ?? 'bramble', peers: [`${node}=${listen}`] };
  const founder = { server, key: formatKeyFile(key), isKeyNew: !hasOwnKey };
  if (moves) return move(context, founder, existing);
  return backup === null ? start(context, founder) : restore(context, founder, backup);
}

function refuseOtherCluster(existing: ServerFile | null, hasOwnKey: boolean): void {
  const refuse = (reason: string) => new CommandError(`${reason}. ${ERASE_ADVICE}`, EXIT.no);
  const [foreignKey] = thisNode.keyFiles();
  if (!hasOwnKey && foreignKey !== undefined)
    throw refuse(`Cannot start a new cluster: ${foreignKey} belongs to another`);
  // New secrets would differ from those of the cluster. tokens.json is the last secret that `join` writes.
  if (existing?.join !== undefined && !(hasOwnKey && thisNode.has('tokens.json')))
    throw refuse('This node has begun to join a cluster: run bramble join again');
}

const CREATING = `the keys and the configuration in ${CONFIG_FOLDER}.`;
const keeping = (what: string): string => `This node already has a cluster. Its ${what} stay as they are.`;

/** Each step skips what is done, so this also resumes an interrupted set-up. */
async function start(context: Context, founder: Founder): Promise<number> {
  notice(context, founder.isKeyNew ? `Creating ${CREATING}` : keeping('keys and data'));
  await writeFiles(founder);
  await startServices(context);
  await enableBackups(context);
  return reportVoter(context, founder);
}

async function restore(context: Context, founder: Founder, backup: string): Promise<number> {
  notice(context, founder.isKeyNew ? `Reading the backup, and then creating ${CREATING}` : keeping('keys'));
  const formerMembers = await restoreNode(context, backup, founder.server, () => writeFiles(founder));
  try {
    await startServices(context);
    await enableBackups(context);
    return await reportVoter(context, founder);
  } finally {
    if (formerMembers.length > 0) context.output.message(formerMembersWarning(formerMembers));
  }
}

async function move(context: Context, founder: Founder, existing: ServerFile): Promise<number> {
  const { server, key, isKeyNew } = founder;
  notice(context, isKeyNew ? `Creating ${CREATING}` : keeping('keys and data'));
  await beginMove(context, existing, server.listen, key);
  await writeFiles(founder);
  await startServices(context);
  // bramble-move.service may have completed an earlier move before this command stopped it.
  if (thisNode.isMoving()) return completeMove(context, server, key);
  await enableBackups(context);
  return reportVoter(context, founder);
}

function writeFiles({ server, key }: Founder): Promise<void> {
  const first = { token: randomBytes(24).toString('hex'), may: ['read', 'write', 'administer'] };
  return thisNode.create(server, [server.listen], {
    key,
    agentToken: `${randomBytes(20).toString('hex')}\n`,
    apiTokens: `${JSON.stringify({ first }, null, 2)}\n`,
  });
}

function startServices(context: Context): Promise<void> {
  notice(context, 'Starting the server, the gateway and the agent.');
  return startUnits();
}

async function reportVoter(context: Context, { server, key }: Founder): Promise<number> {
  const { node, listen } = server;
  const client = await connectTo(context, [listen], key);
  const all = await readStatus(client, (each) => isVoting(each, node));
  const others = all.servers.flatMap(({ other }) => other ?? []);
  for (const { text, remedy } of describeOtherServers(others))
    context.output.message(`Warning: ${text}. To end that, ${remedy}`);
  // Beside a second cluster, the members' merged status may be that of the other one.
  const status = others.length === 0 ? all : await client.status();
  if (isVoting(status, node)) return reportNode(context, server, status);
  throw new CommandError(
    `${node} runs, but has no leader or is not a voter. If bramble join was interrupted, run it again; otherwise run sudo bramble doctor`,
    EXIT.no,
  );
}
