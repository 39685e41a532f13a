/** Writers' times, and reads that are reversed or merged. Each such read is compared with plain reads of its logs. */

import { WRITERS_TIMES_VERSION } from '../../../core/base/cluster-version.ts';
import type { LogRecord } from '../../../core/client/data/log-record.ts';
import type { Write } from '../../../core/client/options/types.ts';
import { parseCursor } from '../../../core/client/recipes/consumer-position.ts';
import { drawPeriod } from '../../checks/record-times.ts';
import { EPOCH_MS } from '../../world/server-process.ts';
import { mismatch } from '../history.ts';
import { collect, type User } from '../user.ts';
import { LOGS } from '../workload.ts';
import { singleWrite, transaction } from './requests.ts';
import { write } from './writes.ts';

const REFUSALS = { refusals: ['no-such-log', 'trimmed-away'] } as const;
/** Writers that are late by different amounts, and one whose clock is ahead. */
const DELAYS_MS = [0, 20, 5_000, 86_400_000, 31_536_000_000, -1_800_000];

/** A wrong clock may be at zero, and then accepts only the first hour of 1970. */
export function drawTime({ prng, workload }: User): number {
  if (!workload.cluster.hasRightClocks) return prng.between(0, 3_600_000);
  return Math.floor(EPOCH_MS + workload.now()) - prng.pick(DELAYS_MS);
}

export async function appendWithTimes(user: User): Promise<void> {
  const { prng, workload } = user;
  const draw = (): Write => {
    const time = drawTime(user);
    return { append: prng.pick(LOGS), data: `${workload.uniqueText(0)}@${time}`, time };
  };
  const request = prng.chance(0.5)
    ? singleWrite(user, draw())
    : transaction(Array.from({ length: prng.between(2, 9) }, draw));
  await write(user, { ...request, minVersion: WRITERS_TIMES_VERSION });
}

export async function appendTooLate(user: User): Promise<void> {
  const run = () => user.client.append(user.prng.pick(LOGS), 'late', { time: Date.UTC(9000, 0) });
  const options = { minVersion: WRITERS_TIMES_VERSION, refusals: ['bad-time'] } as const;
  const call = await user.call(['append in the year 9000'], run, options);
  user.check(call, call.type === 'ok' ? 'it is accepted' : null);
}

/** The text of a record with a writer's time ends in that time. */
export function givenTimeProblem(records: readonly LogRecord[]): string | null {
  const wrong = records.find(
    ({ text, time }) => text?.includes('@') && !text.endsWith(`@${time?.getTime()}`),
  );
  return wrong === undefined ? null : `${wrong.text} has the time ${wrong.time?.getTime()}`;
}

const timeOf = ({ time }: LogRecord): number => time?.getTime() ?? -1;
const describe = (records: readonly LogRecord[]): string[] =>
  records.map((record) => `${record.offset} ${timeOf(record)} ${record.text?.slice(0, 20)}`);

type Period = ReturnType<typeof drawPeriod>;

const inPeriod = (records: readonly LogRecord[], { since = 0, until = Number.POSITIVE_INFINITY }: Period) =>
  records.filter((record) => timeOf(record) >= since && timeOf(record) < until);

/** Reads a log, and returns how to find out later where it begins. That fails if the log is recreated meanwhile. */
async function readWhole({ client }: User, log: string) {
  const { records, cursor, count } = await client.read(log);
  const from = `0@${parseCursor(cursor).identity}`;
  const start = async () => (await client.read(log, { from, limit: 0, onGap: () => {} })).next;
  return { log, records, cursor, count, start };
}

export async function readBackwards(user: User): Promise<void> {
  const { prng, client } = user;
  const log = prng.pick(LOGS);
  const run = async (): Promise<string | null> => {
    const whole = await readWhole(user, log);
    const period = prng.chance(0.6) ? drawPeriod(prng, whole.records.map(timeOf)) : {};
    const limit = prng.pick([1, 3, 4_096]);
    const options = { ...period, onGap: () => {}, limit };
    const expected = inPeriod(whole.records, period).reverse();
    const first = await client.read(log, { ...options, reverse: true, from: whole.cursor });
    const rest = client.tail(log, { ...options, reverse: true, from: prng.pick([first.cursor, first.next]) });
    const found = [...first.records, ...(await collect(rest))];
    const last = await client.read(log, { ...period, onGap: () => {}, last: limit });
    const start = await whole.start();
    const isUnchanged = last.count === whole.count && start === (whole.records[0]?.offset ?? whole.count);
    const retainedCount = Math.min(2 * limit, expected.filter(({ offset }) => offset >= start).length);
    return (
      mismatch(describe(expected.slice(0, Math.max(retainedCount, found.length))), describe(found)) ??
      (isUnchanged ? mismatch(describe(expected.slice(0, limit).reverse()), describe(last.records)) : null) ??
      givenTimeProblem(found)
    );
  };
  const call = await user.call(['read backwards', log], run, REFUSALS);
  if (call.type === 'ok') user.check(call, call.value);
}

export async function readMerged(user: User): Promise<void> {
  const { prng, client } = user;
  const reverse = prng.chance(0.3);
  const run = async (): Promise<string | null> => {
    const wholes = [];
    for (const { name } of await client.logs.list())
      if (LOGS.includes(name)) wholes.push(await readWhole(user, name));
    if (wholes.length === 0) return null;
    const times = wholes.flatMap(({ records }) => records.map(timeOf));
    const period = prng.chance(0.5) ? drawPeriod(prng, times) : {};
    const logs = wholes.map(({ log }) => log);
    const merged = await collect(client.tail(logs, { ...period, reverse, onGap: () => {} }));
    for (const whole of wholes) {
      const start = await whole.start();
      const isKnown = ({ log, offset }: LogRecord) =>
        log === whole.log && offset >= start && offset < whole.count;
      const expected = inPeriod(whole.records, period).filter(isKnown);
      const problem = mismatch(
        describe(reverse ? expected.reverse() : expected),
        describe(merged.filter(isKnown)),
      );
      if (problem !== null) return `log ${whole.log}: ${problem}`;
    }
    const heads = new Map<string, LogRecord>();
    for (const record of merged.toReversed()) {
      heads.set(record.log, record);
      const overtaken = heads
        .values()
        .find((head) => (reverse ? -1 : 1) * (timeOf(head) - timeOf(record)) < 0);
      if (overtaken !== undefined) return `${describe([record])} comes before ${describe([overtaken])}`;
    }
    return null;
  };
  const call = await user.call(['read merged', { reverse }], run, REFUSALS);
  if (call.type === 'ok') user.check(call, call.value);
}
