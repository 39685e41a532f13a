/** `bramble move`: checks that a service can move, requests that (move-request.ts), and waits for the outcome. */

import { sleep } from '../../core/base/ports.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import type { Client, LockHandle, LockInfo } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { compareForMove } from '../status/differences.ts';
import type { NodeFacts, Party } from '../status/facts.ts';
import { reportKey } from '../status/folders.ts';
import { type StateRecord, stateKey } from '../status/life-cycles.ts';
import { nodeOf, placeOf } from '../status/places.ts';
import type { SetUp } from '../status/set-ups.ts';
import { MOVE_POLL_MS, type MoveRequest, moveKey, moveLock } from './move-request.ts';
import { shortName } from './preference.ts';

const POLL_MS = 250;
const TTL_MS = 10_000;
/** A holder of this release has reported its state within this time. */
const REPORT_MS = 3_000;
/** The service counts as started once it has run for this long. */
const STEADY_MS = 1_000;
/** Within this time, a holder has reacted, and a standby has taken a free lock. */
const REACTION_MS = 5 * MOVE_POLL_MS;
/** A lock that has had more holders than this is going round. */
const HOLDERS_MAX = 16;

export interface MoveOptions {
  /** The lock's name, and the service's name in messages. */
  readonly name: string;
  readonly label: string;
  /** A member's name, a client name or an IP address; null for the next standby. */
  readonly to: string | null;
  readonly nodes: readonly NodeFacts[];
  readonly setUps?: readonly SetUp[];
  report(text: string): void;
}

interface View {
  readonly holder: LockInfo['grants'][number] | undefined;
  readonly waiters: LockInfo['waiters'];
  /** Null if the holder has not reported its state. */
  readonly record: StateRecord | null;
  /** Why its saves fail. */
  readonly problem: string | null;
  /** How long the holder and its state have been seen unchanged. */
  readonly forMs: number;
}

export class Move {
  readonly #client: Client;
  readonly #options: MoveOptions;
  #seen = { what: '', atMs: 0 };

  constructor(client: Client, options: MoveOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Resolves to the former and the new holder, which are the same if the service already ran on the named node. */
  async run(): Promise<{ from: string; to: string }> {
    const { name, label, to } = this.#options;
    const lock = await this.#client
      .lock(moveLock(name), { try: true, ttlMs: TTL_MS })
      .catch((error: unknown) => {
        throw isRefusal(error, 'lock-is-held') ? this.#error('another move is in progress') : error;
      });
    try {
      const view = await this.#until(
        ({ holder, record, forMs }) => !holder || record !== null || forMs > REPORT_MS,
      );
      const { holder } = view;
      if (holder === undefined) throw this.#error('no node holds it; bramble status lists the services');
      const from = this.#nameOf(holder);
      if (to !== null && this.#isNamed(holder, to)) return { from, to: from };
      const target = this.#chooseTarget(view, from);
      const request: MoveRequest = { from: holder.token, session: target.session };
      await this.#client.kv.put(moveKey(name), JSON.stringify(request), { lock, bound: true });
      this.#options.report(`Moving ${label} from ${from} to ${this.#nameOf(target)}.`);
      await this.#untilReleased(request, from, lock);
      return { from, to: await this.#untilStarted(holder, target) };
    } finally {
      await lock.release({ durable: true }).catch(() => {});
    }
  }

  #chooseTarget({ holder, waiters, record, problem }: View, from: string): LockInfo['waiters'][number] {
    const { to, nodes, setUps = [] } = this.#options;
    if (record === null)
      throw this.#error(
        `its holder ${from} runs an earlier release, or neither bramble elect nor bramble vip. Restart its unit there instead`,
      );
    if (problem !== null)
      throw this.#error(`its changes on ${from} are not saved, and would be lost: ${problem}`);
    if (record.state !== 'holding')
      throw this.#error(`it is ${record.state} on ${from}; try again after that`);
    if (record.isPreferred)
      throw this.#error(
        `--prefer would return it to ${from}. Stop its unit there instead, or prefer another node`,
      );
    // A dead client stays in the queue until its session expires.
    const living = waiters.filter((waiter) => nodeOf(waiter, nodes)?.isDown !== true);
    const compare = (waiter: Party) => compareForMove(setUps, [holder as Party, waiter], nodes);
    const named = living.filter((waiter) => to === null || this.#isNamed(waiter, to));
    const target = named.find((waiter) => !compare(waiter).lacksPart) ?? named[0];
    if (target !== undefined) {
      const { differences } = compare(target);
      if (differences.length > 0)
        this.#options.report(`Warning: the nodes differ: ${differences.join('; ')}.`);
      return target;
    }
    const others =
      living.length === 0 ? '' : `, only ${living.map((waiter) => this.#nameOf(waiter)).join(' and ')}`;
    throw this.#error(
      `${to === null ? 'no node is' : `${to} is not`} standing by${others}; bramble status may say why`,
    );
  }

  async #untilReleased(request: MoveRequest, from: string, lock: LockHandle): Promise<void> {
    const { holder, problem } = await this.#until((view) => {
      lock.signal.throwIfAborted();
      const stays = view.record?.state === 'holding' && (view.problem !== null || view.forMs > REACTION_MS);
      return stays || view.holder?.token !== request.from;
    });
    if (holder?.token !== request.from) return;
    const cause =
      problem === null ? 'its journal there may say why' : `its final save has failed: ${problem}`;
    throw this.#error(`it stays on ${from}; ${cause}`);
  }

  /** Resolves to the new holder's name. */
  async #untilStarted(former: { session: number }, target: LockInfo['waiters'][number]): Promise<string> {
    const tokens = new Set<number>();
    const { holder } = await this.#until(({ holder, waiters, record, forMs }) => {
      if (holder === undefined) return waiters.length === 0 && forMs > REACTION_MS;
      if (tokens.add(holder.token).size > HOLDERS_MAX)
        throw this.#error('it keeps failing; see bramble status');
      return record === null ? forMs > REPORT_MS : record.state === 'holding' && forMs >= STEADY_MS;
    });
    const isAnother = this.#options.to === null && holder?.session !== former.session;
    if (holder !== undefined && (holder.session === target.session || isAnother)) return this.#nameOf(holder);
    const place = holder === undefined ? 'nowhere' : `on ${this.#nameOf(holder)}`;
    throw this.#error(
      `it now runs ${place}. It has failed on ${this.#nameOf(target)}, or a standby of an earlier release was first; see bramble status`,
    );
  }

  async #until(isDone: (view: View) => boolean): Promise<View> {
    const [client, { name }] = [this.#client, this.#options];
    for (; ; await sleep(client.clock, POLL_MS)) {
      const { grants = [], waiters = [] } =
        (await client.locks.list()).find(({ lock }) => lock === name) ?? {};
      const holder = grants.find(({ remainingMs }) => remainingMs > 0);
      const keys = holder === undefined ? [] : [stateKey(name, holder.token), reportKey(name)];
      const [state = null, report = null] = await Promise.all(keys.map((key) => client.kv.get(key)));
      const record = state && parseValue<StateRecord>(state, { state: 'string' });
      const problem =
        (report && parseValue<{ problem: string }>(report, { problem: 'string' }))?.problem ?? null;
      const what = `${holder?.token} ${record?.state}`;
      if (what !== this.#seen.what) this.#seen = { what, atMs: client.clock.now() };
      const view = { holder, waiters, record, problem, forMs: client.clock.now() - this.#seen.atMs };
      if (isDone(view)) return view;
    }
  }

  #isNamed(party: Party, name: string): boolean {
    const node = nodeOf(party, this.#options.nodes);
    const names = [node?.id, node?.hostName, party.client, party.address?.replace(/:\d+$/, '')];
    return names.some((each) => each !== undefined && shortName(each) === shortName(name));
  }

  #nameOf(party: Party): string {
    return escapeControls(placeOf(party, this.#options.nodes));
  }

  #error(reason: string): CommandError {
    return new CommandError(escapeControls(`Cannot move ${this.#options.label}: ${reason}`), EXIT.no);
  }
}
