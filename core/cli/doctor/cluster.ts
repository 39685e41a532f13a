/**
 * Examines whether this node's server answers, and whether its leader and the other members can be reached from here.
 */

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
    const remedy =
      'does it run, and with this key? Its log tells: journalctl -u bramble, or where it was started';
    return [wrong('server', `does not answer at ${own}`, remedy)];
  }
  const others = alone.members.filter((member) => member.id !== config.node).map((member) => member.address);
  const all = await ask([own, ...others]);
  return judgeCluster(all ?? alone, config.node, version);
}

/**
 * Examines a cluster through the addresses of some of its servers. None of them has to run on this machine. `keyFile`
 * is null if the cluster has no keys.
 */
export async function examineServers(
  { servers, keyFile }: { readonly servers: readonly string[]; readonly keyFile: string | null },
  version: string,
): Promise<readonly Finding[]> {
  const named = await askAll(servers, keyFile);
  if (named === null) {
    const remedy = 'do they run, and with this key? Is BRAMBLE_SERVERS still right?';
    return [wrong('servers', `none answers at ${servers.join(', ')}`, remedy)];
  }
  const all = await askAll([...servers, ...named.members.map(({ address }) => address)], keyFile);
  return judgeCluster(all ?? named, null, version);
}

/** Returns null if no server answers. */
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
 * Judges a cluster by what its members said.
 *
 * `status` has the answers of all members that answered here. `node` is the server whose health counts; if it is null,
 * every server's does. `version` is the version of this program.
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
        ? ok('server', `${view.node} is well`)
        : warning('server', `${view.node} says: ${view.health}`, 'bramble status tells more'),
    );
  if (status.leader === null) {
    const remedy = 'more than half of the members must run and reach each other';
    findings.push(wrong('leader', 'there is none, so nothing can be written', remedy));
  } else findings.push(ok('leader', status.leader));
  if (status.leader !== null && node !== null && !status.members.some(({ id }) => id === node)) {
    const remedy = `stop its server, or let it in: bramble members add ${node}=HOST:PORT`;
    findings.push(warning('members', `${node} is none of the cluster's`, remedy));
  }
  for (const { address, problem } of status.servers) {
    if (problem === null) continue;
    const id = status.members.find((member) => member.address === address)?.id ?? address;
    const remedy = 'is it on and of this cluster, does its server run, and does UDP get through to its port?';
    findings.push(warning('members', `${id} (${address}): ${problem}`, remedy));
  }
  for (const size of pathSizes(status)) {
    const why =
      size.lostBytes === 0 ? '' : ' (a tunnel or a DSL line is on the way; servers send smaller ones)';
    findings.push(ok('paths', `${describeSize(size)}${why}`));
  }
  const versions = views.filter((view) => view.version !== version);
  for (const view of versions) {
    const remedy = 'finish the upgrade, or restart the server that runs the old program';
    findings.push(
      warning('version', `${view.node} runs ${view.version}, this program is ${version}`, remedy),
    );
  }
  if (versions.length === 0) findings.push(ok('version', `${version} on every server that answers`));
  const due = dueRaise(status);
  if (due !== null) {
    const remedy = 'bramble cluster-version raise, once no server is to go back to the program before';
    findings.push(warning('formats', due, remedy));
  }
  return findings;
}
