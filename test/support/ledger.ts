// Records the clients' operations and their results, and checks the server against them. Each acknowledged record must
// appear exactly once at its offset, including in the log's file. A record with an unknown outcome may appear at most
// once. No lock may have two holders at once, and fencing tokens must increase.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BrambleError, type Client, type LockHandle } from '#core/index.ts';
import { eventually } from './processes.ts';

interface Append {
  readonly log: string;
  readonly data: string;
  readonly invokedMs: number;
  state: 'acknowledged' | 'refused' | 'unknown';
  offset: number;
  answeredMs: number;
}

interface Hold {
  readonly lock: string;
  readonly token: number;
  readonly shared: boolean;
  readonly askedMs: number;
  readonly grantedMs: number;
  /** When the holder stopped relying on the lock. */
  untilMs: number;
}

export interface Findings {
  readonly acknowledged: number;
  readonly refused: number;
  readonly unknown: number;
  readonly grants: number;
  /** Records that were acknowledged but are missing, or are not at their offset. */
  readonly lost: readonly string[];
  readonly duplicates: readonly string[];
  readonly doubleHolders: readonly string[];
  /** All other violations. */
  readonly others: readonly string[];
}

export class Ledger {
  readonly #appends: Append[] = [];
  readonly #holds: Hold[] = [];
  #serial = 0;

  get acknowledged(): number {
    return this.#appends.filter(({ state }) => state === 'acknowledged').length;
  }

  get grants(): number {
    return this.#holds.length;
  }

  /** Appends a unique record. If the append fails, this rejects and records whether it was refused or indefinite. */
  async append(client: Client, log: string, options: { lock?: LockHandle; padding?: number } = {}) {
    this.#serial += 1;
    const data = `record ${this.#serial} ${'.'.repeat(options.padding ?? 0)}\n`;
    const append: Append = {
      log,
      data,
      invokedMs: performance.now(),
      state: 'unknown',
      offset: -1,
      answeredMs: 0,
    };
    this.#appends.push(append);
    try {
      const { lock } = options;
      const { offset } = await client.append(log, data, lock === undefined ? {} : { lock });
      append.state = 'acknowledged';
      append.offset = offset;
      append.answeredMs = performance.now();
      return append;
    } catch (error) {
      if (error instanceof BrambleError && error.definite) append.state = 'refused';
      throw error;
    }
  }

  /** Runs `work` while holding a lock. If the lock is lost meanwhile, the ledger notes when the hold ended. */
  async holding(
    client: Client,
    lock: { readonly name: string; readonly shared?: boolean; readonly ttlMs?: number },
    work: (handle: LockHandle) => Promise<void>,
  ): Promise<void> {
    const askedMs = performance.now();
    const { name, shared = false, ttlMs } = lock;
    const handle = await client.lock(name, { shared, ...(ttlMs === undefined ? {} : { ttlMs }) });
    const grantedMs = performance.now();
    const hold: Hold = { lock: name, token: handle.token, shared, askedMs, grantedMs, untilMs: Infinity };
    this.#holds.push(hold);
    // The hold ends when the signal fires: at the deadline, or earlier if a server reports the lock as lost.
    handle.signal.addEventListener('abort', () => end(), { once: true });
    const end = (): void => {
      const clockOffsetMs = performance.now() - client.clock.now();
      hold.untilMs = Math.min(hold.untilMs, performance.now(), handle.deadline + clockOffsetMs);
    };
    try {
      await work(handle);
    } finally {
      end();
      await handle.release();
    }
  }

  /** Compares with what the logs hold now and with their plain files. */
  async verify(client: Client, filesFolder: string): Promise<Findings> {
    const lost: string[] = [];
    const duplicates: string[] = [];
    const others: string[] = [];
    const logs = new Set(this.#appends.map(({ log }) => log));
    for (const log of logs) {
      const { records } = await client.read(log, { limit: 1_000_000 });
      const texts = records.map((record) => record.text ?? '');
      this.#compare(log, texts, { lost, duplicates, others });
      others.push(...this.#order(log));
      // The files are written in the background: after a start they catch up while clients are already served.
      const path = join(filesFolder, log);
      const whole = texts.join('');
      const isSame = () => existsSync(path) && readFileSync(path, 'utf8') === whole;
      await eventually(isSame, `${log}: the plain file holds the records and nothing else`);
    }
    return {
      acknowledged: this.acknowledged,
      refused: this.#appends.filter(({ state }) => state === 'refused').length,
      unknown: this.#appends.filter(({ state }) => state === 'unknown').length,
      grants: this.#holds.length,
      lost,
      duplicates,
      doubleHolders: this.#overlaps(),
      others: [...others, ...this.#tokens()],
    };
  }

  #compare(
    log: string,
    texts: readonly string[],
    found: { lost: string[]; duplicates: string[]; others: string[] },
  ): void {
    const places = new Map<string, number[]>();
    texts.forEach((text, offset) => {
      const at = places.get(text);
      if (at === undefined) places.set(text, [offset]);
      else at.push(offset);
    });
    for (const { data, state, offset } of this.#appends.filter((append) => append.log === log)) {
      const at = places.get(data) ?? [];
      places.delete(data);
      const name = `${log}: ${data.trim()}`;
      if (at.length > 1) found.duplicates.push(`${name} stands at ${at.join(', ')}`);
      if (state === 'acknowledged' && at[0] !== offset) {
        found.lost.push(`${name} was acknowledged at ${offset} but is at ${at.join(', ') || 'no offset'}`);
      }
      if (state === 'refused' && at.length > 0) {
        found.others.push(`${name} was refused but is at ${at.join(', ')}`);
      }
    }
    for (const [data, at] of places) {
      found.others.push(`${log}: nobody appended ${data.trim()}, at ${at.join(', ')}`);
    }
  }

  /** Checks that a record which was acknowledged before another append began comes first in the log. */
  #order(log: string): string[] {
    const own = this.#appends.filter((append) => append.log === log && append.state === 'acknowledged');
    const answered = [...own].sort((one, other) => one.answeredMs - other.answeredMs);
    const problems: string[] = [];
    let highest = -1;
    let at = 0;
    for (const append of [...own].sort((one, other) => one.invokedMs - other.invokedMs)) {
      for (; (answered[at]?.answeredMs ?? Infinity) < append.invokedMs; at++) {
        highest = Math.max(highest, (answered[at] as Append).offset);
      }
      if (append.offset <= highest) {
        problems.push(`${log}: ${append.data.trim()} stands at ${append.offset}, after ${highest} was taken`);
      }
    }
    return problems;
  }

  #overlaps(): string[] {
    const problems: string[] = [];
    const holds = [...this.#holds].sort((one, other) => one.grantedMs - other.grantedMs);
    const open: Hold[] = [];
    for (const hold of holds) {
      for (let at = open.length - 1; at >= 0; at--) {
        const other = open[at] as Hold;
        if (other.untilMs <= hold.grantedMs) open.splice(at, 1);
        else if (other.lock === hold.lock && !(other.shared && hold.shared)) {
          problems.push(`${hold.lock}: tokens ${other.token} and ${hold.token} were held at once`);
        }
      }
      open.push(hold);
    }
    return problems;
  }

  /** All tokens come from one counter, so a lock requested after another was granted has a higher token. */
  #tokens(): string[] {
    const problems: string[] = [];
    const seen = new Set<number>();
    const granted = [...this.#holds].sort((one, other) => one.grantedMs - other.grantedMs);
    let highest = 0;
    let at = 0;
    for (const hold of [...this.#holds].sort((one, other) => one.askedMs - other.askedMs)) {
      for (; (granted[at]?.grantedMs ?? Infinity) < hold.askedMs; at++) {
        highest = Math.max(highest, (granted[at] as Hold).token);
      }
      if (hold.token <= highest) problems.push(`token ${hold.token} was granted after token ${highest}`);
      if (seen.has(hold.token)) problems.push(`token ${hold.token} was granted twice`);
      seen.add(hold.token);
    }
    return problems;
  }
}
