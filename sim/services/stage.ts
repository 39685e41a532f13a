/**
 * Three nodes that share a service, their owner's view through `status`, and the checks after each episode. Each member
 * of a group has a stage of its own, on the same machines.
 */

import { SNAPSHOT_AFTER_ENTRIES } from '../../core/base/limits.ts';
import type { Client } from '../../core/client/client.ts';
import { ELECTIONS_PREFIX } from '../../core/client/recipes/layout.ts';
import { whileStopped } from '../../service-manager/control/maintenance.ts';
import { Move, type MoveOptions } from '../../service-manager/control/move.ts';
import { StopStart } from '../../service-manager/control/stop-start.ts';
import { forgetCrashes } from '../../service-manager/life-cycle/crashes.ts';
import { ignoreRequestError } from '../../service-manager/life-cycle/errors.ts';
import type { State } from '../../service-manager/life-cycle/machine.ts';
import { readMembers } from '../../service-manager/life-cycle/membership.ts';
import { moveLock } from '../../service-manager/life-cycle/move-request.ts';
import { readStop } from '../../service-manager/life-cycle/stops.ts';
import { BACKOFF_MS_MAX } from '../../service-manager/life-cycle/timeouts.ts';
import { reportKey } from '../../service-manager/records/folders.ts';
import { lockOfAddress, serviceOfLock } from '../../service-manager/records/names.ts';
import { NO_RECIPES } from '../../service-manager/status/facts.ts';
import { readLifeCycles } from '../../service-manager/status/life-cycle-facts.ts';
import { lockFacts } from '../../service-manager/status/read.ts';
import { type ServiceRow, serviceRows } from '../../service-manager/status/rows.ts';
import { Stage } from '../liveness/stage.ts';
import type { Runner } from '../runner.ts';
import { History } from './history.ts';
import { ADDRESS } from './model-address.ts';
import { commit, type ModelHead, PATH, readHead, type StoredHead } from './model-folder.ts';
import { ModelLinks } from './model-links.ts';
import { KINDS } from './model-program.ts';
import { HOLDER_WAIT_MS, ServiceNode, type Setup, TTL_MS, UNIT_STOP_MS } from './node.ts';

const STATUS_POLL_MS = 500;
/** A node notices a change within a few of its polls. */
const REPORT_MS_MAX = 15_000;
/** Each delay may occur once. */
const RECOVERY_MS_MAX = UNIT_STOP_MS + 2 * TTL_MS + HOLDER_WAIT_MS + BACKOFF_MS_MAX;
/** After a failed hand-over, the preferred node waits for a minute. */
const RETURN_MS_MAX = RECOVERY_MS_MAX + 60_000;
/** For this long, `status` may say `ok` of a service with a probe that does not serve: a new leader extends a dead holder's lease. */
const FALSE_OK_MS_MAX = 2 * TTL_MS;
/** For this long after a rescuing node can reach a majority again, it may still run a second copy. */
const TWO_COPIES_MS_MAX = TTL_MS + 10_000;

/** For this long after its primary's end, a dependent may be stopping, after its own dependents. */
const LONE_DEPENDENT_MS_MAX = UNIT_STOP_MS;

export interface Episode {
  /** Whether it may lose more than a crash does, which `status` must then report. */
  readonly mayLose: boolean;
  /** What it requires of the run's set-up. */
  readonly needs?: Partial<Setup>;
  play(stage: ServiceStage, holder: ServiceNode): Promise<void>;
}

export class ServiceStage extends Stage {
  readonly setup: Setup;
  readonly lockName: string;
  readonly history = new History();
  readonly nodes: readonly ServiceNode[];
  readonly links: ModelLinks;
  readonly primary: ServiceStage | null;
  readonly members: ServiceStage[];
  hasHadMixedFaults = false;
  /** Called after each transition of any node. */
  onState: (node: ServiceNode, state: State) => void = () => {};
  /** No fault affects the owner's machine. */
  readonly #owner: Client;
  readonly #cuts: Set<readonly string[]>;

  constructor(runner: Runner, needs: Partial<Setup>, primary: ServiceStage | null = null) {
    super(runner, [], primary?.cluster ?? { servers: 3, snapshotAfterEntries: SNAPSHOT_AFTER_ENTRIES });
    const { prng, cluster } = this;
    this.primary = primary;
    this.links = primary?.links ?? new ModelLinks(cluster.events);
    this.#cuts = primary === null ? new Set() : primary.#cuts;
    this.members = primary?.members ?? [];
    const position = this.members.push(this) - 1;
    this.nodes = cluster.servers.map((server) => new ServiceNode(this, server));
    this.setup = {
      kind: prng.pick(Object.keys(KINDS) as Setup['kind'][]),
      stopTimeoutMs: prng.pick([null, 3_000]),
      preferred: prng.chance(0.3) ? prng.pick(this.nodes).name : null,
      hasAddress: prng.chance(0.5),
      hasDaemon: prng.chance(0.5),
      hasProbe: prng.chance(0.5),
      probeFailures: prng.pick([1, 2, 3]),
      isLarge: runner.seed % 4 !== 0,
      isGroup: false,
      ...needs,
    };
    this.lockName = (this.setup.hasAddress ? lockOfAddress(ADDRESS) : 'app') + (position || '');
    runner.log?.(JSON.stringify(this.setup));
    const first = prng.pick(this.nodes);
    first.write();
    first.disk.first = { name: this.lockName, mayBeEmpty: false };
    this.#owner = this.connect().client;
    for (const node of this.nodes) void this.#limitTwoCopies(node);
    if (this.setup.hasProbe) void this.#compareStatusWithTruth();
    if (primary !== null) for (const node of this.nodes) void this.#limitLoneDependent(node);
    // The second dependent is a sibling of the first, or makes a chain.
    for (let left = this.setup.isGroup ? prng.pick([1, 2]) : 0; left > 0; left--)
      new ServiceStage(runner, { preferred: null }, prng.pick(this.members));
  }

  on({ name }: ServiceNode): ServiceNode {
    return this.nodes.find((node) => node.name === name) as ServiceNode;
  }

  get holder(): ServiceNode | undefined {
    return this.nodes.find(({ state, runsService }) => state === 'holding' && runsService);
  }

  inAnyOrder(): ServiceNode[] {
    const left = [...this.nodes];
    return this.nodes.flatMap(() => left.splice(this.prng.between(0, left.length), 1));
  }

  othersOf(holder: ServiceNode): ServiceNode[] {
    return this.inAnyOrder().filter(({ name }) => name !== holder.name);
  }

  /** Cuts these nodes off from all others. Returns the function that heals them. */
  cutOff(nodes: readonly ServiceNode[]): () => void {
    const othersOf = (node: ServiceNode) => this.nodes.flatMap((other) => (other === node ? [] : other.name));
    const heals = nodes.map((node) => this.cluster.network.partition([node.name], othersOf(node)));
    const cut = nodes.map(({ name }) => name);
    this.#cuts.add(cut);
    return () => {
      this.#cuts.delete(cut);
      for (const heal of heals) heal();
    };
  }

  areConnected(one: ServiceNode, other: ServiceNode): boolean {
    return ![...this.#cuts].some((cut) => cut.includes(one.name) || cut.includes(other.name));
  }

  async #limitTwoCopies(node: ServiceNode): Promise<void> {
    const isBeside = (other: ServiceNode): boolean =>
      other !== node && other.runsService && this.areConnected(node, other);
    for (let aloneAtMs = this.now; ; await this.pause(STATUS_POLL_MS)) {
      if (!node.isWithoutLock || !node.runsService || !this.nodes.some(isBeside)) aloneAtMs = this.now;
      if (this.now - aloneAtMs > TWO_COPIES_MS_MAX)
        this.runner.fail(`the rescue on ${node.name} continues beside another copy`);
    }
  }

  async #limitLoneDependent(node: ServiceNode): Promise<void> {
    for (let togetherAtMs = this.now; ; await this.pause(STATUS_POLL_MS)) {
      if (!node.runsService || !node.lacksPrimary || node.state === 'stopped') togetherAtMs = this.now;
      if (this.now - togetherAtMs > LONE_DEPENDENT_MS_MAX)
        this.runner.fail(`${this.lockName} continues on ${node.name} without its primary`);
    }
  }

  async readHead(): Promise<StoredHead> {
    const head = (await readHead(this.#owner, this.lockName)) as ModelHead;
    return { ...head, clusterId: (await this.retry(() => this.#owner.status())).clusterId };
  }

  /** It includes dead processes until their sessions expire. */
  async countWaiters(): Promise<number> {
    return (await this.retry(() => this.#owner.locks.find(this.lockName)))?.waiters.length ?? 0;
  }

  async readSave(): Promise<number | null> {
    return (await readHead(this.#owner, this.lockName))?.content ?? null;
  }

  /** `failover stop` and `failover start`. */
  command(to: ServiceNode | null = null, client = this.#owner): StopStart {
    return new StopStart(client, this.#optionsFor(to));
  }

  #optionsFor(to: ServiceNode | null): MoveOptions {
    return { name: this.lockName, label: this.lockName, to: to?.name ?? null, nodes: [], report: () => {} };
  }

  /** The request of a command that was killed lasts until its lock expires. */
  async #endStop(): Promise<void> {
    const [client, name] = [this.#owner, this.lockName];
    const isRequested = async () =>
      (await client.locks.find(moveLock(name)))?.grants.some(({ remainingMs }) => remainingMs > 0);
    while (await this.retry(async () => (await isRequested()) || (await readStop(client, name)))) {
      await this.command()
        .start()
        .catch(({ message }: Error) => this.runner.log?.(message));
      await this.pause(STATUS_POLL_MS);
    }
  }

  /** Ends every fault, and waits until one node runs the service, or its whole group, and the others stand by. */
  async settle(): Promise<ServiceNode> {
    const { members } = this;
    for (const node of this.nodes) {
      for (const unit of node.units) unit.repair();
      node.boot();
    }
    for (const member of members) await this.require('a stop can be ended', RETURN_MS_MAX, member.#endStop());
    const isTogether = (): boolean =>
      members.every(({ holder }) => holder !== undefined && holder.name === this.holder?.name);
    do await Promise.all(members.map((member) => member.#settleAlone()));
    while (members.length > 1 && !isTogether());
    return this.holder as ServiceNode;
  }

  async #settleAlone(): Promise<void> {
    const { preferred } = this.setup;
    await this.require(
      `${this.lockName} runs again`,
      (this.members.indexOf(this) + 1) * RECOVERY_MS_MAX,
      this.until(() => this.holder?.serves === true),
    );
    const isSettled = (): boolean =>
      this.nodes.filter(({ state }) => state === 'standby').length === 2 &&
      !this.nodes.some(({ isRescuing }) => isRescuing) &&
      this.holder?.serves === true &&
      (preferred ?? this.holder.name) === this.holder.name;
    // By then, the standbys have seen the holder renew its lease.
    let [sinceMs, starts] = [this.now, 0];
    const isSteady = (): boolean => {
      if (!isSettled() || starts !== this.holder?.starts)
        [sinceMs, starts] = [this.now, this.holder?.starts ?? 0];
      return this.now - sinceMs >= 0.8 * TTL_MS;
    };
    const untilSteady = async (): Promise<void> => {
      for (; !isSteady(); await this.pause(200)) await this.#returnToPreferred();
    };
    // A dependent is steady only once its root is.
    await this.require(
      'every node is back in its place',
      RETURN_MS_MAX * (this.primary === null ? 1 : 2),
      untilSteady(),
    );
    await this.retry(() => forgetCrashes(this.#owner, this.lockName));
  }

  /** The owner has repaired the preferred node, and moves the service only if `status` says that this is needed. */
  async #returnToPreferred(): Promise<void> {
    const preferred = this.nodes.find(({ name }) => name === this.setup.preferred);
    if (preferred?.state !== 'standby') return;
    const { problems } = await this.retry(() => this.#readRow());
    const members = this.members.length > 1 ? await this.retry(() => readMembers(this.#owner)) : [];
    const hasFailed = members.some(
      (each) => each.node === preferred.name && (each.hasFailedStart || !each.isReady),
    );
    if (hasFailed || problems.some((text) => text.startsWith('--prefer does not return it')))
      await this.move(preferred).catch(({ message }: Error) => this.runner.log?.(message));
  }

  async #compareStatusWithTruth(): Promise<void> {
    for (let truthfulAtMs = this.now; ; await this.pause(STATUS_POLL_MS)) {
      const askedAtMs = this.now;
      const row = this.nodes.some(({ serves }) => serves)
        ? undefined
        : await this.#readRow().catch(ignoreRequestError);
      // Without a majority, `status` says nothing about the service.
      if (row?.state !== 'ok' || this.now - askedAtMs > STATUS_POLL_MS) truthfulAtMs = this.now;
      // A service can start, respond and die between two polls.
      truthfulAtMs = Math.max(truthfulAtMs, ...this.nodes.map(({ respondedAtMs }) => respondedAtMs));
      if (this.now - truthfulAtMs > FALSE_OK_MS_MAX)
        this.runner.fail('status says ok of a service that does not serve');
    }
  }

  /** Requires that `status` soon shows something. */
  async requireStatus(
    what: string,
    shows: (row: ServiceRow) => boolean,
    withinMs = REPORT_MS_MAX,
  ): Promise<void> {
    const poll = async (): Promise<void> => {
      while (!shows(await this.retry(() => this.#readRow()))) await this.pause(STATUS_POLL_MS);
    };
    await this.require(`status shows that ${what}`, withinMs, poll());
  }

  async #readRow(): Promise<ServiceRow> {
    const client = this.#owner;
    const { entries } = await client.kv.snapshot(ELECTIONS_PREFIX);
    const lifeCycles = await readLifeCycles(client, entries);
    const report = entries.find(({ key }) => key === reportKey(this.lockName));
    const recipes = {
      ...NO_RECIPES,
      elections: this.members.map(({ lockName }) => ({ name: lockName, value: null })),
      lifeCycles,
      folders: report ? [{ name: this.lockName, savedMsAgo: 0, ...JSON.parse(report.value) }] : [],
    };
    const locks = (await client.locks.list()).map(lockFacts);
    const nodes = this.nodes.map(({ name }) => ({ id: name, address: name, isDown: false, units: [] }));
    const rows = serviceRows({ nodes, locks, recipes, formatSpan: String });
    return rows.find(({ name }) => name === serviceOfLock(this.lockName).name) as ServiceRow;
  }

  /** Every write must be in the service's files, or else, if the episode may lose any, in files that `status` names. */
  async checkFiles(holder: ServiceNode, episode: string, mayLose: boolean): Promise<void> {
    const reported = ({ level, problems }: ServiceRow): (number | null)[] =>
      this.nodes.flatMap(({ name, disk }) =>
        [...disk.newerCopies, [PATH, disk.content] as const].flatMap(([path, content]) =>
          level !== 'ok' && problems.some((text) => text.includes(`${path} on ${name}`)) ? [content] : [],
        ),
      );
    const lost = this.history.findLost([holder.disk.content]);
    if (lost !== undefined) {
      const what = `${episode} has lost what ${lost.node} wrote at ${Math.round(lost.atMs)} ms`;
      if (!mayLose) throw new Error(what);
      this.runner.countFault('reported-loss');
      await this.requireStatus(
        what,
        (row) => !this.history.findLost([holder.disk.content, ...reported(row)]),
      );
    }
    await this.#resolveProblems(holder);
  }

  /** The owner deletes the copies, which must end the report. */
  async #resolveProblems(holder: ServiceNode): Promise<void> {
    const isAhead = (node: ServiceNode): boolean => node !== holder && node.disk.marker?.isAhead === true;
    if (!this.nodes.some((node) => isAhead(node) || node.disk.newerCopies.size > 0)) return;
    holder.write();
    await this.require(
      'the newer files become a copy',
      REPORT_MS_MAX,
      this.until(() => !this.nodes.some(isAhead)),
    );
    for (const { disk } of this.nodes) {
      for (const content of disk.newerCopies.values()) this.history.excuse(content, holder.disk.content);
      disk.newerCopies.clear();
    }
    await this.requireStatus('the copies are gone', ({ problems }) => !problems.join().includes(PATH));
  }

  move(to: ServiceNode, client = this.#owner, isForced = false): Promise<unknown> {
    return new Move(client, { ...this.#optionsFor(to), isForced }).run();
  }

  /** Like a playbook before it restarts the holder's unit. */
  prepareNext(client = this.#owner): Promise<void> {
    return new Move(client, this.#optionsFor(null)).prepareNext();
  }

  /** Like `folder restore`, which keeps the save that it replaces. Its files count as a write once they are committed. */
  async restore(client = this.#owner): Promise<void> {
    const options = { signal: new AbortController().signal, report: () => {} };
    await whileStopped(client, this.lockName, options, async (lock) => {
      if (lock.held && this.nodes.some(({ runsService, isWithoutLock }) => runsService && !isWithoutLock))
        this.runner.fail('the service runs during a restore');
      const { content: replaced, firstToken } = (await readHead(client, this.lockName)) as ModelHead;
      const chosen = this.history.write(null, 'the owner', this.now);
      for (const content of [replaced, chosen]) this.history.excuse(content, null);
      await commit(client, lock, { number: 1, firstToken, content: chosen });
      this.history.insist(chosen);
    });
  }
}
