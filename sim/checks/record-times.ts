/**
 * Gives the servers wrong wall clocks, and checks the records' times: each is the clock of the leader that proposed it,
 * all servers store the same, and a read by time returns exactly the records of its period.
 */

import { BrambleError } from '../../core/base/errors.ts';
import { LOGS_MAX } from '../../core/base/limits.ts';
import { Prng } from '../../core/base/prng.ts';
import { timeAt } from '../../core/base/record-page.ts';
import type { Client } from '../../core/client/client.ts';
import type { LogRecord } from '../../core/client/data/log-record.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { Storage } from '../../core/storage/interface.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';
import { needsWallClock } from '../../core/wire/traits.ts';
import type { ScenarioContext, Steps } from '../scenarios/context.ts';
import type { ServerProcess } from '../world/server-process.ts';

const YEAR_MS = 31_536_000_000;
/** A little off, a day behind as after a boot without a network, far in the future, and before 1970. */
const ERRORS_MS = [0, 0, 40, -300, -86_400_000, 10 * YEAR_MS, -100 * YEAR_MS];
const READS_PER_LOG = 3;
const CHECK_MS_MAX = 30_000;

/** Makes a server's clock right, wrong by a constant, or one that jumps rarely or all the time. */
export function makeClockWrong(server: ServerProcess, prng: Prng): void {
  const jumpChance = prng.pick([0, 0, 0.02, 0.7]);
  let errorMs = prng.pick(ERRORS_MS);
  server.wallClockErrorMs = () => {
    if (prng.chance(jumpChance)) errorMs = prng.chance(0.7) ? prng.between(0, 2_000) : prng.pick(ERRORS_MS);
    return errorMs;
  };
}

/** Draws bounds at or next to the given times. */
export function drawPeriod(prng: Prng, times: readonly number[]): { since?: number; until?: number } {
  const draw = (): number => prng.pick([0, ...times]) + prng.between(0, 2) - 1;
  const [since, until] = [draw(), draw()].sort((a, b) => a - b) as [number, number];
  return prng.pick([{ since }, { until }, { since, until }]);
}

/** Compares a read by time with the records of a plain read, in the offsets that both have covered. */
export function periodProblem(
  all: readonly LogRecord[],
  { since = 0, until = Number.POSITIVE_INFINITY }: { since?: number; until?: number },
  found: { readonly records: readonly LogRecord[]; readonly next: number },
): string | null {
  const describe = (records: readonly LogRecord[]): string =>
    records.map(({ offset, time, text }) => `${offset}@${time?.getTime()}=${text?.slice(0, 20)}`).join();
  const isIn = ({ time }: LogRecord): boolean => time !== null && +time >= since && +time < until;
  const end = (all.at(-1)?.offset ?? -1) + 1;
  const expected = describe(all.filter((record) => record.offset < found.next && isIn(record)));
  const actual = describe(found.records.filter(({ offset }) => offset < end));
  return expected === actual ? null : `a read of [${since}, ${until}) returns ${actual}, not ${expected}`;
}

export class RecordTimes {
  readonly #prng: Prng;
  readonly #fail: (problem: string) => void;
  /** The time that each record got where it was first applied, by log id and offset. */
  readonly #times = new Map<string, number | undefined>();

  /** The generator is its own, so that the clocks do not change a seed's other draws. */
  constructor(seed: number, fail: (problem: string) => void) {
    this.#prng = new Prng(seed + 1).fork();
    this.#fail = fail;
  }

  makeClocksWrong(servers: readonly ServerProcess[]): void {
    for (const server of servers) makeClockWrong(server, this.#prng.fork());
  }

  watchProposals(server: ServerProcess, raft: Raft): void {
    const propose = raft.propose.bind(raft);
    raft.propose = (type, data) => {
      const decoded = type === 'command' ? decodeCommand(data) : null;
      if (
        decoded?.ok === true &&
        decoded.value.type === 'request' &&
        needsWallClock(decoded.value.operation)
      ) {
        const expected = Math.max(0, Math.floor(server.lastWallMs));
        if (decoded.value.wallMs !== expected)
          this.#fail(`${server.node} gives an append the time ${decoded.value.wallMs}, not ${expected}`);
      }
      return propose(type, data);
    };
  }

  watchStorage(node: string, storage: Storage): void {
    const applyFiles = storage.applyFiles.bind(storage);
    storage.applyFiles = (effects, index) => {
      for (const effect of effects) {
        if (effect.type !== 'append') continue;
        const key = `${effect.id}/${effect.offset}`;
        if (!this.#times.has(key)) this.#times.set(key, effect.timeMs);
        this.#expect(`${node} applies`, effect.id, effect.offset, effect.timeMs);
      }
      applyFiles(effects, index);
    };
  }

  #expect(action: string, id: number, offset: number, timeMs: number | undefined): void {
    const expected = this.#times.get(`${id}/${offset}`);
    if (timeMs !== expected)
      this.#fail(`${action} the time ${timeMs} for record ${offset} of log ${id}, which had ${expected}`);
  }

  /** Checks the files of the converged members, and reads by time. */
  *check(members: readonly ServerProcess[], { startClient, advance }: ScenarioContext): Steps {
    const life = startClient(async ({ client }) => {
      for (const member of members) await this.#checkFiles(member);
      await this.#checkReads(client);
    });
    if (!(yield* advance(CHECK_MS_MAX, () => life.isDone))) this.#fail('the reads by time did not end');
    life.dead = true;
  }

  async #checkFiles({ node, server, storage }: ServerProcess): Promise<void> {
    for (const { id, start, count } of server?.inside.machine.logsAfter('', LOGS_MAX).logs ?? []) {
      // Retention may have trimmed the log meanwhile, and an injected bit flip may have damaged it.
      const range = { from: start, to: count, bytesMax: Number.MAX_SAFE_INTEGER };
      const page = await storage?.readRecords(id, range).catch(() => undefined);
      for (const at of page?.records.keys() ?? [])
        this.#expect(`${node} stores`, id, start + at, page && timeAt(page, at));
    }
  }

  async #checkReads(client: Client): Promise<void> {
    for (const { id, name, start, count, lastTime } of await client.logs.list({ times: true })) {
      if (start === count) continue;
      this.#expect('a listing has', id, count - 1, lastTime?.getTime());
      try {
        const { records } = await client.read(name, { from: start });
        for (const { offset, time } of records) this.#expect('a read returns', id, offset, time?.getTime());
        const times = records.flatMap(({ time }) => time?.getTime() ?? []);
        for (let reads = 0; reads < READS_PER_LOG; reads++) {
          const period = drawPeriod(this.#prng, times);
          const found = await client.read(name, { from: start, ...period });
          const isComplete = found.next >= count || found.records.length === records.length;
          const problem = isComplete ? periodProblem(records, period, found) : `a read ends at ${found.next}`;
          if (problem !== null) this.#fail(`log ${name}: ${problem}`);
        }
      } catch (error) {
        if (!(error instanceof BrambleError)) throw error;
        if (error.reason !== 'trimmed-away' && error.reason !== 'damaged') this.#fail(error.message);
      }
    }
  }
}
