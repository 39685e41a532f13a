/**
 * The API simulation: random library calls against simulated servers, checked against a reference model.
 *
 * A run draws a plan (plan.ts). Users execute its operations (operations/table.ts) under injected faults (faults.ts).
 * Afterwards the cluster must recover (liveness.ts), and the model (model.ts) must explain every response (history.ts).
 * Some runs then restore a backup, once or twice, and repeat this on the restored cluster. Some end with a cluster that
 * grows and shrinks (resizing.ts).
 */

import { CLUSTER_VERSION } from '../../core/base/cluster-version.ts';
import { FILES_LOCK, RESERVE_BYTES_MAX, SPACE_CHECK_MS } from '../../core/base/limits.ts';
import { convergedMembers } from '../checks/agreement.ts';
import { type Run, Runner, type RunOptions, type Steps } from '../runner.ts';
import type { Release } from '../world/server-process.ts';
import { type Backup, restore, takeBackup } from './backups.ts';
import { Faults } from './faults.ts';
import { checkSteps } from './history.ts';
import { Incarnation } from './incarnation.ts';
import {
  converge,
  eventually,
  freeDisks,
  outgrowFollower,
  readAll,
  restartAfterTrims,
  reuseLease,
  streamRecords,
} from './liveness.ts';
import { Model } from './model.ts';
import { FILE } from './operations/coursework.ts';
import { checkImports, IMPORT_LOG, Import } from './operations/imports.ts';
import { close } from './operations/locks.ts';
import { raiseVersion } from './operations/operator.ts';
import { createLog, drawCreateLog, singleWrite } from './operations/requests.ts';
import { weightedOperations } from './operations/table.ts';
import { perform } from './operations/writes.ts';
import { drawPlan, forEarlierServers, forImports, forResizing, type Plan } from './plan.ts';
import { resizeUnderClients } from './resizing.ts';
import { User } from './user.ts';
import { type IssuedValues, LOGS, Workload } from './workload.ts';

/** No run needs this much simulated time, unless a call never returns. */
const RUN_MS_MAX = 590_000;
/**
 * The workload stops after this many unknown outcomes, because each one doubles the states that the model must search.
 */
const UNKNOWN_OUTCOMES_MAX = 6;

/** `isSmall`: whether this code was loaded with scaled-down limits. With `releases`, the servers run those. */
export function simulateApi(options: RunOptions, isSmall: boolean): Steps<Run> {
  const runner = new Runner(options);
  const { releases = [] } = options;
  const drawn = drawPlan(runner.prng.fork(), isSmall);
  const plan = releases.length === 0 ? drawn : forEarlierServers(drawn);
  options.log?.(`${isSmall ? 'small' : 'real'} limits, ${JSON.stringify(plan)}`);
  return runner.run(runner.script(RUN_MS_MAX, () => runIncarnations(runner, plan, releases)));
}

/** Runs the original cluster, and then one restored cluster for each restore. */
async function runIncarnations(runner: Runner, first: Plan, releases: readonly Release[]): Promise<void> {
  const issued: IssuedValues = { tokens: [], revision: 0, clientIds: [], cursors: [] };
  let backup: Backup | null = null;
  for (let incarnation = 0; incarnation <= first.restores; incarnation++) {
    const restored: Partial<Plan> = {
      servers: 1,
      upgrade: 'done',
      version: backup?.version ?? 0,
      callsPerUser: 6,
    };
    const plan: Plan = backup === null ? first : { ...first, ...restored };
    const workload: Workload = new Workload(runner, plan, new Incarnation(runner, plan), issued);
    if (releases.length > 0)
      for (const server of workload.cluster.servers) server.release = runner.prng.pick(releases);
    const model = backup === null ? new Model() : await restore(workload, backup);
    if (backup === null) model.createLog(FILE, FILES_LOCK, {});
    // A restored cluster must not reissue a fencing token or revision that a client may still hold.
    model.lastToken = Math.max(0, ...issued.tokens.map(({ token }) => token));
    const lowestRevision = Math.min(
      model.revision + 1,
      ...Array.from(model.keys.values(), ({ revision }) => revision),
    );
    if (lowestRevision <= issued.revision) throw new Error(`a restore uses revision ${lowestRevision} again`);
    const faults = new Faults(workload);
    const takenBackup: Backup | null = await runIncarnation(
      workload,
      faults,
      backup === null && plan.restores > 0,
    );
    backup ??= takenBackup;
    addCounts(workload, [...faults.injected, ...(incarnation > 0 ? ['restore'] : [])]);
    workload.cluster.end();
    const { steps, bulkRecords } = workload;
    const endsAsRead = ({ logs }: Model): boolean => {
      const records = logs.get('bulk')?.records ?? [];
      const read = bulkRecords.get(records.length - 1);
      return read === undefined || read === records.at(-1)?.text;
    };
    const problem = [() => checkSteps(model, steps, endsAsRead), ...workload.checks].reduce<string | null>(
      (found, check) => found ?? check(),
      null,
    );
    if (problem !== null) throw new Error(problem);
  }
  if (first.hasImports) await runImports(runner, forImports(first, runner.prng), releases);
  if (first.resizes) await runResizing(runner, forResizing(first, runner.prng));
  runner.results.verdict = 'linearizable';
}

async function runImports(runner: Runner, plan: Plan, releases: readonly Release[]): Promise<void> {
  const issued: IssuedValues = { tokens: [], revision: 0, clientIds: [], cursors: [] };
  const workload = new Workload(runner, plan, new Incarnation(runner, plan), issued);
  if (releases.length > 0)
    for (const server of workload.cluster.servers) server.release = runner.prng.pick(releases);
  const faults = new Faults(workload);
  const users = [await prepare(workload), new User(workload, 'user-2')];
  const auditor = new User(workload, 'auditor');
  await eventually(auditor, () => perform(auditor, createLog(IMPORT_LOG)));
  for (const user of users) user.onCall = () => faults.maybeInject(user, false);
  const imports = users.map((user) => new Import(user));
  await Promise.all([runOperator(auditor, faults, false), ...imports.map((each) => each.run())]);
  faults.heal();
  await checkImports(auditor, imports);
  addCounts(workload, faults.injected);
  workload.cluster.end();
}

async function runResizing(runner: Runner, plan: Plan): Promise<void> {
  const issued: IssuedValues = { tokens: [], revision: 0, clientIds: [], cursors: [] };
  const workload = new Workload(runner, plan, new Incarnation(runner, plan), issued);
  const model = new Model();
  model.createLog(FILE, FILES_LOCK, {});
  await resizeUnderClients(await prepare(workload));
  addCounts(workload, ['resizing']);
  workload.cluster.end();
  for (const check of [() => checkSteps(model, workload.steps), ...workload.checks]) {
    const problem = check();
    if (problem !== null) throw new Error(problem);
  }
}

function addCounts({ runner, cluster, outcomes }: Workload, faults: Iterable<string>): void {
  runner.results.leaders += cluster.terms.size;
  runner.results.entries += cluster.leader?.server?.inside.appliedIndex ?? 0;
  runner.results.operations += outcomes.ok + outcomes.refused + outcomes.failed + outcomes.unknown;
  runner.results.unknown += outcomes.unknown;
  for (const kind of faults) runner.countFault(kind);
}

async function runIncarnation(
  workload: Workload,
  faults: Faults,
  needsBackup: boolean,
): Promise<Backup | null> {
  const { plan } = workload;
  const first = await prepare(workload);
  const users = [
    first,
    ...Array.from({ length: plan.users - 1 }, (_, at) => new User(workload, `user-${at + 2}`)),
  ];
  const operator = new User(workload, 'operator');
  const [backup] = await Promise.all([
    runOperator(operator, faults, needsBackup),
    ...users.map((user) => runUser(user, faults)),
  ]);
  faults.heal();
  // The auditor has no session yet, like a command that was just started.
  const auditor = new User(workload, 'auditor');
  await readAll(auditor);
  if (plan.disks !== 'ample') await freeDisks(auditor);
  await eventually(auditor, () =>
    perform(auditor, singleWrite(auditor, { put: 'b', value: workload.uniqueText(0) })),
  );
  await reuseLease(auditor);
  if (plan.restartsAfterTrims) await restartAfterTrims(auditor);
  let takenBackup = backup;
  for (let tries = 0; needsBackup && takenBackup === null; tries++) {
    if (tries === 10) throw new Error('no backup succeeds');
    takenBackup = await takeBackup(auditor);
  }
  await converge(auditor);
  return takenBackup;
}

/** Starts the servers, creates the logs, and limits the disks. Returns the first user. */
async function prepare(workload: Workload): Promise<User> {
  const { plan, cluster, runner } = workload;
  const { prng } = runner;
  cluster.start();
  const isReady = (): boolean => convergedMembers(cluster.servers, cluster.leader) !== null;
  if (workload.has('observers')) {
    // A client that connects before the cluster has bootstrapped must be served as soon as possible.
    const { isFaultFree } = workload;
    workload.isFaultFree = false;
    const earlyUser = new User(workload, 'early');
    await eventually(earlyUser, () => earlyUser.call(['logs.list'], () => earlyUser.client.logs.list()));
    await earlyUser.client.close();
    workload.isFaultFree = isFaultFree;
  }
  if (!(await cluster.waitUntil(isReady, 30_000))) throw new Error('the cluster did not bootstrap');
  if (prng.chance(plan.servers === 1 ? 0.5 : 1)) cluster.servers[plan.servers]?.start();
  const user = new User(workload, 'user-1');
  if (workload.has('logs')) await Promise.all(LOGS.map((name) => perform(user, drawCreateLog(user, name))));
  if (plan.disks === 'retention') await streamRecords(user);
  else if (workload.has('bursts')) await perform(user, createLog('bulk'));
  if (plan.disks === 'full' && plan.servers > 1 && plan.snapshotAfterEntries < 10)
    await outgrowFollower(user);
  else if (plan.disks === 'full') {
    const draw = (): number => Math.floor(RESERVE_BYTES_MAX * (3 + 3 * prng.fraction()));
    const freeBytes = draw();
    for (const { disk } of cluster.servers.slice(0, plan.servers))
      disk.capacityBytes = disk.usedBytes + (prng.chance(0.6) ? freeBytes : draw());
    // Wait until the servers' periodic check has detected the reduced free space.
    await cluster.clock.pause(2 * SPACE_CHECK_MS);
  }
  return user;
}

async function runUser(user: User, faults: Faults): Promise<void> {
  const { workload, prng, clock } = user;
  const { plan, outcomes } = workload;
  const operations = weightedOperations(plan);
  user.onCall = (isFencedRetry) => faults.maybeInject(user, isFencedRetry);
  for (let calls = 0; calls < plan.callsPerUser && outcomes.unknown < UNKNOWN_OUTCOMES_MAX; calls++) {
    await clock.pause(prng.fraction() * plan.pauseMs);
    await prng.pick(operations)(user);
  }
  await close(user);
}

/** Upgrades the servers, raises the cluster version and takes a backup, while the users work. */
async function runOperator(user: User, faults: Faults, needsBackup: boolean): Promise<Backup | null> {
  const { workload, prng, clock } = user;
  const { plan, cluster } = workload;
  const pause = (): Promise<void> =>
    clock.pause((prng.fraction() * plan.callsPerUser * (plan.pauseMs + 5)) / 2);
  const upgrading = plan.upgrade === 'rolling' ? faults.upgrade() : null;
  const backingUp = needsBackup ? pause().then(() => takeBackup(user)) : null;
  if (plan.raisesVersion) {
    await pause();
    const call = await raiseVersion(user);
    const mustBeRaised = call.type === 'ok' && plan.upgrade === 'done' && workload.isFaultFree;
    user.check(call, mustBeRaised && cluster.version < CLUSTER_VERSION ? 'the version is not raised' : null);
  }
  await upgrading;
  return backingUp;
}
