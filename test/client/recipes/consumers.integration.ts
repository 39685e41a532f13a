import test from 'ava';
import type { Client, ConsumeOptions, RecordHandler } from '#core/index.ts';
import { inCluster, reasonOf, startNode } from '../../support/simulated.ts';

const KEY = '_bramble/consumers/jobs@worker';

async function createLog(client: Client, records: string): Promise<void> {
  await client.logs.create('jobs');
  for (const record of records) await client.append('jobs', record);
}

/** Consumes the rest of the log, and returns it. */
async function drain(client: Client, options: ConsumeOptions = {}): Promise<string> {
  let all = '';
  const collect: RecordHandler = ({ text }) => {
    all += text;
  };
  await client.consumers.consume('jobs', 'worker', collect, { follow: false, ...options });
  return all;
}

const progress = async (client: Client): Promise<string[]> =>
  (await client.consumers.list()).map(({ offset, lag, state }) => `${offset} ${lag} ${state}`);

test('a consumer resumes at the record whose handler failed, and can seek', async (t) => {
  await inCluster(async ({ a, b }) => {
    await createLog(a, 'abcd');
    const failing: RecordHandler = ({ text }) =>
      text === 'c' ? Promise.reject(new Error('bad record')) : null;
    await t.throwsAsync(a.consumers.consume('jobs', 'worker', failing), { message: 'bad record' });
    t.deepEqual(await progress(b), ['2 2 ok']);
    t.is(await drain(b), 'cd');
    await b.consumers.seek('jobs', 'worker', 1);
    t.is(await drain(b), 'bcd');
    t.is(await reasonOf(b.consumers.seek('jobs', 'worker', 5)), 'bad-range');
    await b.consumers.delete('jobs', 'worker');
    t.is(await drain(b, { from: 'end' }), '');
    await a.append('jobs', 'e');
    t.is(await drain(b, { from: 'end' }), 'e');
  });
});

test('writes are committed once although an instance pauses in its handler and the leader dies', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLog(a, 'abcdef');
    await a.logs.create('out');
    const [pi1, pi2] = [startNode(cluster, 'pi1'), startNode(cluster, 'pi2')];
    const stop = new AbortController();
    const handled: string[] = [];
    let resume = (): void => {};
    const handler: RecordHandler = async ({ text, data }, { commit }) => {
      handled.push(text ?? '');
      if (handled.length === 2) resume = pi1.pause();
      if (handled.length === 2) await pause(5_000);
      if (text === 'e') cluster.leader?.kill();
      await commit([{ append: 'out', data }]);
    };
    const start = ({ client }: typeof pi1) =>
      reasonOf(client.consumers.consume('jobs', 'worker', handler, { signal: stop.signal }));
    const first = start(pi1);
    await pause(1_000);
    const second = start(pi2);
    await pause(6_000);
    resume();
    await pause(6_000);
    t.is(await reasonOf(a.consumers.seek('jobs', 'worker', 0)), 'lock-is-held');
    stop.abort('stopped');
    t.deepEqual(await Promise.all([first, second]), ['stopped', 'stopped']);
    t.is(handled.join(''), 'abbcdef');
    t.is((await a.read('out')).records.map(({ text }) => text).join(''), 'abcdef');
  });
});

test('a refused commit does not advance the position, unless the handler commits again', async (t) => {
  await inCluster(async ({ a }) => {
    await createLog(a, 'ab');
    const handler: RecordHandler = async ({ text }, { commit }) => {
      await commit([{ delete: 'absent' }]).catch(() => (text === 'a' ? commit() : null));
    };
    t.is(await reasonOf(a.consumers.consume('jobs', 'worker', handler)), 'no-such-key');
    t.deepEqual(await progress(a), ['1 1 ok']);
  });
});

test('a commit whose response is lost for longer than the timeout is applied once', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLog(a, 'ab');
    const { client } = startNode(cluster, 'pi1');
    const dropResponses = (change: 1 | -1): void => {
      for (const { node } of cluster.servers) cluster.network.cut(node, 'pi1', change);
    };
    let calls = 0;
    const handler: RecordHandler = (_record, { commit }) => {
      if (calls++ === 0) {
        dropResponses(1);
        void pause(12_000).then(() => dropResponses(-1));
      }
      return commit([{ add: 'count' }]);
    };
    await client.consumers.consume('jobs', 'worker', handler, { follow: false, ttlMs: 60_000 });
    t.deepEqual([calls, (await a.kv.get('count'))?.value], [2, '2']);
  });
});

test('a trimmed, recreated or deleted log is a gap, which only onGap passes', async (t) => {
  await inCluster(async ({ a }) => {
    const gaps: string[] = [];
    const onGap = ({ reason }: { reason: string }): void => void gaps.push(reason);
    await createLog(a, 'abcd');
    await a.consumers.seek('jobs', 'worker', 'start');
    await a.logs.trim('jobs', 2);
    t.deepEqual(await progress(a), ['0 4 trimmed']);
    await t.throwsAsync(drain(a), { message: /records 0 to 1 were trimmed/ });
    t.is(await drain(a, { onGap }), 'cd');
    await a.logs.delete('jobs');
    t.deepEqual(await progress(a), ['4 0 log-deleted']);
    t.is(await reasonOf(drain(a, { onGap })), 'no-such-log');
    await createLog(a, 'vwxyz');
    t.deepEqual(await progress(a), ['4 5 log-replaced']);
    await t.throwsAsync(drain(a), { message: /earlier log of this name/ });
    t.is(await drain(a, { onGap }), 'vwxyz');
    t.deepEqual(gaps, ['trimmed-away', 'no-such-log']);
  });
});

test('a position from before a restore is valid if the log has the same previous record', async (t) => {
  await inCluster(async ({ a }) => {
    await createLog(a, 'ab');
    await drain(a);
    const fromBackup = (await a.kv.get(KEY))?.value.replace(/@[\w.]+/, '@0ld.7') ?? '';
    await a.append('jobs', 'c');
    await a.kv.put(KEY, fromBackup);
    t.deepEqual(await progress(a), ['2 1 ok']);
    t.is(await drain(a), 'c');
    for (const records of ['x', 'xyz']) {
      await a.logs.delete('jobs');
      await createLog(a, records);
      await a.kv.put(KEY, fromBackup);
      t.is(await reasonOf(drain(a)), 'no-such-log');
    }
  });
});

/** How a consumer reaches the end of the log. */
const ARRIVALS: Record<string, (client: Client) => Promise<unknown>> = {
  consuming: drain,
  'from: end': (client) => drain(client, { from: 'end' }),
  seeking: (client) => client.consumers.seek('jobs', 'worker', 'end'),
  async 'continuing a position of an earlier release'(client) {
    const { cursor } = await client.read('jobs', { from: 0, limit: 45 });
    await client.kv.put(KEY, JSON.stringify({ cursor, checksum: null, token: 1 }));
    await drain(client);
  },
};

for (const [name, arrive] of Object.entries(ARRIVALS)) {
  test(`a position from ${name} is valid in another cluster only for a true copy, even a trimmed one`, async (t) => {
    await inCluster(async ({ a }) => {
      const original = `${'abcdefgh'.repeat(5)}ijklmnop${'.'.repeat(20)}`;
      await createLog(a, original);
      await arrive(a);
      const exported = (await a.kv.get(KEY))?.value.replace(/@[\w.]+/, '@other.7') ?? '';
      for (const [records, trim, state] of [
        [original, 0, 'ok'],
        [original, 13, 'ok'],
        [original, original.length, 'ok'],
        [original.replace('a', 'A'), 0, 'log-replaced'],
        [original.replace('p', 'P'), 13, 'log-replaced'],
      ] as const) {
        await a.logs.delete('jobs');
        await createLog(a, `${records}z`);
        await a.logs.trim('jobs', trim);
        await a.kv.put(KEY, exported);
        t.like(await a.consumers.list(), [{ state }]);
        if (state === 'ok') t.is(await drain(a), 'z');
        else await t.throwsAsync(drain(a), { message: /is from another cluster/ });
      }
    });
  });
}

test('a position that an earlier release stored is still valid after a restore', async (t) => {
  await inCluster(async ({ a }) => {
    await createLog(a, 'ab');
    await drain(a);
    const { checksum } = JSON.parse((await a.kv.get(KEY))?.value ?? '');
    await a.append('jobs', 'c');
    await a.kv.put(KEY, JSON.stringify({ cursor: '2@0ld.7', checksum, token: 1 }));
    t.is(await drain(a), 'c');
  });
});

test('without follow, a consumer waits two minutes for the cluster and then fails', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLog(a, 'ab');
    for (const [outageMs, options, expected] of [
      [110_000, {}, 'done'],
      [140_000, {}, 'UnreachableError'],
      [140_000, { waitMs: 600_000 }, 'done'],
      [140_000, { follow: true }, 'done'],
    ] as const) {
      const node = startNode(cluster, 'pi1');
      const healed = pause(outageMs).then(node.cutOff());
      const stop = new Error('done');
      const call = node.client.consumers.consume('jobs', 'worker', () => Promise.reject(stop), {
        follow: false,
        onOutage() {},
        ...options,
      });
      t.is(await call.catch((error: Error) => (error === stop ? 'done' : error.name)), expected);
      await healed;
    }
  });
});

test('an idle consumer reports each outage once', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    await createLog(a, '');
    const node = startNode(cluster, 'pi1');
    const outages: Error[] = [];
    const onOutage = (error: Error): void => void outages.push(error);
    void reasonOf(node.client.consumers.consume('jobs', 'worker', () => {}, { onOutage }));
    for (const count of [1, 2]) {
      await pause(15_000);
      const heal = node.cutOff();
      await pause(30_000);
      heal();
      t.is(outages.length, count);
    }
  });
});

test('errors name the log and the consumer, not internal keys or offsets', async (t) => {
  await inCluster(async ({ a }) => {
    await t.throwsAsync(drain(a), { message: /^Cannot read "jobs": there is no such log/ });
    await createLog(a, 'a');
    const remove = () => a.consumers.delete('jobs', 'worker');
    await t.throwsAsync(remove, { message: /^Cannot delete consumer "worker" of "jobs": it does not exist/ });
    await t.throwsAsync(a.consumers.consume('jobs', 'worker', remove), { message: /: it is running/ });
  });
});
