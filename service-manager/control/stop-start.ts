/** `bramble failover stop` and `failover start`: they make their request (life-cycle/stops.ts), and wait for the outcome. */

import { escapeControls } from '../../core/base/printable.ts';
import { SESSION_TIMEOUT_MS } from '../../core/base/timeouts.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { companionLock, readClaims } from '../life-cycle/claim.ts';
import { forgetCrashes } from '../life-cycle/crashes.ts';
import { ignoreRequestError } from '../life-cycle/errors.ts';
import { readMembers } from '../life-cycle/membership.ts';
import { moveLock, requestSuccessor } from '../life-cycle/move-request.ts';
import { forgetFailedStarts } from '../life-cycle/runs.ts';
import { abandonStop, type OwnerRequest, readStop, requestKey } from '../life-cycle/stops.ts';
import { MOVE_POLL_MS, REPORT_MS } from '../life-cycle/timeouts.ts';
import type { StopRecord } from '../records/by-hand.ts';
import { headKey, parseHead, saveName } from '../records/folders.ts';
import { recordKey, type StateRecord, statePrefix } from '../records/life-cycles.ts';
import { lockOf, serviceOfLock } from '../records/names.ts';
import { parseResumption } from '../records/resumptions.ts';
import { nodeOf, placeOf } from '../status/places.ts';
import { adviseOnChangedFolder } from '../status/remedies.ts';
import { HolderView, isLaunched, type View } from './holder-view.ts';
import { isNamed, Move, type MoveOptions, NOT_HELD } from './move.ts';
import { findFailedStart } from './next-start.ts';
import { describeResumption } from './resumed-files.ts';

const TTL_MS = 10_000;
/** Within this time, a candidate has reacted to a request. */
const REACTION_MS = 5 * MOVE_POLL_MS;
/** Within this time, systemd has restarted a unit, and that has taken a free lock. */
const RESTART_MS = 20_000;
/** A lock that has had more holders than this is going round. */
const HOLDERS_MAX = 16;
/** The stopped node's unit restarts once if its folder was replaced. */
const RESUMING_TERMS_MAX = 2;

export interface Outcome {
  readonly node: string;
  /** A clause about that node. */
  readonly warning: string | null;
}

const describeUnsaved = (problem: string | null): string | null =>
  problem && `the files are not saved: ${problem}`;

export class StopStart {
  readonly #client: Client;
  readonly #options: MoveOptions;
  #verb: 'stop' | 'start' = 'stop';

  constructor(client: Client, options: MoveOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Resolves once the owner may edit the files. `stoppedAt` is the time of day. */
  stop(stoppedAt: number): Promise<Outcome & StopRecord> {
    const client = this.#client;
    const { name, label, report } = this.#options;
    return this.#exclusively('stop', async (lock) => {
      if ((await readStop(client, name)) === null) {
        await this.#requireCandidates(lock);
        report(`Stopping ${label}.`);
        await this.#request(lock, { type: 'stop', stoppedAt });
      }
      const tokens = new Set<number | undefined>();
      let wasHeld = true;
      const view = await this.#until(lock, async (view) => {
        // A holder that fails meanwhile records every failure again, so only a vacant lock is the time for this.
        if (wasHeld && view.holder === undefined) await this.#endBackoff();
        wasHeld = view.holder !== undefined;
        if (view.record?.byHand !== undefined || tokens.add(view.holder?.token).size > HOLDERS_MAX)
          return true;
        if (view.holder === undefined)
          return view.forMs > (this.#options.setUps?.length === 0 ? REPORT_MS : RESTART_MS);
        // If the holder has died, the next one reacts.
        return isLaunched(view) && view.forMs > REACTION_MS + view.holder.ttlMs;
      });
      const { holder, record, problem } = view;
      const stop = await readStop(client, name);
      if (stop === null)
        throw this.#error(
          holder === undefined
            ? await this.#explainVacancy()
            : `the journal of its unit on ${placeOf(holder, this.#options.nodes)} says why`,
        );
      if (holder !== undefined && isLaunched(view))
        throw this.#error(
          `the stop is recorded, but the service may still run on ${placeOf(holder, this.#options.nodes)}. The journal of its unit there says why`,
        );
      return {
        ...stop,
        warning: record?.byHand === undefined ? 'bramble’s unit does not respond' : describeUnsaved(problem),
      };
    });
  }

  /** Resolves once the service has started. */
  async start(): Promise<Outcome> {
    const client = this.#client;
    const { name, to, nodes, setUps = [], report } = this.#options;
    const isDisabled = setUps.length > 0 && setUps.every(({ unit }) => unit === 'disabled');
    await this.#exclusively('start', async (lock) => {
      const stop = await readStop(client, name);
      if (stop === null) return;
      await forgetFailedStarts(client, name, stop.node).catch(ignoreRequestError);
      await Promise.all([this.#endBackoff(), forgetCrashes(client, name)]);
      if (isDisabled) return this.#withServiceLock(stop, (service) => abandonStop(client, service, stop));
      const isElsewhere = to !== null && !isNamed({ client: stop.node }, to, nodes);
      const head = await client.kv.get(headKey(name)).then((entry) => entry && parseHead(entry));
      if (await this.#resume(lock, stop, isElsewhere)) return this.#reportFiles(stop, head && saveName(head));
      if (to === null) throw this.#error(await this.#explainAbsence(stop));
      await this.#resumeOn(to, stop);
    });
    if (isDisabled) throw this.#error('it is not stopped, but disabled on every node');
    const failure = await findFailedStart(client, name, report);
    if (failure !== null) throw this.#error(`it is no longer stopped, but ${failure}; see bramble status`);
    const { holder, problem } = await new HolderView(client, name).until(() => true);
    if (holder === undefined)
      throw this.#error(
        setUps.length === 0 ? NOT_HELD : 'it is not stopped, but no node holds it; see bramble status',
      );
    if (to === null || isNamed(holder, to, nodes))
      return { node: placeOf(holder, nodes), warning: describeUnsaved(problem) };
    return { node: (await new Move(client, this.#options).run()).to, warning: null };
  }

  async #explainVacancy(): Promise<string> {
    const primary = (await readMembers(this.#client)).find(({ name }) => name === this.#options.name)?.with;
    return primary === undefined
      ? NOT_HELD
      : `it does not run, and waits for ${primary}. Stop a dependent before its primary`;
  }

  /** A client that knows nothing of stops would get the lock as soon as the stopped node reboots. */
  async #requireCandidates(lock: LockHandle): Promise<void> {
    const client = this.#client;
    const { name, nodes, setUps = [] } = this.#options;
    const withUnit = nodes.filter(({ units }) => units.some((unit) => lockOf(unit) === name));
    const unrecorded = withUnit.find(
      ({ id }) => !setUps.some(({ node }) => isNamed({ client: id }, node, nodes)),
    );
    // The record names its node, so a namesake would resume with its own stale files. Namesakes share one set-up.
    if (withUnit.length > setUps.length)
      throw this.#error(
        unrecorded === undefined
          ? 'two of its nodes have the same host name. Rename one, and restart its unit'
          : `${unrecorded.id} has not recorded its set-up, as when its unit fails or has the --client-name of another node. Correct or disable that unit. Nothing was changed`,
      );
    await this.#request(lock, { type: 'check' });
    // A dead client stays in the queue until its session expires.
    const deadlineMs = client.clock.now() + SESSION_TIMEOUT_MS + REACTION_MS;
    await this.#until(lock, async ({ holder, waiters }) => {
      const impeded = (await client.locks.list()).find(
        (each) => each.lock === companionLock(name, 'standbys'),
      );
      const parties = [
        holder ?? [],
        waiters,
        impeded?.grants.filter(({ remainingMs }) => remainingMs > 0) ?? [],
      ].flat();
      const sessions = (await readClaims(client, name, 'stoppable')).map(({ session }) => session);
      const silent = parties.find(
        (party) => !sessions.includes(party.session) && !nodeOf(party, nodes)?.isDown,
      );
      if (silent !== undefined && client.clock.now() > deadlineMs)
        throw this.#error(
          `${placeOf(silent, nodes)} runs no service under that lock, and would ignore the stop. Stop that client, or disable its unit. Nothing was changed`,
        );
      return silent === undefined;
    });
  }

  /** Resolves to false if the stopped node does not respond. */
  async #resume(lock: LockHandle, { node }: StopRecord, isPresumedDead: boolean): Promise<boolean> {
    const hasEnded = async (): Promise<boolean> =>
      (await readStop(this.#client, this.#options.name)) === null;
    const terms = new Set<number>();
    await this.#request(lock, { type: 'start' });
    await this.#until(lock, async ({ holder, record, forMs }) => {
      if (await hasEnded()) return true;
      if (holder === undefined) return forMs > RESTART_MS || (isPresumedDead && terms.size === 0);
      if (record?.node === node && terms.add(holder.token).size > RESUMING_TERMS_MAX)
        throw this.#error(
          `${node} cannot use its files, so it stays stopped. The journal of its unit there says why`,
        );
      return (record?.state === 'stopped' || record?.node !== node) && forMs > REACTION_MS;
    });
    return hasEnded();
  }

  /** It comes before the wait for the start, because the wrong files may be why that fails. */
  async #reportFiles(stop: StopRecord, save: string | null): Promise<void> {
    const client = this.#client;
    const { name, report } = this.#options;
    if (stop.path === null) return;
    const key = recordKey(name, 'resumption');
    const resumption = parseResumption(await client.kv.get(key), stop);
    for (const line of describeResumption(name, stop, save, resumption)) report(escapeControls(line));
    if (resumption !== null) await client.kv.delete(key).catch(ignoreRequestError);
  }

  /** Why the stopped node has not taken the lock. */
  async #explainAbsence({ node, path }: StopRecord): Promise<string> {
    const { name } = this.#options;
    const service = serviceOfLock(name).name;
    const report = (await this.#client.kv.snapshot(statePrefix(name))).entries
      .map((entry) => parseValue<StateRecord>(entry, { node: 'string', state: 'string' }))
      .find((record) => record?.node === node);
    if (report?.state === 'deferring') {
      const { text, remedy } = adviseOnChangedFolder(service, node, path);
      return `${text}. To continue, ${remedy}`;
    }
    const cause = report?.reason
      ? `cannot take them over: ${report.reason}`
      : 'does not respond. Start that node and its unit';
    return `${node}, which has its files, ${cause}. To resume from the last save instead, without any edits, run: bramble failover start ${service} NODE`;
  }

  /** The standbys return to the queue while this command has the lock. */
  #resumeOn(to: string, stop: StopRecord): Promise<void> {
    const client = this.#client;
    const { name, nodes, report } = this.#options;
    return this.#withServiceLock(stop, async (lock) => {
      const findTarget = ({ waiters }: View) => waiters.findLast((waiter) => isNamed(waiter, to, nodes));
      const target = findTarget(
        await this.#until(lock, (view) => findTarget(view) !== undefined || view.forMs > REACTION_MS),
      );
      if (target === undefined) throw this.#error(`${to} is not standing by; bramble status may say why`);
      await requestSuccessor({ client, name }, lock, target.session);
      await abandonStop(client, lock, stop);
      if (stop.path !== null)
        report(
          escapeControls(
            `Resuming with the last save, because ${stop.node} does not hold the service with ${stop.path}. Any edits stay there. Once that node stands by with that folder, bramble status reports them as newer files, with the command that chooses them.`,
          ),
        );
    });
  }

  async #withServiceLock(stop: StopRecord, work: (lock: LockHandle) => Promise<void>): Promise<void> {
    const client = this.#client;
    const { name } = this.#options;
    const waitMs = REACTION_MS + ((await client.locks.find(name))?.grants[0]?.ttlMs ?? 0);
    const lock = await client.lock(name, { ttlMs: TTL_MS, waitMs }).catch((error: unknown) => {
      throw isRefusal(error, 'wait-cancelled') || isRefusal(error, 'lock-is-held')
        ? this.#error('a node still holds its lock; see bramble status')
        : error;
    });
    try {
      // The stopped node may have returned and resumed meanwhile.
      if ((await readStop(client, name))?.token === stop.token) await work(lock);
    } finally {
      await lock.release({ durable: true }).catch(ignoreRequestError);
    }
  }

  async #exclusively<T>(verb: 'stop' | 'start', work: (lock: LockHandle) => Promise<T>): Promise<T> {
    this.#verb = verb;
    const lock = await this.#client
      .lock(moveLock(this.#options.name), { try: true, ttlMs: TTL_MS })
      .catch((error: unknown) => {
        throw isRefusal(error, 'lock-is-held')
          ? this.#error('another move, stop or start is in progress')
          : error;
      });
    return work(lock).finally(() => lock.release({ durable: true }).catch(ignoreRequestError));
  }

  async #request(lock: LockHandle, request: OwnerRequest): Promise<void> {
    await this.#client.kv.put(requestKey(this.#options.name), JSON.stringify(request), { lock, bound: true });
  }

  async #endBackoff(): Promise<void> {
    await this.#client.kv.delete(recordKey(this.#options.name, 'failures')).catch(ignoreRequestError);
  }

  #until(lock: LockHandle, isDone: (view: View) => boolean | Promise<boolean>): Promise<View> {
    return new HolderView(this.#client, this.#options.name).until((view) => {
      lock.signal.throwIfAborted();
      return isDone(view);
    });
  }

  #error(reason: string): CommandError {
    return new CommandError(
      escapeControls(`Cannot ${this.#verb} ${this.#options.label}: ${reason}`),
      EXIT.no,
    );
  }
}
