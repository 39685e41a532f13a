import test from 'ava';
import { CLIENT_NAME_CHARACTERS_MAX } from '#core/base/client-name.ts';
import {
  KV_CHANGES_KEPT,
  MESSAGE_BYTES_MAX,
  RECORD_BYTES_MAX,
  SEND_QUEUE_BYTES_PER_REMOTE,
} from '#core/base/limits.ts';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { Counters } from '#core/server/counters.ts';
import { Reads } from '#core/server/service/reads/reads.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { encodeResponse } from '#core/wire/client-codec.ts';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { REMOTE, UNGUARDED } from './stubbed-leader.ts';

const CALLER = { remote: REMOTE, request: 1, attempt: 1 };

const newReads = (stubs: object): Reads =>
  new Reads({ guard: UNGUARDED, counters: new Counters(), logger: SILENT_LOGGER, ...stubs } as never);

/** A client watches the keys under "mine/". `put` changes a key, each time with the next sequence number. */
function watched() {
  const clock = new ManualClock();
  const machine = new Machine();
  let index = 0;
  const reads = newReads({
    clock,
    replica: {
      machine: machine,
      get appliedIndex() {
        return index;
      },
      confirm: (done: (index: number | null) => void) => done(index),
    },
  });
  const apply = (command: Parameters<Machine['apply']>[0]['command']): void =>
    reads.applied(machine.apply({ index: ++index, term: 1, command }));
  apply({ type: 'open-session', nonce: '1'.repeat(32), profile: 'default' });
  const responses: ResponseBody[] = [];
  const body = { type: 'kv-changes', since: 0, prefix: 'mine/', waitMs: 10_000 } as const;
  reads.serve(CALLER, body, (response) => responses.push(response));
  let sequence = 0;
  const put = (key: string): void => {
    const operation = { type: 'kv-put', key, value: 'x' } as const;
    apply({
      ...({ type: 'request', session: 1, sequence: ++sequence, answeredBelow: sequence } as const),
      operation,
      unresponsive: [],
    });
  };
  return { clock, reads, responses, put };
}

test('Reads: the server completes a watch at its timeout, however often other keys change', (t) => {
  const { clock, reads, responses, put } = watched();
  for (let second = 1; second < 10; second++) {
    clock.advance(1_000);
    put('other');
  }
  t.deepEqual(responses, []);
  clock.advance(1_000);
  t.is(responses.length, 1);
  t.is(reads.parkedCount, 0);
});

test('Reads: a watch on unchanged keys still works after other keys have pushed its revision out of the history', (t) => {
  const { clock, responses, put } = watched();
  for (let count = 1; count <= KV_CHANGES_KEPT + 1; count++) put('other');
  t.deepEqual(responses, []);
  put('mine/a');
  clock.settle();
  t.like(responses[0], { type: 'kv-changes', changes: [{ key: 'mine/a' }], revision: KV_CHANGES_KEPT + 2 });
});

test('Reads: each page of a lock list fits into a message, however many holders and waiters there are', (t) => {
  const grant = {
    session: 10_000,
    owner: 2 ** 50,
    token: 2 ** 50,
    mode: 'shared',
    depth: 2 ** 50,
    ttlMs: 3_600_000,
  };
  const waiter = { session: 10_000, owner: 2 ** 50, mode: 'exclusive' };
  const all = Array.from({ length: 150 }, (_, number) => ({
    lock: `lock-${String(number).padStart(3, '0')}`,
    grants: Array.from({ length: number === 7 ? 60_000 : 10 }, (_, session) => ({
      ...grant,
      session: 2 ** 50 + session,
    })),
    waiters: Array(10_000).fill(waiter),
  }));
  const locksAfter = (after: string, limit: number) => {
    const locks = all.filter(({ lock }) => lock > after);
    return { locks: locks.slice(0, limit), more: locks.length > limit };
  };
  const reads = newReads({
    clock: new ManualClock(),
    leases: { get: () => null },
    memory: { addressOf: () => `[${'f'.repeat(45)}%${'w'.repeat(15)}]:65535` },
    names: { of: () => '🐢'.repeat(CLIENT_NAME_CHARACTERS_MAX) },
    replica: {
      machine: { locksAfter },
      confirm: (done: (index: number) => void) => done(0),
      appliedIndex: 0,
    },
  });
  const listed: string[] = [];
  for (let more = true; more;) {
    reads.serve(
      CALLER,
      {
        ...({ type: 'lock-list', after: listed.at(-1) ?? '', limit: 1_000 } as const),
        addresses: true,
        slots: true,
        names: true,
      },
      (body) => {
        t.true(encodeResponse({ request: 1, attempt: 1, body }).length <= MESSAGE_BYTES_MAX);
        if (body.type !== 'locks') return t.fail(body.type);
        listed.push(...body.locks.map(({ lock }) => lock));
        more = body.more;
      },
    );
  }
  t.deepEqual(
    listed,
    all.map(({ lock }) => lock),
  );
});

test('Reads: the server reports a read error of the disk as damaged, not as trimmed', async (t) => {
  const log = { id: 1, name: 'log', start: 0, count: 5, bytes: 5 };
  let error = new Error('EIO: i/o error, read');
  const reads = newReads({
    storage: { readRecords: () => Promise.reject(error) },
    replica: { machine: { log: () => log } },
  });
  const read = (): Promise<ResponseBody> => {
    const body = { type: 'read-log', log: 'log', from: 0, limit: 5, waitMs: 0, stale: true } as const;
    return new Promise((resolve) => reads.serve(CALLER, body, resolve));
  };
  t.like(await read(), { type: 'refused', code: 5, reason: 'damaged' });
  error = new RangeError('Cannot read log 1 from 0: its first record is 3');
  t.like(await read(), { type: 'refused', code: 8, reason: 'trimmed-away' });
});

/** A log with records of 1 MiB. The test decides when each file read completes. */
function slowFiles() {
  const log = { id: 1, name: 'log', start: 0, count: 100, bytes: 100 * RECORD_BYTES_MAX };
  const reading: (() => void)[] = [];
  const reads = newReads({
    storage: {
      readRecords: () => new Promise((resolve) => reading.push(() => resolve({ records: [], times: [] }))),
    },
    replica: { machine: { log: () => log } },
  });
  const responses: ResponseBody[] = [];
  const read = (request: number, isBusy: boolean): void => {
    const sender = { ...CALLER, remote: { ...CALLER.remote, isBusy }, request };
    const body = { type: 'read-log', log: 'log', from: 0, limit: 1, waitMs: 0, stale: true } as const;
    reads.serve(sender, body, (answer) => responses.push(answer));
  };
  return { reading, responses, read };
}

test('Reads: the server refuses to read for a client whose send queue is already busy', (t) => {
  const { reading, responses, read } = slowFiles();
  read(1, true);
  t.is(reading.length, 0);
  t.like(responses[0], { type: 'refused', code: 5, reason: 'queue-full' });
});

test('Reads: the server reads only as many large records at once as it can send, and queues the other reads', async (t) => {
  const { reading, responses, read } = slowFiles();
  for (let request = 1; request <= 20; request++) read(request, false);
  const most = SEND_QUEUE_BYTES_PER_REMOTE / 2 / RECORD_BYTES_MAX;
  t.is(reading.length, most);
  while (responses.length < 20) {
    t.true(reading.length <= most);
    for (const end of reading.splice(0)) end();
    await new Promise((resolve) => setImmediate(resolve));
  }
  t.true(responses.every(({ type }) => type === 'records'));
});
