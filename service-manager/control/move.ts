/** `bramble move`: checks that a service can move, requests that (life-cycle/move-request.ts), and waits for the outcome. */

import { sleep } from '../../core/base/ports.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import type { Client, LockHandle, LockInfo } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { ignoreRequestError } from '../life-cycle/errors.ts';
import { readMembers } from '../life-cycle/membership.ts';
import { type MoveRequest, moveKey, moveLock } from '../life-cycle/move-request.ts';
import { shortName } from '../life-cycle/preference.ts';
import { readRuns } from '../life-cycle/runs.ts';
import { refuseIfStopped } from '../life-cycle/stops.ts';
import { MOVE_POLL_MS, REPORT_MS } from '../life-cycle/timeouts.ts';
import { chainOf } from '../records/groups.ts';
import type { SetUp } from '../records/set-ups.ts';
import { compareForMove } from '../status/differences.ts';
import type { NodeFacts, Party } from '../status/facts.ts';
import { hostOf, nodeOf, placeOf } from '../status/places.ts';
import { readSetUps } from '../status/set-up-facts.ts';
import { HolderView, hasStarted, isLaunched, type View } from './holder-view.ts';
import { MovingGroup } from './moving-group.ts';
import { type PreparationOutcome, prepareStandby } from './prepare-standby.ts';

const TTL_MS = 10_000;
/** Within this time, a holder has reacted, and a standby has taken a free lock. */
const REACTION_MS = 5 * MOVE_POLL_MS;
/** A failover that has interrupted the preparation gets this long to end. */
const SETTLE_MS_MAX = 120_000;
/** A lock that has had more holders than this is going round. */
const HOLDERS_MAX = 16;

export const NOT_HELD = 'no node holds it, or no service has that name; bramble status lists the services';

export interface MoveOptions {
  /** The lock's name, and the service's name in messages. */
  readonly name: string;
  readonly label: string;
  /** A member's name, a client name or an IP address; null for the next standby. */
  readonly to: string | null;
  /** Whether the service may continue from the last save, if the holder cannot make another. */
  readonly isForced?: boolean;
  readonly nodes: readonly NodeFacts[];
  readonly setUps?: readonly SetUp[];
  report(text: string): void;
  /** Shows a line that the next one replaces. */
  progress?(text: string): void;
}

type Holder = LockInfo['grants'][number];
type Waiter = LockInfo['waiters'][number];

/** `name` is a member's name, a host name, a client name or an IP address. */
export function isNamed(party: Party, name: string, nodes: readonly NodeFacts[]): boolean {
  const node = nodeOf(party, nodes);
  const names = [node?.id, node?.hostName, party.client, hostOf(party.address ?? node?.address)];
  return names.some((each) => each && shortName(each) === shortName(name));
}

export class Move {
  readonly #client: Client;
  #options: MoveOptions;
  #view: HolderView;
  #group: MovingGroup;

  constructor(client: Client, options: MoveOptions) {
    this.#client = client;
    this.#options = options;
    this.#view = new HolderView(client, options.name);
    this.#group = new MovingGroup(client, [], options.name);
  }

  /** Resolves to the former and the new holder, which are the same if the service already ran on the named node. */
  async run(): Promise<{ from: string; to: string }> {
    const { name: named } = this.#options;
    await this.#findGroup();
    const { label, to, nodes, setUps = [], report } = this.#options;
    return this.#exclusively(async (lock, view) => {
      const holder = this.#holderOf(view);
      const from = this.#nameOf(holder);
      if (to !== null && isNamed(holder, to, nodes)) {
        const isDoubtful = view.record?.state === 'starting' || view.record?.condition === 'unproven';
        const place = isDoubtful ? await this.#untilStarted(holder, holder, lock) : from;
        if (named !== this.#options.name) await this.#untilDependentsStarted(holder, named, place);
        return { from, to: place };
      }
      const target = this.#chooseTarget(view, from);
      await this.#requireMovableGroup();
      const { differences } = compareForMove(setUps, [holder, target], nodes);
      if (differences.length > 0) report(`Warning: the nodes differ: ${differences.join('; ')}.`);
      const dependents = this.#group.dependents.map((each) => this.#group.nameOf(each));
      const company = dependents.length === 0 ? '' : `, with ${dependents.join(' and ')}`;
      report(`Moving ${label} from ${from} to ${this.#nameOf(target)}${company}.`);
      const outcome = await this.#prepare(lock, view, target, false);
      if (outcome === 'lost')
        throw this.#error(`${this.#nameOf(target)} has stopped responding, so it stays on ${from}`);
      const moved =
        outcome === 'waited'
          ? this.#checkAndHandOver(holder, target, lock)
          : this.#handOver(holder, target, lock);
      const place = await moved;
      await this.#untilDependentsStarted(target, named, place);
      return { from, to: place };
    });
  }

  async #untilDependentsStarted(holder: Holder | Waiter, named: string, place: string): Promise<void> {
    const failure = await this.#group.findFailedStart(holder, named);
    if (failure !== null) throw this.#error(`it now runs on ${place}, but ${failure}; see bramble status`);
  }

  /** Only prepares the standby that takes over when the holder's unit stops, which the caller is about to cause. */
  async prepareNext(): Promise<void> {
    const { name } = this.#options;
    await this.#findGroup();
    // A dependent whose unit restarts stays with its primary.
    if (this.#options.name !== name) return;
    return this.#exclusively(async (lock, view) => {
      const living = this.#livingWaiters(view);
      const next = living.find((waiter) => this.#group.findLeftBehind(waiter, living).length === 0);
      if (next !== undefined) await this.#prepare(lock, view, next, true);
    });
  }

  /** A dependent moves with the root of its group, which is the subject from here on. */
  async #findGroup(): Promise<void> {
    const client = this.#client;
    const members = await readMembers(client);
    const root = chainOf(members, this.#options.name).at(-1) as string;
    const primary = members.find((each) => each.name === root && each.with !== undefined)?.with;
    if (primary !== undefined)
      throw this.#error(`it runs only where ${primary} does, which runs nowhere; see bramble status`);
    this.#group = new MovingGroup(client, members, root);
    const { to, nodes } = this.#options;
    if (to !== null && (await this.#group.forgetFailures((node) => isNamed({ client: node }, to, nodes)))) {
      // The dependent notices that at its next poll, and the root at the one after.
      await sleep(client.clock, 3 * MOVE_POLL_MS);
      this.#group = new MovingGroup(client, await readMembers(client), root);
    }
    if (root === this.#options.name) return;
    const setUps = await readSetUps(client, root);
    this.#options = { ...this.#options, name: root, label: this.#group.nameOf(root), setUps };
    this.#view = new HolderView(client, root);
  }

  async #requireMovableGroup(): Promise<void> {
    const stopped = await this.#group.findStopped();
    if (stopped !== null) throw this.#error(stopped);
    const unsaved = this.#options.isForced ? null : await this.#group.findUnsaved();
    if (unsaved !== null)
      throw this.#error(`${unsaved}. Correct that first. To move without them, add --from-last-save`);
  }

  async #exclusively<T>(work: (lock: LockHandle, view: View) => Promise<T>): Promise<T> {
    const { name, label } = this.#options;
    const lock = await this.#client
      .lock(moveLock(name), { try: true, ttlMs: TTL_MS })
      .catch((error: unknown) => {
        throw isRefusal(error, 'lock-is-held') ? this.#error('another move is in progress') : error;
      });
    try {
      await refuseIfStopped(this.#client, name, `move ${label}`);
      const view = await this.#view.until(
        ({ holder, record, forMs }) => !holder || record !== null || forMs > REPORT_MS,
      );
      return await work(lock, view);
    } finally {
      if (lock.held) await lock.release({ durable: true }).catch(ignoreRequestError);
    }
  }

  async #prepare(
    lock: LockHandle,
    view: View,
    target: Waiter,
    isForLater: boolean,
  ): Promise<PreparationOutcome> {
    const standby = { standby: this.#nameOf(target), session: target.session, isForLater };
    const options = { ...this.#options, ...standby };
    const outcome = await prepareStandby(this.#client, lock, view, options);
    return outcome !== 'lost' && (await this.#group.prepare(target, options)) ? 'waited' : outcome;
  }

  /** During the preparation, the service may have moved for another reason, or the target may have left. */
  async #checkAndHandOver(former: Holder, target: Waiter, lock: LockHandle): Promise<string> {
    const { clock } = this.#client;
    const { name } = this.#options;
    const deadlineMs = clock.now() + SETTLE_MS_MAX;
    const view = await this.#view.until((view) => {
      const isUnreported = view.record === null && view.forMs > REACTION_MS;
      return isLaunched(view) || isUnreported || clock.now() > deadlineMs;
    });
    const holder = this.#holderOf(view);
    if (this.#hasArrived(holder, former, target)) return this.#untilStarted(former, target, lock);
    // The holder's time to react counts from here.
    this.#view = new HolderView(this.#client, name);
    return this.#handOver(holder, this.#chooseTarget(view, this.#nameOf(holder)), lock);
  }

  async #handOver(holder: Holder, target: Waiter, lock: LockHandle): Promise<string> {
    const { name, progress, isForced } = this.#options;
    const from = this.#nameOf(holder);
    const request: MoveRequest = {
      from: holder.token,
      session: target.session,
      isForced: isForced || undefined,
    };
    await this.#client.kv.put(moveKey(name), JSON.stringify(request), { lock, bound: true });
    progress?.(`Stopping the service on ${from}`);
    await this.#untilReleased(request, from, lock);
    progress?.(`Starting the service on ${this.#nameOf(target)}`);
    return this.#untilStarted(holder, target, lock);
  }

  #holderOf({ holder }: View): Holder {
    if (holder === undefined) throw this.#error(NOT_HELD);
    return holder;
  }

  /** A dead client stays in the queue until its session expires. */
  #livingWaiters({ waiters }: View): Waiter[] {
    return waiters.filter((waiter) => nodeOf(waiter, this.#options.nodes)?.isDown !== true);
  }

  #hasArrived(holder: Holder, former: Holder, target: Waiter): boolean {
    const { to, nodes } = this.#options;
    // The target may have been a former process of the named node.
    const isAnother = holder.session !== former.session && (to === null || isNamed(holder, to, nodes));
    return holder.session === target.session || isAnother;
  }

  /** Whether the holder resigns without a save. A failed disk does not recover by waiting. --prefer returns to neither. */
  #leavesFiles({ record, problem }: View): boolean {
    return record?.diskFault !== undefined || (problem !== null && this.#options.isForced === true);
  }

  #chooseTarget(view: View, from: string): Waiter {
    const { holder, record, problem } = view;
    const { to, nodes, setUps = [] } = this.#options;
    if (record === null)
      throw this.#error(
        `its holder ${from} runs neither bramble elect nor bramble vip. Restart it there instead`,
      );
    if (problem !== null && !this.#leavesFiles(view))
      throw this.#error(
        `its changes on ${from} are not saved, and would be lost: ${problem}. Correct that first; bramble status may say how. To move it without them, add --from-last-save`,
      );
    if (!isLaunched(view)) throw this.#error(`it is ${record.state} on ${from}; try again after that`);
    if (record.isPreferred && !this.#leavesFiles(view))
      throw this.#error(
        `--prefer would return it to ${from}. Stop its unit there instead, or prefer another node`,
      );
    const living = this.#livingWaiters(view);
    const compare = (waiter: Party) => compareForMove(setUps, [holder as Party, waiter], nodes);
    // A node's crashed process stays in the queue, ahead of the one that has replaced it.
    const named = to === null ? living : living.filter((waiter) => isNamed(waiter, to, nodes)).reverse();
    const rivals = this.#leavesFiles(view) ? living : [holder as Holder, ...living];
    const fit = named.filter((waiter) => this.#group.findLeftBehind(waiter, rivals).length === 0);
    const target = fit.find((waiter) => !compare(waiter).lacksPart) ?? fit[0];
    if (target !== undefined) return target;
    if (named[0] !== undefined)
      throw this.#error(
        `${this.#nameOf(named[0])} is not ready for ${this.#group.findLeftBehind(named[0], rivals).join(' and ')}, so the group would not stay there; bramble status may say why`,
      );
    const others =
      living.length === 0 ? '' : `, only ${living.map((waiter) => this.#nameOf(waiter)).join(' and ')}`;
    throw this.#error(
      `${to === null ? 'no node is' : `${to} is not`} standing by${others}; bramble status may say why`,
    );
  }

  async #untilReleased(request: MoveRequest, from: string, lock: LockHandle): Promise<void> {
    const { holder, problem } = await this.#view.until((view) => {
      lock.signal.throwIfAborted();
      const isUnsaved = view.problem !== null && !this.#leavesFiles(view);
      const stays = isLaunched(view) && (isUnsaved || view.forMs > REACTION_MS);
      return stays || view.holder?.token !== request.from;
    });
    if (holder?.token !== request.from) return;
    const cause =
      problem === null
        ? ((await this.#group.findUnsaved()) ?? 'its journal there may say why')
        : `its final save has failed: ${problem}`;
    throw this.#error(`it stays on ${from}; ${cause}`);
  }

  /** Resolves to the new holder's name. */
  async #untilStarted(former: Holder, target: Waiter, lock: LockHandle): Promise<string> {
    const tokens = new Set<number>();
    let awaitedToken = 0;
    const { holder, record } = await this.#view.until(async (view) => {
      const { holder, waiters, record, forMs } = view;
      if (holder === undefined) return waiters.length === 0 && forMs > REACTION_MS;
      if (tokens.add(holder.token).size > HOLDERS_MAX)
        throw this.#error('it keeps failing; see bramble status');
      // A start may take minutes, during which the owner must be able to move the service back.
      if (isLaunched(view) && lock.held) await lock.release({ durable: true }).catch(ignoreRequestError);
      if (record?.condition === 'starting' && forMs > REPORT_MS && awaitedToken !== holder.token) {
        awaitedToken = holder.token;
        this.#options.report(
          escapeControls(`Waiting for its start on ${this.#nameOf(holder)}: ${record.reason}.`),
        );
      }
      return hasStarted(view) || record?.condition === 'unproven';
    });
    if (holder !== undefined && record?.condition === 'unproven')
      throw this.#error(
        `it now runs on ${this.#nameOf(holder)}, but its probe has not passed; see bramble status`,
      );
    if (holder !== undefined && this.#hasArrived(holder, former, target)) return this.#nameOf(holder);
    const { nodes } = this.#options;
    const place = holder === undefined ? 'nowhere' : `on ${this.#nameOf(holder)}`;
    const runs = await readRuns(this.#client, this.#options.name).catch(ignoreRequestError);
    // The target has another session once its unit has restarted.
    const failed = runs?.find(
      ({ session, node, failedToken }) =>
        failedToken >= former.token && (session === target.session || isNamed(target, node, nodes)),
    );
    const cause = failed ? `because ${failed.cause}` : 'or another client of the lock was first';
    throw this.#error(
      `it now runs ${place}. It has failed on ${this.#nameOf(target)}, ${cause}; see bramble status`,
    );
  }

  #nameOf(party: Party): string {
    return escapeControls(placeOf(party, this.#options.nodes));
  }

  #error(reason: string): CommandError {
    return new CommandError(escapeControls(`Cannot move ${this.#options.label}: ${reason}`), EXIT.no);
  }
}
