/** What a command sees of a service's holder while it waits for a move or a start. */

import { sleep } from '../../core/base/ports.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, LockInfo } from '../../core/index.ts';
import { RENEWAL_FRACTION_MIN, REPORT_MS } from '../life-cycle/timeouts.ts';
import { reportKey } from '../records/folders.ts';
import { type StateRecord, stateKey } from '../records/life-cycles.ts';

const POLL_MS = 250;
/** The service counts as started once it has worked for this long. */
const STEADY_MS = 1_000;
/** A holder with a long TTL renews too rarely for a command to wait for that. */
const RENEWAL_WAIT_MS_MAX = 60_000;

export interface View {
  readonly holder: LockInfo['grants'][number] | undefined;
  readonly waiters: LockInfo['waiters'];
  /** Null if the holder has not reported its state. */
  readonly record: StateRecord | null;
  /** Why its saves fail. */
  readonly problem: string | null;
  /** How long the holder and its state have been seen unchanged. */
  readonly forMs: number;
}

/** Whether the holder has launched the service, which may still be starting. */
export const isLaunched = ({ record }: View): boolean =>
  record?.state === 'holding' || record?.condition === 'starting';

/** Whether a lease that had at most `formerMs` left, `elapsedMs` ago, has been renewed since. */
export const hasRenewed = (
  { ttlMs, remainingMs }: LockInfo['grants'][number],
  formerMs: number,
  elapsedMs: number,
): boolean => remainingMs > formerMs - elapsedMs + ttlMs * RENEWAL_FRACTION_MIN;

/** A plain holder of the lock reports no state, and a candidate without a service no condition. */
export function hasStarted({ holder, record, forMs }: View): boolean {
  if (holder === undefined) return false;
  // A dead standby may still get the lock, and reports nothing either, but it does not renew its lease.
  if (record === null)
    return forMs > (hasRenewed(holder, holder.ttlMs, forMs) ? REPORT_MS : RENEWAL_WAIT_MS_MAX);
  return record.state === 'holding' && (record.condition ?? 'working') === 'working' && forMs >= STEADY_MS;
}

export class HolderView {
  readonly #client: Client;
  readonly #name: string;
  #seen = { what: '', atMs: 0 };

  constructor(client: Client, name: string) {
    this.#client = client;
    this.#name = name;
  }

  async until(isDone: (view: View) => boolean | Promise<boolean>): Promise<View> {
    const client = this.#client;
    const name = this.#name;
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
      if (await isDone(view)) return view;
    }
  }
}
