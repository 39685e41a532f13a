// Three nodes with systemd, on which the tests of one file run services with folders.

import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import type { Bed, TestNode } from '../../support/nodes/bed.ts';
import { deployedCluster } from '../../support/nodes/deployed-cluster.ts';
import type { Deployment } from '../../support/nodes/deployment.ts';
import { offerPackages } from '../../support/nodes/repository.ts';
import { eventually, Scope } from '../../support/processes.ts';
import { Census } from './census.ts';
import type { Service } from './services.ts';

export const STEP_TIMEOUT_MS = 20 * 60_000;

const suite = new Scope();
export let bed: Bed;
export let nodes: TestNode[];
export let deployment: Deployment;
export let census: Census;
export let services: Service[];

export const onAll = (line: string): Promise<string[]> =>
  Promise.all(nodes.map((node) => bed.on(node, line)));
export const otherThan = (node: TestNode): TestNode => nodes.find((each) => each !== node)!;
export const units = (): string => services.map(({ unit }) => unit).join(' ');

export async function until<T>(
  description: string,
  attempt: () => Promise<T>,
  timeoutMs?: number,
): Promise<T> {
  let result: PromiseSettledResult<T> | undefined;
  const succeeds = async (): Promise<boolean> => {
    [result] = await Promise.allSettled([attempt()]);
    return result.status === 'fulfilled' || sleep(200, false);
  };
  await eventually(succeeds, description, timeoutMs).catch((error: Error) => {
    throw new Error(`${error.message}: ${(result as PromiseRejectedResult).reason}`);
  });
  return (result as PromiseFulfilledResult<T>).value;
}

export async function holderOf(
  { program }: Service,
  former?: TestNode,
  timeoutMs?: number,
): Promise<TestNode> {
  const find = async (): Promise<TestNode> => {
    const names = census.nodesOf(program).filter((name) => name !== former?.name);
    return nodes.find(({ name }) => names.join() === name) ?? Promise.reject(new Error(`on ${names}`));
  };
  return until(`${program} runs`, find, timeoutMs);
}

export async function use<T>(
  service: Service,
  call: (holder: TestNode, other: TestNode) => Promise<T>,
): Promise<T> {
  const holder = await holderOf(service);
  return until(`${service.program} responds`, () => call(holder, otherThan(holder)));
}

/** Does what `status` advises an owner who does not want the files that a holder wrote after its last save. */
async function discardNewerFiles(problems: string): Promise<void> {
  for (const [, path, name] of problems.matchAll(/newer files in (\S+\/newer-\d+) on (pi\d)/g))
    await bed.on(nodes.find((node) => node.name === name)!, `rm -rf ${path}`);
}

/** Waits until each service runs once, has two standbys, and is being saved. */
export async function settled({ discardsNewerFiles = false } = {}): Promise<void> {
  await until('all services are well', async () => {
    const rows = JSON.parse(await bed.on(nodes[0]!, 'bramble status --json')).services as Record<
      string,
      string[]
    >[];
    if (discardsNewerFiles) await discardNewerFiles(JSON.stringify(rows));
    const well = rows.filter(({ problems, standbys }) => problems?.length === 0 && standbys?.length === 2);
    const isSingle = services.every(({ program }) => census.nodesOf(program).length === 1);
    if (well.length !== services.length || !isSingle) throw new Error(JSON.stringify(rows));
  });
  census.excused = null;
}

export function freeze(node: TestNode, isFrozen: boolean): void {
  const paths = ['', '/unified'].map(
    (part) => `/sys/fs/cgroup${part}/${bed.name}-${node.name}/cgroup.freeze`,
  );
  writeFileSync(paths.find((path) => existsSync(path))!, isFrozen ? '1' : '0');
}

export function step(title: string, run: (t: ExecutionContext) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(STEP_TIMEOUT_MS);
    await run(t).catch(async (error: unknown) => {
      for (const node of nodes) freeze(node, false);
      const journal = `journalctl --unit='bramble-*@*' --lines=400 | grep -vE 'Saving in-memory| LOG: |:[CM] [0-9]' | tail -50`;
      for (const node of nodes) t.log((await bed.ssh(node, journal, 10_000)).stdout);
      throw error;
    });
    t.deepEqual([...census.overlaps], []);
  });
}

export function copyTo(node: TestNode, files: readonly string[]): void {
  execFileSync('scp', ['-q', ...bed.sshOptions, ...files, `pi@${node.address}:`]);
}

export async function install(node: TestNode, deb: string): Promise<void> {
  copyTo(node, [deb]);
  await bed.on(node, `dpkg --install ~pi/${basename(deb)}`);
}

type SetUp = (node: TestNode) => Promise<unknown>;

async function startCluster(packages: readonly string[], setUp: SetUp): Promise<void> {
  const cluster = await deployedCluster(suite);
  ({ bed, deployment } = cluster);
  nodes = [...cluster.nodes];
  const prepare = async (node: TestNode): Promise<void> => {
    await offerPackages(bed, node, packages);
    await bed.on(node, `echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes`);
    await setUp(node);
  };
  await Promise.all(nodes.map(prepare));
  census = new Census(bed.name, []);
  suite.teardown(() => census.stop());
}

export function watch(running: Service[]): void {
  services = running;
  census.stop();
  census = new Census(
    bed.name,
    services.map(({ program }) => program),
  );
}

/** The nodes' apt offers `packages`, and `setUp` runs on each node of the deployed cluster. */
export function useCluster(packages: readonly string[], setUp: SetUp): void {
  test.before(async (t) => {
    t.timeout(STEP_TIMEOUT_MS);
    await startCluster(packages, setUp);
  });
  test.after.always(suite.close);
}
