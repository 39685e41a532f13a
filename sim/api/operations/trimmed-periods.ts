/** Reads a log since a time, after a trim of records whose times the user knows. */

import { TIME_BOUNDS_VERSION } from '../../../core/base/cluster-version.ts';
import type { LogRecord } from '../../../core/client/data/log-record.ts';
import { parseCursor } from '../../../core/client/recipes/consumer-position.ts';
import { isRefusal } from '../../../core/client/request/outcome.ts';
import { collect, type User } from '../user.ts';
import { LOGS } from '../workload.ts';
import { trimLog } from './requests.ts';
import { write } from './writes.ts';

const REFUSALS = { refusals: ['no-such-log', 'trimmed-away'] } as const;

const timeOf = ({ time }: LogRecord): number => time?.getTime() ?? 0;

export async function readTrimmedPeriod(user: User): Promise<void> {
  const { prng, workload } = user;
  const log = prng.pick(LOGS);
  const known = await user.call(['read', log], () => user.client.read(log), REFUSALS);
  if (known.type !== 'ok' || known.value.records.length === 0) return;
  const { records, cursor } = known.value;
  const { hasRightClocks, version } = workload.cluster;
  const last = prng.pick(records);
  await write(user, trimLog(log, last.offset + 1));
  const since = timeOf(prng.chance(0.5) ? last : prng.pick(records)) + prng.between(0, 2);
  // The cursor makes each read fail if the log was recreated.
  const from = `0@${parseCursor(cursor).identity}`;
  const stale = user.maybe(0.2, { stale: true });
  const usesTail = prng.chance(0.5);
  const { client } = user;
  const startOf = async () => (await client.logs.list({ name: log }))[0]?.start;

  const run = async (): Promise<string | null> => {
    const start = await startOf();
    const gaps: Error[] = [];
    const options = { from, since, ...stale, onGap: (error: Error) => void gaps.push(error) };
    const found = usesTail
      ? await collect(client.tail(log, options))
      : (await client.read(log, options)).records;
    const [gap] = gaps;
    if (!hasRightClocks || 'stale' in options) return null;
    if (gap === undefined) {
      const omitted = records.find(
        (record) => timeOf(record) >= since && !found.some(({ offset }) => offset === record.offset),
      );
      return omitted === undefined ? null : `record ${omitted.offset} is omitted without an error`;
    }
    const complete = new Date(/complete only since ([^;]+);/.exec(gap.message)?.[1] ?? Number.NaN);
    const isUndisturbed = workload.isFaultFree && workload.plan.users === 1;
    if (!isUndisturbed) return null;
    const retry = await client.read(log, { from, since: complete }).catch((error: unknown) => {
      if (isRefusal(error, 'trimmed-away')) return null;
      throw error;
    });
    // Retention may have trimmed the log again.
    if ((await startOf()) !== start) return null;
    if (retry === null) return `the log is not complete since the time in: ${gap.message}`;
    const isExact = version >= TIME_BOUNDS_VERSION && start === last.offset + 1;
    // With writers' times, a record that was trimmed earlier may have the latest time.
    const isKnown = !workload.has('record-times') || records[0]?.offset === 0;
    const latestMs = Math.max(...records.filter(({ offset }) => offset <= last.offset).map(timeOf));
    return isExact && isKnown && since > latestMs
      ? `no trimmed record is in the period, but: ${gap.message}`
      : null;
  };
  const call = await user.call(['read since', log, since], run, REFUSALS);
  if (call.type === 'ok') user.check(call, call.value);
}
