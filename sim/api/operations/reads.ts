/** The read operations on keys and logs: linearizable and stale reads, watches and tails. */

import { KV_CHANGES_KEPT } from '../../../core/base/limits.ts';
import type { ListedLog } from '../../../core/client/data/append-log.ts';
import type { LogRecord } from '../../../core/client/data/log-record.ts';
import type { ReadOptions, SnapshotOptions } from '../../../core/client/options/types.ts';
import type { KvChange } from '../../../core/state-machine/commands.ts';
import type { KvEntry } from '../../../core/wire/client-messages.ts';
import { drawPeriod, periodProblem } from '../../checks/record-times.ts';
import { abbreviate, mismatch } from '../history.ts';
import { latestStart, type Model } from '../model.ts';
import { type Call, collect, type User } from '../user.ts';
import { type IssuedValues, KEYS, LOGS } from '../workload.ts';
import { givenTimeProblem } from './record-times.ts';

const PREFIXES = ['', '', 'dir/', 'a', 'none'];

export function modelEntries({ keys }: Model, prefix: string): KvEntry[] {
  const names = [...keys.keys()].filter((key) => key.startsWith(prefix)).sort();
  return names.map((key) => ({ key, value: keys.get(key)!.value, revision: keys.get(key)!.revision }));
}

/** Like `mismatch` for lists of entries, but compares the long values only if their revisions are equal. */
export function entriesDiffer(expected: readonly KvEntry[], actual: readonly KvEntry[]): string | null {
  for (let at = 0; at < Math.max(expected.length, actual.length); at++) {
    const [a, b] = [expected[at], actual[at]];
    if (a?.revision !== b?.revision || a?.key !== b?.key || a?.value !== b?.value)
      return `expected ${abbreviate(a ?? null)} as entry ${at}, got ${abbreviate(b ?? null)}`;
  }
  return null;
}

export async function get(user: User): Promise<void> {
  const key = user.workload.drawKey();
  const options = user.maybe(0.25, { stale: true });
  const call = await user.call(['kv.get', key, options], () => user.client.kv.get(key, options));
  if (call.type !== 'ok') return;
  const actual = call.value === null ? [] : [call.value];
  if (call.value !== null) user.workload.lastSeenEntries.set(key, call.value);
  const expected = (model: Model): KvEntry[] => modelEntries(model, key).filter((entry) => entry.key === key);
  user.observe(call, (model) => entriesDiffer(expected(model), actual), options.stale);
}

function drawSnapshotOptions(user: User): SnapshotOptions {
  return {
    ...user.maybe(0.2, { stale: true }),
    ...user.maybe(0.3, { signal: user.abortAfter(user.prng.pick([1, 1_000])), onProgress: () => {} }),
  };
}

function applyPages(pages: readonly (readonly KvChange[])[]): KvEntry[] {
  const latest = new Map(pages.flat().map((change) => [change.key, change]));
  const entries = [...latest.values()].filter((change): change is KvEntry => change.value !== null);
  return entries.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** Lists keys, and checks that all pages together form one consistent snapshot. */
export async function list(
  user: User,
  prefix = user.prng.pick(PREFIXES),
  options = drawSnapshotOptions(user),
): Promise<Call<KvEntry[]>> {
  // `kv.scan` fails if the servers compact the changes made during the scan, so use it only in fault-free runs.
  const usesScan = user.workload.isFaultFree && prefix === 'dir/' && options.stale !== true;
  const { kv } = user.client;
  const call = await user.call([usesScan ? 'kv.scan' : 'kv.list', prefix, options], async () =>
    usesScan ? applyPages(await collect(kv.scan(prefix, options))) : collect(kv.list(prefix, options)),
  );
  if (call.type === 'ok')
    user.observe(call, (model) => entriesDiffer(modelEntries(model, prefix), call.value), options.stale);
  return call;
}

export async function snapshot(user: User): Promise<void> {
  const prefix = user.prng.pick(PREFIXES);
  const options = drawSnapshotOptions(user);
  const call = await user.call(['kv.snapshot', prefix, options], () =>
    user.client.kv.snapshot(prefix, options),
  );
  if (call.type !== 'ok') return;
  const { revision, entries } = call.value;
  user.observe(
    call,
    (model) => mismatch(model.revision, revision) ?? entriesDiffer(modelEntries(model, prefix), entries),
    options.stale,
  );
}

export async function page(user: User): Promise<void> {
  const { prng, client } = user;
  const [prefix, after, limit] = [prng.pick(PREFIXES), prng.pick(['', ...KEYS]), prng.between(1, 20)];
  if (limit <= 2 && after !== '') return ttl(user, after);
  if (limit <= 4 && after !== '') return history(user, after);
  const call = await user.call(['kv.page', prefix, after, limit], () => client.kv.page(prefix, after, limit));
  if (call.type !== 'ok') return;
  const { more } = call.value;
  const entries = call.value.entries.map(({ key, value, revision }) => ({ key, value, revision }));
  user.observe(call, (model) => {
    const following = modelEntries(model, prefix).filter(({ key }) => key > after);
    return entriesDiffer(more ? following.slice(0, entries.length) : following, entries);
  });
}

/** A history ends with the key's current state. */
async function history(user: User, key: string): Promise<void> {
  const call = await user.call(['kv.history', key], () => user.client.kv.history(key));
  if (call.type !== 'ok') return;
  const last = call.value.changes.at(-1);
  user.observe(call, (model) => mismatch(model.keys.get(key)?.value ?? null, last?.value ?? null));
}

/** Checks only whether there is a TTL, because the model does not know how long the cluster had a leader. */
async function ttl(user: User, key: string): Promise<void> {
  const call = await user.call(['kv.ttl', key], () => user.client.kv.ttl(key), { refusals: ['no-such-key'] });
  if (call.type !== 'ok' && call.type !== 'refused') return;
  user.observe(call, (model) => {
    const entry = model.keys.get(key);
    if (entry === undefined || call.type === 'refused')
      return mismatch(entry === undefined, call.type === 'refused');
    if (entry.expiresMs === undefined || call.value === null)
      return mismatch(entry.expiresMs === undefined, call.value === null);
    return null;
  });
}

export async function watch(user: User): Promise<void> {
  const { prng, workload } = user;
  const prefix = prng.pick(PREFIXES);
  let changesBeforeGap = Number.POSITIVE_INFINITY;
  const since = prng.pick([
    0,
    workload.lastSeenEntries.get(workload.drawKey())?.revision ?? 0,
    workload.issued.revision,
  ]);
  const startOptions = prng.chance(0.5)
    ? { since, ...user.maybe(0.4, { keys: KEYS }) }
    : user.maybe(0.6, { initial: true });
  const options = {
    ...startOptions,
    ...user.maybe(0.5, { onOutage: () => {} }),
    onGap: () => (changesBeforeGap = observedChanges.length),
    signal: user.abortAfter(prng.pick([30, 30, 300, 1_500])),
  };
  const observedChanges: KvChange[] = [];
  const limit = prng.between(1, 12);
  // Such a watch skips replaced values, so only the changes that it does report are checked.
  const latest = limit > 9;
  const call = await user.call(['kv.watch', prefix, { ...startOptions, latest }], () =>
    collect(user.client.kv.watch(prefix, latest ? { ...options, latest } : options), observedChanges, limit),
  );
  const first =
    'since' in startOptions
      ? startOptions.since
      : startOptions.initial === true
        ? 0
        : (observedChanges[0]?.revision ?? 0);
  const hasGap = Number.isFinite(changesBeforeGap);
  const mayBeComplete = 'since' in startOptions && startOptions.keys === undefined && !hasGap && !latest;
  // After `onGap`, the watch starts over with all current keys.
  const parts = [
    { changes: observedChanges.slice(0, changesBeforeGap), start: first },
    { changes: observedChanges.slice(changesBeforeGap), start: 0 },
  ];
  for (const { changes, start } of parts.filter((part) => part.changes.length > 0))
    user.observe(call, (model) =>
      watchProblem(model, changes, {
        prefix,
        since: latest ? Number.POSITIVE_INFINITY : start,
        mayBeComplete,
        isLatest: Boolean(latest),
      }),
    );
}

function watchProblem(
  model: Model,
  observedChanges: readonly KvChange[],
  {
    prefix,
    since,
    mayBeComplete,
    isLatest,
  }: { prefix: string; since: number; mayBeComplete: boolean; isLatest: boolean },
): string | null {
  const { changes, revision } = model;
  // The model does not know the changes before a restore.
  const baseRevision = revision - changes.length;
  const last = observedChanges.at(-1) as KvChange;
  const unreached = observedChanges.find((change) => change.revision > revision);
  if (unreached !== undefined) return `revision ${unreached.revision} is not reached`;
  for (const [at, change] of observedChanges.entries()) {
    // With `latest`, each key is read when its turn comes, so only the values of one key are in order.
    const previous = isLatest
      ? observedChanges.slice(0, at).findLast(({ key }) => key === change.key && change.value !== null)
      : observedChanges[at - 1];
    if (change.revision < (previous?.revision ?? 0))
      return `the watch's revisions decrease: ${abbreviate(observedChanges)}`;
    // If the servers have compacted a deletion, the watch reports it with its own last revision instead of the real
    // one.
    if (change.revision <= baseRevision || (change.value === null && !mayBeComplete)) continue;
    const modelChange = changes[change.revision - baseRevision - 1];
    if (modelChange?.key !== change.key || modelChange.value !== change.value)
      return mismatch(modelChange, change);
  }
  const isComplete =
    since >= baseRevision && (mayBeComplete || (revision < KV_CHANGES_KEPT / 4 && since > 0));
  const expectedChanges = isComplete
    ? changes.filter(({ key }) => key.startsWith(prefix))
    : modelEntries(model, prefix);
  const missed = expectedChanges.find(
    (item) =>
      item.revision > since &&
      item.revision < last.revision &&
      !observedChanges.some((change) => change.revision === item.revision),
  );
  return missed === undefined ? null : `the watch missed ${abbreviate(missed)}`;
}

export async function listLogs(
  user: User,
  options = user.maybe(0.2, { stale: true }),
): Promise<Call<ListedLog[]>> {
  const call = await user.call(['logs.list', options], () => user.client.logs.list(options));
  if (call.type !== 'ok') return call;
  const check = ({ logs }: Model): string | null => {
    for (const { name, guard, count, keep = {}, start } of call.value) {
      const log = logs.get(name);
      if (log === undefined) return `there is no log ${name}`;
      if (start < log.startMin || start > latestStart(log, call.toMs))
        return `${name} cannot start at ${start}`;
      const problem = mismatch(
        [name, log.guard, log.records.length, log.keep.bytes, log.keep.ageMs],
        [name, guard, count, keep.bytes, keep.ageMs],
      );
      if (problem !== null) return problem;
    }
    return mismatch(
      [...logs.keys()].sort(),
      call.value.map(({ name }) => name),
    );
  };
  user.observe(call, check, options.stale);
  return call;
}

type Cursor = IssuedValues['cursors'][number];

/** Draws a read's start position: the log's start, an offset, a cursor, or the last few records. */
function drawStartPosition({ prng, workload }: User): {
  log: string;
  startOptions: Pick<ReadOptions, 'from' | 'last'>;
  cursor?: Cursor;
} {
  const log = prng.pick(LOGS);
  const { cursors } = workload.issued;
  if (cursors.length > 0 && prng.chance(0.3)) {
    const cursor = prng.pick(cursors);
    return { log: cursor.log, startOptions: { from: cursor.cursor }, cursor };
  }
  const from = prng.between(0, (workload.lastSeenOffsets.get(log) ?? 0) + 3);
  return { log, startOptions: prng.pick([{}, { from }, { last: prng.between(0, 4) }]) };
}

interface ObservedRead {
  readonly log: string;
  readonly options: ReadOptions;
  readonly cursor?: Cursor | undefined;
  readonly records: readonly LogRecord[];
  /** Whether the read must have returned everything up to the end of the log. */
  readonly reachesEnd: boolean;
}

const READ_REFUSALS = { refusals: ['no-such-log', 'trimmed-away'] } as const;

export async function read(user: User, fixedLog?: string): Promise<Call<unknown>> {
  const { log, startOptions, cursor } =
    fixedLog === undefined ? drawStartPosition(user) : { log: fixedLog, startOptions: {}, cursor: undefined };
  const more =
    fixedLog === undefined
      ? { ...user.maybe(0.3, { limit: user.prng.between(0, 5) }), ...user.maybe(0.2, { stale: true }) }
      : {};
  const options: ReadOptions = { ...startOptions, ...more };
  const call = await user.call(['read', log, options], () => user.client.read(log, options), READ_REFUSALS);
  const records = call.type === 'ok' ? call.value.records : [];
  const limit = Math.min(options.limit ?? Number.POSITIVE_INFINITY, options.last ?? Number.POSITIVE_INFINITY);
  user.check(call, records.length > limit ? `${records.length} records exceed the limit` : null);
  checkRead(user, call, {
    log,
    options,
    cursor,
    records,
    reachesEnd: call.type === 'ok' && records.length < limit,
  });
  return call;
}

export async function tail(user: User): Promise<void> {
  const { prng } = user;
  const { log, startOptions: position, cursor } = drawStartPosition(user);
  const follow = prng.chance(0.6);
  const startOptions: ReadOptions = {
    ...position,
    ...user.maybe(0.2, { stale: true }),
    ...user.maybe(0.2, { limit: prng.between(0, 5) }),
  };
  const following = {
    follow,
    signal: user.abortAfter(prng.pick([30, 300, 1_500])),
    ...user.maybe(0.5, { onOutage: () => {} }),
  };
  const records: LogRecord[] = [];
  const limit = follow ? prng.between(1, 6) : Number.POSITIVE_INFINITY;
  const run = () =>
    collect(user.client.tail(log, follow ? { ...startOptions, ...following } : startOptions), records, limit);
  const call = await user.call(['tail', log, { ...startOptions, follow }], run, READ_REFUSALS);
  const wanted = startOptions.limit ?? Number.POSITIVE_INFINITY;
  user.check(call, records.length > wanted ? `${records.length} records exceed the limit` : null);
  checkRead(user, call, {
    log,
    options: startOptions,
    cursor,
    records,
    reachesEnd: call.type === 'ok' && !follow && records.length < wanted,
  });
}

/** Compares a read by time and a listing with a plain read of the same log. */
export async function readByTime(user: User): Promise<void> {
  const { prng, client } = user;
  const log = prng.pick(LOGS);
  const run = async (): Promise<string | null> => {
    const { cursor: from } = await client.read(log, { limit: 0 });
    const { records, count } = await client.read(log, { from });
    const period = drawPeriod(
      prng,
      records.flatMap(({ time }) => time?.getTime() ?? []),
    );
    const [listed] = await client.logs.list({ name: log, times: true });
    const tailed = await collect(client.tail(log, { from, ...period, onUntimed: () => {} }));
    // This read also fails if the log was recreated before the listing.
    const found = await client.read(log, { from, ...period, limit: prng.pick([1, 3, 4_096]) });
    const first = records.find(({ offset }) => offset === listed?.start);
    const isUnchanged = first !== undefined && listed?.count === count && first === records[0];
    // A listing omits the times of a log that is emptied meanwhile, and a trim changes the first.
    const times = isUnchanged && listed.lastTime ? mismatch(records.at(-1)?.time, listed.lastTime) : null;
    return (
      periodProblem(records, period, found) ??
      periodProblem(records, period, { records: tailed, next: count }) ??
      times
    );
  };
  const call = await user.call(['read by time', log], run, READ_REFUSALS);
  if (call.type === 'ok') user.check(call, call.value);
}

function checkRead(
  user: User,
  call: Call<unknown>,
  { log: name, options, cursor, records, reachesEnd }: ObservedRead,
): void {
  if (name === 'bulk')
    for (const record of records) user.workload.bulkRecords.set(record.offset, record.text);
  const { workload } = user;
  const observe = (check: (model: Model) => string | null): void => user.observe(call, check, options.stale);
  const from = cursor === undefined ? (options.from as number | undefined) : cursor.offset + 1;
  const [first, last] = [records[0], records.at(-1)];
  const isCurrentIncarnation = cursor === undefined || cursor.workload === workload;
  /** Returns the log that was read, or undefined if it has since been deleted or recreated. */
  const logOf = ({ logs }: Model) => {
    const log = logs.get(name);
    return isCurrentIncarnation &&
      (cursor === undefined || log?.records[cursor.offset]?.text === cursor.uniqueText)
      ? log
      : undefined;
  };
  const next = last === undefined ? from : last.offset + 1;
  if (call.type === 'refused') {
    observe((model) => {
      const log = logOf(model);
      if (call.reason === 'no-such-log') return log === undefined ? null : 'the log exists';
      return log !== undefined && latestStart(log, call.toMs) > (next ?? 0) ? null : 'nothing is trimmed';
    });
  }
  if (call.type !== 'ok' && first === undefined) return;
  const texts = records.map(({ text }) => text);
  user.check(call, givenTimeProblem(records));
  user.check(
    call,
    records.every(({ offset }, at) => offset === (from ?? first?.offset ?? 0) + at)
      ? null
      : `unexpected offsets ${records.map(({ offset }) => offset)}`,
  );
  // The first and the last page may be read at different moments.
  observe((model) => {
    const log = logOf(model);
    if (log === undefined) return 'there is no such log';
    if (first === undefined) return null;
    const isFromStart = from === undefined && options.last === undefined;
    const isPossible =
      first.offset >= log.startMin && (!isFromStart || first.offset <= latestStart(log, call.toMs));
    return isPossible ? null : `the read cannot start at offset ${first.offset}`;
  });
  observe((model) => {
    const log = logOf(model);
    if (log === undefined) return 'there is no such log';
    const mismatchIndex = records.findIndex(({ offset }, at) => log.records[offset]?.text !== texts[at]);
    if (mismatchIndex >= 0)
      return mismatch(log.records[records[mismatchIndex]!.offset]?.text, texts[mismatchIndex]);
    const end = next ?? (options.last === undefined ? latestStart(log, call.toMs) : log.records.length);
    return reachesEnd && end < log.records.length
      ? `the read ends at ${end} of ${log.records.length} records`
      : null;
  });
  // Save the cursor for later reads, unless the record has one byte: such a record is not unique, so it cannot show
  // whether the log was recreated.
  if (last !== undefined && last.data.length > 1 && LOGS.includes(name))
    workload.issued.cursors.push({
      log: name,
      cursor: last.cursor,
      offset: last.offset,
      uniqueText: last.text as string,
      workload,
    });
}
