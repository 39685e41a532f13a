/** Checks this machine's connection to the servers, and their versions. It adds the cluster's problems to the findings. */

import { UnreachableError } from '../../core/base/errors.ts';
import { ROUND_TRIP_MS_MAX } from '../../core/base/limits.ts';
import type { Client } from '../../core/index.ts';
import { CLONE_ADVICE } from '../../host/installation/advice.ts';
import { DATA_FOLDER } from '../../host/installation/paths.ts';
import { describeDatagramSize, pathSizes } from '../../host/io/path-sizes.ts';
import { describeAvailableRaise } from '../../host/io/versions.ts';
import { NEW_ADDRESSES_HINT } from '../../host/parsing/default-config.ts';
import { ownAilments } from '../../problems/ailments.ts';
import { readOwnRescues } from '../../service-manager/status/summary.ts';
import { diagnoseRows, explainsSilence } from '../diagnosis/diagnosis.ts';
import { type Examination, type ExamineOptions, examine, examineThroughAgent } from '../diagnosis/examine.ts';
import { remedyForStray } from '../diagnosis/stray-servers.ts';
import { isMoving, type LostAddress, lostAddress } from '../server/lost-address.ts';
import { connectableAddress } from '../server/self-check.ts';
import type { ServerConfig } from '../server/server-config.ts';
import { type Finding, ok, warning, wrong } from './finding.ts';
import { problemFindings } from './problems.ts';
import { checkServices } from './services.ts';
import { withCulprit } from './tables.ts';

/** A handshake and a request take two round trips. */
const TIMEOUT_MS = 2.5 * ROUND_TRIP_MS_MAX;
const BRIEF_TIMEOUT_MS = 2_000;

export interface ClusterCheck {
  readonly findings: readonly Finding[];
  readonly isAvailable: boolean;
}

export interface CheckOptions extends ExamineOptions {
  /** This program's version. */
  readonly version: string;
}

/** `keyFile` is null for an insecure cluster. */
interface Access {
  readonly servers: readonly string[];
  readonly keyFile: string | null;
}

/** Checks the cluster through this node's server. */
export async function checkOwnServer(config: ServerConfig, options: CheckOptions): Promise<ClusterCheck> {
  const lost = lostAddress(config);
  if (lost !== null) return withoutServers([await assessLostAddress(config, lost)]);
  const servers = [connectableAddress(config.listen)];
  const check = await checkThrough({ servers, keyFile: config.keyFile }, config.node, options);
  if (check === null) {
    const remedy =
      'fix any failure above first. Otherwise check that it is running and uses this key; see journalctl -u bramble, or its output';
    const diagnosis = await examineThroughAgent(servers, options);
    // The other servers were not asked.
    const known = diagnosis && problemFindings(diagnosis).filter(({ code }) => code !== 'client-blocked');
    return withoutServers([...(known ?? []), wrong('server', `does not respond at ${servers[0]}`, remedy)]);
  }
  if (!isMoving(config.dataDir)) return check;
  const remedy =
    'start the other nodes, and run sudo bramble init --listen ADDRESS on each that has a new address';
  const move = warning('address', `the move to ${config.listen} is waiting for a majority`, remedy);
  return { ...check, findings: [move, ...check.findings] };
}

/** Checks a cluster through some of its servers, none of which has to run on this machine. */
export async function checkServers(access: Access, options: CheckOptions): Promise<ClusterCheck> {
  const check = await checkThrough(access, null, options);
  if (check !== null) return check;
  const diagnosis = await examineThroughAgent(access.servers, options);
  const remedy =
    diagnosis !== null && explainsSilence(diagnosis)
      ? 'an agent responds, and the findings below name the cause'
      : `check BRAMBLE_SERVERS, and that the servers are running and use this key. ${NEW_ADDRESSES_HINT}`;
  const silence = wrong('servers', `none responds at ${access.servers.join(', ')}`, remedy);
  return withoutServers([silence, ...(diagnosis === null ? [] : problemFindings(diagnosis))]);
}

/** A rescue explains why no majority responds, and its finding says how to end it. */
async function withoutServers(findings: readonly Finding[]): Promise<ClusterCheck> {
  const rescues = problemFindings(diagnoseRows(await readOwnRescues()));
  const isNew = ({ code }: Finding): boolean => !findings.some((finding) => finding.code === code);
  return { findings: [...rescues.filter(isNew), ...findings], isAvailable: false };
}

/** Null if no server responds. `node` is this machine's, if it has one. */
function checkThrough(
  { servers, keyFile }: Access,
  node: string | null,
  options: CheckOptions,
): Promise<ClusterCheck | null> {
  return query(servers, keyFile, async (client) => {
    const examination = await examine(client, options);
    const problems = problemFindings(examination).map((finding) => withCulprit(client, finding));
    const findings = [
      ...assessServers(examination, node, options.version),
      ...(await checkServices(client, examination)),
      ...assessAgents(examination, options),
      ...(await Promise.all(problems)),
    ];
    return { findings, isAvailable: examination.isAvailable };
  });
}

/** A cluster need not have agents, unless the user has named them. */
function assessAgents({ unchecked }: Examination, { agents }: CheckOptions): Finding[] {
  if (unchecked === null) return [];
  const remedy = 'start or upgrade the agents, or correct BRAMBLE_AGENTS';
  return [agents ? warning('agents', unchecked, remedy) : ok('agents', unchecked)];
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

/** `node` is the server whose health is reported; if null, every server's is. `version` is this program's version. */
export function assessServers(
  { status, problems, isAvailable }: Pick<Examination, 'status' | 'problems' | 'isAvailable'>,
  node: string | null,
  version: string,
): Finding[] {
  const statuses = status.servers.flatMap((server) => server.status ?? []);
  const findings = statuses
    .filter((view) => (node ?? view.node) === view.node && ownAilments(view).length === 0)
    .filter((view) => !problems.some(({ where }) => where === view.node))
    .map((view) => ok('server', `${view.node} is healthy`));
  if (isAvailable) findings.push(ok('leader', `${status.leader}`));
  // A server that a restore has left behind has a problem of its own.
  const isKnown =
    status.members.some(({ id }) => id === node) || status.servers.some(({ other }) => other?.node === node);
  if (status.leader !== null && node !== null && !isKnown) {
    const remedy = `stop its server, or add it: bramble members add ${node}=HOST:PORT`;
    findings.push(warning('members', `${node} is not a member of the cluster`, remedy));
  }
  for (const server of status.servers) {
    const remedy = remedyForStray(status, server);
    if (remedy !== null) findings.push(warning('members', `${server.address}: ${server.problem}`, remedy));
  }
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
