/**
 * Remembers in the cluster how the service last fared on each node, and concludes where it should go next. Each node
 * writes only its own record, and only after a change. Without a probe, a failure or a hand-over, it has none.
 *
 * Invariant: a record only chooses among the waiters, or delays a claim. It never keeps a node from a vacant lock.
 */

import { utf8 } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import {
  FAILED_RETURNS_MIN,
  isHeldBack,
  parseFailures,
  parseRun,
  type RunRecord,
  recordKey,
  type UnstartedRecord,
} from '../records/life-cycles.ts';
import { companionLock } from './claim.ts';
import { tolerate } from './errors.ts';
import { requestSuccessor } from './move-request.ts';
import type { Participant, Site, Term } from './resource.ts';

/** How long the preferred node waits after FAILED_RETURNS_MIN failed returns. Each further one multiplies that. */
const RETURN_DELAY_MS_MIN = 600_000;
const RETURN_DELAY_MS_MAX = 86_400_000;
const RETURN_DELAY_FACTOR = 6;
/** A return after which the service has worked for this long has succeeded. */
const STEADY_MS = 3_600_000;

export interface RunsOptions extends Pick<RunRecord, 'settingsId' | 'hasProbe'> {
  readonly preferredNode: { readonly isThisNode: boolean } | null;
  /** False for a plain election, whose command may be a job that is allowed to fail. */
  readonly recordsFailures: boolean;
}

interface Standby {
  readonly session: number;
  /** Whether it has a probe, and has not failed to start since the probe last passed on any node. */
  readonly isUntried: boolean;
  /** The highest is the node on which the service worked last, and the lowest that on which it failed last. */
  readonly rank: number;
}

const lastPassOf = (records: readonly RunRecord[]): number =>
  Math.max(0, ...records.map(({ passedToken }) => passedToken));

export async function readRuns(client: Client, name: string): Promise<RunRecord[]> {
  const { entries } = await client.kv.snapshot(recordKey(name, 'runs@'));
  return entries.flatMap((entry) => parseRun(entry) ?? []);
}

/**
 * Ends the report of the failed starts, because the owner has changed the files. It stays if the former files have
 * worked on `lastNode`, which has held the service last, because the cause then lies with the other nodes.
 */
export async function forgetFailedStarts(
  client: Client,
  name: string,
  lastNode: string | undefined,
): Promise<void> {
  const [runs, failures, { entries }] = await Promise.all([
    readRuns(client, name),
    client.kv.get(recordKey(name, 'failures')).then(parseFailures),
    client.kv.snapshot(recordKey(name, 'unstarted@')),
  ]);
  const failed = [...runs.filter(({ failedToken }) => failedToken > 0), ...failures];
  if (lastNode === undefined || failed.some(({ node }) => node === lastNode))
    await Promise.all(entries.map(({ key }) => client.kv.delete(key)));
}

export class Runs implements Participant {
  readonly #site: Site;
  readonly #options: RunsOptions;
  readonly #key: string;
  readonly #unstartedKey: string;
  #lock: LockHandle | null = null;
  /** As it was last read or written. */
  #own: RunRecord | null | undefined;
  /** Keeps this node's updates in order. */
  #updates: Promise<unknown> = Promise.resolve();
  #waitingSinceMs = 0;
  /** Whether --prefer has asked for the next or the current term. */
  #isReturn = false;

  constructor(site: Site, options: RunsOptions) {
    this.#site = site;
    this.#options = options;
    const hash = crc32c(utf8(site.node)).toString(16);
    this.#key = recordKey(site.name, `runs@${hash}`);
    this.#unstartedKey = recordKey(site.name, `unstarted@${hash}`);
  }

  async standBy(): Promise<void> {
    this.#waitingSinceMs = this.#site.client.clock.now();
    this.#isReturn = false;
  }

  /** The queue lists only sessions, and a client learns its own only from a grant. */
  onQueued(signal: AbortSignal): void {
    const { client, name } = this.#site;
    this.#update(signal, this.#options.hasProbe, async () => {
      const lock = await client.lock(companionLock(name, 'standbys'), { shared: true, signal });
      return this.#readSession(lock).finally(() => lock.release({ durable: true }));
    }).catch(tolerate(this.#site));
  }

  async prepare({ lock }: Term): Promise<void> {
    this.#lock = lock;
  }

  recordStart(): void {
    this.#recordSuccess(this.#options.hasProbe);
  }

  /** If the next start fails, the service returns here. */
  recordHandOver(): void {
    this.#recordSuccess(true);
  }

  async recordCleanStop(): Promise<void> {
    if (this.#own?.failedReturns) await this.#updateAsHolder(false, () => ({ failedReturns: 0 }));
  }

  /** `workedMs` is null if the service never worked. `holdsBack`: --prefer must wait although it is the first failure. */
  async recordFailure(cause: string, workedMs: number | null, holdsBack = false): Promise<void> {
    const { token } = this.#lock as LockHandle;
    const isReturn = this.#isReturn;
    if (this.#own?.failedToken === token) return;
    await this.#updateAsHolder(this.#options.recordsFailures, (own) => {
      if (own.failedToken === token) return {};
      const count = (workedMs ?? 0) >= STEADY_MS ? 0 : own.failedReturns + Number(isReturn);
      // One crash may be chance, but a start that fails is a long outage.
      const countMin = holdsBack || (isReturn && workedMs === null) ? FAILED_RETURNS_MIN : 0;
      const workedToken = workedMs === null ? own.workedToken : token;
      return { workedToken, failedToken: token, cause, failedReturns: Math.max(count, countMin) };
    });
  }

  /** Adds to `recordFailure` that the service has failed at its start. */
  async recordFailedStart(): Promise<void> {
    if (!this.#options.recordsFailures) return;
    const { token } = this.#lock as LockHandle;
    await this.#site.client.kv.put(this.#unstartedKey, JSON.stringify({ token } satisfies UnstartedRecord));
  }

  /** Whether its last start here has failed, with the present settings. */
  async hasFailedStart(): Promise<boolean> {
    const [own, entry] = await Promise.all([this.#readOwn(), this.#site.client.kv.get(this.#unstartedKey)]);
    const unstarted = entry && parseValue<UnstartedRecord>(entry, { token: 'number' });
    return own?.settingsId === this.#options.settingsId && own.failedToken === unstarted?.token;
  }

  /** Whether the service has failed here since its probe last passed on any node. */
  async hasFailedProbe(): Promise<boolean> {
    if (!this.#options.hasProbe) return false;
    const records = await readRuns(this.#site.client, this.#site.name);
    const own = records.find(({ node }) => node === this.#site.node);
    return own?.settingsId === this.#options.settingsId && own.failedToken > lastPassOf(records);
  }

  async hasUntriedStandby(): Promise<boolean> {
    return (await this.#readStandbys()).some(({ isUntried }) => isUntried);
  }

  /** After a failure, gives the lock to the standby on which the service is most likely to work. */
  async nameSuccessor(mustBeUntried: boolean): Promise<void> {
    const lock = this.#lock as LockHandle;
    const standbys = await this.#readStandbys();
    if (!mustBeUntried && standbys.every(({ rank }) => rank === 0)) return;
    const [best] = standbys
      .filter(({ isUntried }) => isUntried || !mustBeUntried)
      .sort((a, b) => b.rank - a.rank);
    if (best !== undefined) await requestSuccessor(this.#site, lock, best.session);
  }

  /** Whether this node, which is the preferred one, may claim the lock now. */
  async admitReturn(): Promise<boolean> {
    const { clock } = this.#site.client;
    const own = this.#own === undefined ? await this.#readOwn() : this.#own;
    if (own?.settingsId === this.#options.settingsId && isHeldBack(own)) {
      const delayMs = RETURN_DELAY_MS_MIN * RETURN_DELAY_FACTOR ** (own.failedReturns - FAILED_RETURNS_MIN);
      if (clock.now() - this.#waitingSinceMs < Math.min(delayMs, RETURN_DELAY_MS_MAX)) return false;
      // A probe that has passed nowhere since may be wrong, and must not move the service again.
      if (own.hasProbe && own.failedToken > lastPassOf(await readRuns(this.#site.client, this.#site.name))) {
        this.#waitingSinceMs = clock.now();
        return false;
      }
    }
    this.#isReturn = true;
    return true;
  }

  #recordSuccess(mayCreate: boolean): void {
    const { token } = this.#lock as LockHandle;
    const changes = {
      workedToken: token,
      failedToken: 0,
      cause: '',
      ...(this.#options.hasProbe && { passedToken: token }),
    };
    this.#updateAsHolder(mayCreate, () => changes).catch(tolerate(this.#site));
  }

  #updateAsHolder(mayCreate: boolean, change: (own: RunRecord) => Partial<RunRecord>): Promise<void> {
    const lock = this.#lock as LockHandle;
    return this.#update(lock.signal, mayCreate, async (own) => ({
      ...change(own),
      ...(await this.#readSession(lock)),
    }));
  }

  /** `signal` ends the retries during an outage. */
  #update(
    signal: AbortSignal,
    mayCreate: boolean,
    change: (own: RunRecord) => Promise<Partial<RunRecord>>,
  ): Promise<void> {
    const { client, node } = this.#site;
    const { settingsId, hasProbe } = this.#options;
    const attempt = async (): Promise<void> => {
      const stored = await this.#readOwn();
      if (stored === null && !mayCreate) return;
      const isPreferred = this.#options.preferredNode?.isThisNode === true;
      const blank = { session: 0, workedToken: 0, failedToken: 0, cause: '', failedReturns: 0 };
      const fresh = {
        node,
        settingsId,
        hasProbe,
        isPreferred,
        passedToken: stored?.passedToken ?? 0,
        ...blank,
      };
      const before = stored?.settingsId === settingsId ? stored : fresh;
      const after = { ...before, ...(await change(before)), isPreferred };
      if (JSON.stringify(after) !== JSON.stringify(stored))
        await client.kv.put(this.#key, JSON.stringify(after));
      this.#own = after;
    };
    const updated = this.#updates.then(() => outlastOutage(client.clock, attempt, { signal }));
    this.#updates = Promise.allSettled([updated]);
    return updated;
  }

  async #readSession({ name, token }: LockHandle): Promise<Partial<RunRecord>> {
    const grant = (await this.#site.client.locks.find(name))?.grants.find((each) => each.token === token);
    return grant === undefined ? {} : { session: grant.session };
  }

  async #readOwn(): Promise<RunRecord | null> {
    const entry = await this.#site.client.kv.get(this.#key);
    this.#own = entry && parseRun(entry);
    return this.#own;
  }

  /** They are in the order of the queue. A plain client of the lock has no record. */
  async #readStandbys(): Promise<Standby[]> {
    const [lock, records] = await Promise.all([
      this.#site.client.locks.find(this.#site.name),
      readRuns(this.#site.client, this.#site.name),
    ]);
    return (lock?.waiters ?? []).map(({ session }) => {
      const {
        hasProbe = false,
        workedToken = 0,
        failedToken = 0,
      } = records.find((each) => each.session === session) ?? {};
      const isUntried = hasProbe && failedToken <= lastPassOf(records);
      return { session, isUntried, rank: failedToken > 0 ? -failedToken : workedToken };
    });
  }
}
