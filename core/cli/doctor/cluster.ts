/** Checks that this node's server responds, and that the leader and the other members are reachable from here. */

import { UnreachableError } from '../../base/errors.ts';
import type { ClusterStatus } from '../../index.ts';
import { describeSize, pathSizes } from '../io/path-sizes.ts';
import { dueRaise } from '../io/versions.ts';
import { checkableAddress } from '../server/self-check.ts';
import type { ServerConfig } from '../server/server-config.ts';
import { type Finding, ok, warning, wrong } from './finding.ts';

const ANSWER_MS_MAX = 3_000;

export async function examineCluster(config: ServerConfig, version: string): Promise<readonly Finding[]> {
  const own = checkableAddress(config.listen);
  const ask = (servers: readonly string[]): Promise<ClusterStatus | null> => askAll(servers, config.keyFile);
  const alone = await ask([own]);
  if (alone === null) {
    const remedy = 'check that it is running and uses this key; see journalctl -u bramble, or its output';
    return [wrong('server', `does not respond at ${own}`, remedy)];
  }
  const others = alone.members.filter((member) => member.id !== config.node).map((member) => member.address);
  const all = await ask([own, ...others]);
  return judgeCluster(all ?? alone, config.node, version);
}

/**
 * Checks a cluster through some of its servers, none of which has to run on this machine. `keyFile` is null for an
 * insecure cluster.
 */
export async function examineServers(
  { servers, keyFile }: { readonly servers: readonly string[]; readonly keyFile: string | null },
  version: string,
): Promise<readonly Finding[]> {
  const named = await askAll(servers, keyFile);
  if (named === null) {
    const remedy = 'check BRAMBLE_SERVERS, and that the servers are running and use this key';
    return [wrong('servers', `none responds at ${servers.join(', ')}`, remedy)];
  }
  const all = await askAll([...servers, ...named.members.map(({ address }) => address)], keyFile);
  return judgeCluster(all ?? named, null, version);
}

/** Returns null if no server responds. */
async function askAll(servers: readonly string[], keyFile: string | null): Promise<ClusterStatus | null> {
  const { connect } = await import('../../index.ts');
  const security = keyFile === null ? { insecure: true } : { keyFile };
  try {
    const client = await connect({
      servers: [...new Set(servers)],
      timeoutMs: ANSWER_MS_MAX,
      ...security,
    });
    try {
      return await client.status();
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
export function judgeCluster(
  status: ClusterStatus,
  node: string | null,
  version: string,
): readonly Finding[] {
  const views = status.servers.flatMap((server) => (server.status === null ? [] : [server.status]));
  const findings = views
    .filter((view) => node === null || view.node === node)
    .map((view) =>
      view.health === 'ok'
        ? ok('server', `${view.node} is healthy`)
        : warning('server', `${view.node} reports: ${view.health}`, 'see bramble status'),
    );
  if (status.leader === null) {
    const remedy = 'a majority of the members must be running and able to reach each other';
    findings.push(wrong('leader', 'no leader, so writes are unavailable', remedy));
  } else findings.push(ok('leader', status.leader));
  if (status.leader !== null && node !== null && !status.members.some(({ id }) => id === node)) {
    const remedy = `stop its server, or add it: bramble members add ${node}=HOST:PORT`;
    findings.push(warning('members', `${node} is not a member of the cluster`, remedy));
  }
  for (const { address, problem } of status.servers) {
    if (problem === null) continue;
    const id = status.members.find((member) => member.address === address)?.id ?? address;
    const remedy =
      'check that its server is running, belongs to this cluster, and is reachable on its UDP port';
    findings.push(warning('members', `${id} (${address}): ${problem}`, remedy));
  }
  for (const size of pathSizes(status)) {
    const why = size.lostBytes === 0 ? '' : ' (a tunnel or DSL link lowers the path MTU; the servers adapt)';
    findings.push(ok('paths', `${describeSize(size)}${why}`));
  }
  const versions = views.filter((view) => view.version !== version);
  for (const view of versions) {
    const remedy = 'finish the upgrade, or restart the server that runs the old release';
    findings.push(
      warning('version', `${view.node} runs ${view.version}, this program is ${version}`, remedy),
    );
  }
  if (versions.length === 0) findings.push(ok('version', `${version} on every server that responds`));
  const due = dueRaise(status);
  if (due !== null) {
    const remedy = 'run bramble cluster-version raise once you no longer need to roll back';
    findings.push(warning('formats', due, remedy));
  }
  return findings;
}
