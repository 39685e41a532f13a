/** Checks that this node's server responds, and that the leader and the other members are reachable from here. */

import { UnreachableError } from '../../core/base/errors.ts';
import { ROUND_TRIP_MS_MAX } from '../../core/base/limits.ts';
import type { Client, ClusterStatus } from '../../core/index.ts';
import { CLONE_ADVICE } from '../../host/installation/advice.ts';
import { DATA_FOLDER } from '../../host/installation/paths.ts';
import { describeDatagramSize, pathSizes } from '../../host/io/path-sizes.ts';
import { adviseTtl, describeSlowness, slowness } from '../../host/io/slowness.ts';
import { isNearlyFull, tableUsage } from '../../host/io/tables.ts';
import { describeAvailableRaise } from '../../host/io/versions.ts';
import { NEW_ADDRESSES_HINT } from '../../host/parsing/default-config.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { readAgentFacts } from '../../service-manager/status/agent-facts.ts';
import { backupProblems } from '../../service-manager/status/backups.ts';
import { describeOtherServers } from '../../service-manager/status/other-servers.ts';
import {
  adviseOnReadOnlyNode,
  remedyForHealth,
  remedyForUnresponsive,
} from '../../service-manager/status/remedies.ts';
import { isMoving, type LostAddress, lostAddress } from '../server/lost-address.ts';
import { connectableAddress } from '../server/self-check.ts';
import type { ServerConfig } from '../server/server-config.ts';
import { type Finding, ok, warning, wrong } from './finding.ts';
import { assessTables, findCulprits } from './tables.ts';

/** A handshake and a request take two round trips. */
const TIMEOUT_MS = 2.5 * ROUND_TRIP_MS_MAX;
const BRIEF_TIMEOUT_MS = 2_000;

export async function checkCluster(config: ServerConfig, version: string): Promise<readonly Finding[]> {
  const lost = lostAddress(config);
  if (lost !== null) return [await assessLostAddress(config, lost)];
  const localAddress = connectableAddress(config.listen);
  const localStatus = await queryStatus([localAddress], config.keyFile);
  if (localStatus === null) {
    const remedy =
      'fix any failure above first. Otherwise check that it is running and uses this key; see journalctl -u bramble, or its output';
    return [wrong('server', `does not respond at ${localAddress}`, remedy)];
  }
  const otherAddresses = localStatus.members
    .filter((member) => member.id !== config.node)
    .map((member) => member.address);
  const fullStatus = await queryStatus([localAddress, ...otherAddresses], config.keyFile);
  const findings = await assessWithAgents(fullStatus ?? localStatus, config.node, version, config.keyFile);
  if (!isMoving(config.dataDir)) return findings;
  const remedy =
    'start the other nodes, and run sudo bramble init --listen ADDRESS on each that has a new address';
  return [warning('address', `the move to ${config.listen} is waiting for a majority`, remedy), ...findings];
}

/** Null if this node's server does not respond or belongs to no cluster. `checkCluster` reports that. */
export async function localClusterId({ listen, keyFile }: ServerConfig): Promise<string | null> {
  const status = await queryStatus([connectableAddress(listen)], keyFile, BRIEF_TIMEOUT_MS).catch(() => null);
  return status?.clusterId || null;
}

/** A clone of a node's disk looks like that node at a new address, except that the original still responds. */
async function assessLostAddress(
  { node, listen, keyFile, dataDir }: ServerConfig,
  lost: LostAddress,
): Promise<Finding> {
  // Only root can read the key.
  const query = () => queryStatus([listen], keyFile, BRIEF_TIMEOUT_MS).catch(() => null);
  const atFormer = dataDir === DATA_FOLDER ? await query() : null;
  return atFormer?.servers[0]?.status?.node === node
    ? wrong(
        'address',
        `this machine’s disk is a clone: it is set up as ${node}, but ${node} responds at ${listen}`,
        `do not move it. ${CLONE_ADVICE}`,
      )
    : wrong('address', lost.cause, lost.remedy);
}

/**
 * Checks a cluster through some of its servers, none of which has to run on this machine. `keyFile` is null for an
 * insecure cluster.
 */
export async function checkServers(
  { servers, keyFile }: { readonly servers: readonly string[]; readonly keyFile: string | null },
  version: string,
): Promise<readonly Finding[]> {
  const seedStatus = await queryStatus(servers, keyFile);
  if (seedStatus === null) {
    const remedy = `check BRAMBLE_SERVERS, and that the servers are running and use this key. ${NEW_ADDRESSES_HINT}`;
    return [wrong('servers', `none responds at ${servers.join(', ')}`, remedy)];
  }
  const fullStatus = await queryStatus(
    [...servers, ...seedStatus.members.map(({ address }) => address)],
    keyFile,
  );
  return assessWithAgents(fullStatus ?? seedStatus, null, version, keyFile);
}

async function assessWithAgents(
  status: ClusterStatus,
  node: string | null,
  version: string,
  keyFile: string | null,
): Promise<Finding[]> {
  const usage = tableUsage(status);
  const servers = status.servers.filter((server) => server.status !== null).map(({ address }) => address);
  const culprits = usage.some(isNearlyFull)
    ? await query(servers, keyFile, (client) => findCulprits(client, usage))
    : null;
  const { backups, otherServers, readOnlyNodes } = await readAgentFacts(status);
  // `checkBackups` reports this node's own failure, with its cause.
  const ofOthers = backups && { ...backups, failures: backups.failures.filter((each) => each.node !== node) };
  return [
    // The agent of such a node has named the cause.
    ...assessCluster(status, node, version, culprits ?? undefined).filter(
      ({ text }) => !readOnlyNodes.some((id) => text.startsWith(`${id} (`)),
    ),
    ...readOnlyNodes.map(adviseOnReadOnlyNode).map(({ text, remedy }) => warning('members', text, remedy)),
    ...(ofOthers ? backupProblems(ofOthers, compactDuration) : []).map(({ text, remedy }) =>
      warning('backups', text, remedy),
    ),
    ...describeOtherServers(otherServers).map(({ text, remedy }) => warning('members', text, remedy)),
  ];
}

const queryStatus = (servers: readonly string[], keyFile: string | null, timeoutMs?: number) =>
  query(servers, keyFile, (client) => client.status(), timeoutMs);

/** Returns null if no server responds. */
async function query<T>(
  servers: readonly string[],
  keyFile: string | null,
  read: (client: Client) => Promise<T>,
  timeoutMs = TIMEOUT_MS,
): Promise<T | null> {
  const { connect } = await import('../../core/index.ts');
  const security = keyFile === null ? { insecure: true } : { keyFile };
  try {
    const client = await connect({
      servers: [...new Set(servers)],
      timeoutMs,
      ...security,
    });
    try {
      return await read(client);
    } finally {
      await client.close();
    }
  } catch (error) {
    if (error instanceof UnreachableError) return null;
    throw error;
  }
}

/**
 * Derives findings from the members' status responses.
 *
 * `node` is the server whose health is reported; if null, every server's is. `version` is this program's version.
 */
export function assessCluster(
  status: ClusterStatus,
  node: string | null,
  version: string,
  culprits?: ReadonlyMap<string, string>,
): readonly Finding[] {
  const statuses = status.servers.flatMap((server) => (server.status === null ? [] : [server.status]));
  const findings = statuses
    // Another node's failing disk endangers the whole cluster, and its owner may run doctor anywhere.
    .filter((view) => node === null || view.node === node || remedyForHealth(view.node, view.health) !== null)
    .map((view) =>
      view.health === 'ok'
        ? ok('server', `${view.node} is healthy`)
        : warning(
            'server',
            `${view.node} reports: ${view.health}`,
            remedyForHealth(view.node, view.health) ?? 'see bramble status',
          ),
    );
  if (status.leader === null) {
    const remedy = 'a majority of the members must be running and able to reach each other';
    findings.push(wrong('leader', 'no leader, so writes are unavailable', remedy));
  } else findings.push(ok('leader', status.leader));
  // `assessWithAgents` explains the servers that a restore has left behind.
  const leftBehind = status.servers.flatMap(({ other }) =>
    other && other.relation !== 'unknown' ? other : [],
  );
  const isKnown = (id: string): boolean =>
    status.members.some((member) => member.id === id) || leftBehind.some((other) => other.node === id);
  if (status.leader !== null && node !== null && !isKnown(node)) {
    const remedy = `stop its server, or add it: bramble members add ${node}=HOST:PORT`;
    findings.push(warning('members', `${node} is not a member of the cluster`, remedy));
  }
  for (const { address, problem, other } of status.servers) {
    if (problem === null || leftBehind.some((each) => each.address === address)) continue;
    const id = status.members.find((member) => member.address === address)?.id ?? address;
    const remedy =
      other === undefined
        ? remedyForUnresponsive(status, address)
        : 'list only the servers of one cluster, and stop one that has a member’s address';
    findings.push(warning('members', `${id} (${address}): ${problem}`, remedy));
  }
  findings.push(...assessTables(tableUsage(status), culprits));
  const slow = slowness(status);
  if (slow !== null) findings.push(warning('latency', describeSlowness(slow), adviseTtl(slow)));
  for (const size of pathSizes(status)) {
    const explanation =
      size.lostBytes === 0 ? '' : ' (a tunnel or DSL link lowers the path MTU; the servers adapt)';
    findings.push(ok('paths', `${describeDatagramSize(size)}${explanation}`));
  }
  const mismatchedServers = statuses.filter((view) => view.version !== version);
  for (const view of mismatchedServers) {
    const remedy =
      'finish the upgrade, or restart the server that runs the old release; sudo bramble doctor on that node prints the command';
    findings.push(
      warning('version', `${view.node} runs ${view.version}, this program is ${version}`, remedy),
    );
  }
  if (mismatchedServers.length === 0)
    findings.push(ok('version', `${version} on every server that responds`));
  const raiseNotice = describeAvailableRaise(status);
  if (raiseNotice !== null) {
    const remedy = 'run bramble cluster-version raise once you no longer need to roll back';
    findings.push(warning('formats', raiseNotice, remedy));
  }
  return findings;
}
