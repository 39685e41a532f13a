// Three nodes that site.yml has set up. The first test to need them runs the playbook and caches their disks, and every
// test boots a copy of its own. The disks contain the nodes' addresses, so each copy runs in a private bed.
//
// The test's process moves into that bed's network namespace. It can therefore use one cluster at a time, and must
// download anything but Debian packages beforehand. An archive is rebuilt when the package, the playbooks or this harness
// change, and daily so that its backups stay recent. /var/cache/bramble-test/clusters keeps the eight last used.

import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { touchAndEvict } from '../../../deploy/build/program.ts';
import { ansibleFolder } from '../ansible.ts';
import { packageFor } from '../build.ts';
import { acquireMutex, eventually, jsonLines, type Teardown, WAIT_TIMEOUT_MS } from '../processes.ts';
import { Bed, type TestNode } from './bed.ts';
import { Deployment, PLAYBOOKS } from './deployment.ts';
import { CACHE, nodeImage } from './image.ts';

const ARCHIVES = join(CACHE, 'clusters');

export interface DeployedCluster {
  readonly bed: Bed;
  readonly nodes: readonly [TestNode, TestNode, TestNode];
  /** Has the cluster's keys, its package, and an inventory without monitoring or services. */
  readonly deployment: Deployment;
}

/** How three new nodes become a cluster. */
export interface Recipe {
  /** The files and folders that `deploy` depends on, besides the package, the playbooks and this folder. */
  readonly inputs: readonly string[];
  deploy(cluster: DeployedCluster): Promise<unknown>;
}

const PLAIN: Recipe = { inputs: [], deploy: ({ deployment }) => deployment.succeed('site.yml') };

/** Resolves when all three servers vote. Until the teardown, this process can reach only the nodes. */
export async function deployedCluster(t: Teardown, recipe = PLAIN): Promise<DeployedCluster> {
  const bed = await Bed.openPrivate(t);
  const nodes = [bed.node(1), bed.node(2), bed.node(3)] as const;
  const deployment = new Deployment(t, bed);
  const cluster = { bed, nodes, deployment };
  deployment.describe(nodes, { prometheus: false });
  const key = await keyOf([await packageFor(deployment.packages), ...recipe.inputs]);
  const archive = join(ARCHIVES, `${key}.tar`);
  const unlock = await acquireMutex(t, `cluster-${key}`);
  const isCached = existsSync(archive);
  if (!isCached) await build(cluster, recipe, archive);
  touchAndEvict(archive);
  await unlock();
  if (isCached) await load(cluster, archive);
  await Promise.all(nodes.map((node) => bed.start(node)));
  await untilReady(cluster);
  return cluster;
}

async function keyOf(inputs: readonly string[]): Promise<string> {
  const tools = [await nodeImage(), join(await ansibleFolder(), '..')].map((path) => basename(path));
  // On older disks, `status` and `doctor` would warn that the newest backup is old.
  const today = new Date().toISOString().slice(0, 10);
  return digestOf([PLAYBOOKS, import.meta.dirname, ...inputs], [...tools, today]);
}

/** Covers names and contents but not locations, so that equal checkouts share a cluster. */
export function digestOf(paths: readonly string[], labels: readonly string[] = []): string {
  const hash = createHash('sha256').update(labels.join());
  for (const path of paths) {
    hash.update(`\0${basename(path)}\0`);
    if (statSync(path).isFile()) hash.update(readFileSync(path));
    else {
      const names = readdirSync(path).filter((name) => name !== '__pycache__');
      hash.update(digestOf(names.sort().map((name) => join(path, name))));
    }
  }
  return hash.digest('hex').slice(0, 24);
}

/** Leaves the nodes off, so that this test starts from the same state as later ones. */
async function build(cluster: DeployedCluster, recipe: Recipe, archive: string): Promise<void> {
  const { bed, nodes, deployment } = cluster;
  await Promise.all(nodes.map((node) => bed.start(node)));
  await recipe.deploy(cluster);
  deployment.disconnect();
  await Promise.all(nodes.map((node) => bed.powerOff(node)));
  mkdirSync(ARCHIVES, { recursive: true, mode: 0o700 });
  await bed.saveDisks(`${archive}.part`, deployment.keys);
  renameSync(`${archive}.part`, archive);
}

async function load({ bed, deployment: { keys } }: DeployedCluster, archive: string): Promise<void> {
  await bed.loadDisks(archive, keys);
  // This file names the folder of the test that built the archive, so site.yml would have to rewrite it.
  const file = join(keys, 'environment');
  if (existsSync(file)) writeFileSync(file, readFileSync(file, 'utf8').replace(/(?<=_FILE=).*(?=\/)/g, keys));
}

async function untilReady({ bed, nodes }: DeployedCluster): Promise<void> {
  await Promise.all(nodes.map((node) => bed.ssh(node, 'systemctl is-system-running --wait')));
  const allVote = async (): Promise<boolean> => {
    const { stdout } = await bed.ssh(nodes[0], 'bramble members list --json');
    const members = jsonLines<{ voter: boolean; reachable: boolean }>(stdout);
    return members.filter(({ voter, reachable }) => voter && reachable).length === 3 || sleep(500, false);
  };
  await eventually(allVote, 'all three servers vote', 3 * WAIT_TIMEOUT_MS);
}
