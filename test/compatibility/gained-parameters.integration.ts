// A program may pass a method as a callback, whose caller adds arguments: `map` adds an index and the array. A release
// ignores those beyond the method's parameters, so a new parameter must accept them, at run time and in its type.

import test from 'ava';
import type { Client } from '#core/index.ts';
import { RELEASES } from '#sim/release-list.ts';
import { ROOT } from '../../docs/tools/files.ts';
import { releaseFolder } from '../support/releases.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';
import { signaturesOf } from './signatures.ts';

/** Each is both a log with two records and a key. Two are needed, because the index 0 is falsy. */
const NAMES = ['a', 'b'];

/** For each method that has gained a parameter, its use as a callback. Write no cast, so that the types are checked too. */
const USES: Record<string, { readonly expected: unknown; run(client: Client): Promise<unknown> }> = {
  'KeyValues.ttl': { expected: [null, null], run: ({ kv }) => Promise.all(NAMES.map(kv.ttl.bind(kv))) },
  'LockHandle.release': {
    expected: [null, null],
    async run(client) {
      const [first, second] = [await client.lock('a'), await client.lock('b')];
      await client.append('a', 'done').then(first.release.bind(first));
      await Promise.all(['done'].map(second.release.bind(second)));
      return Promise.all(NAMES.map((name) => client.locks.find(name)));
    },
  },
  'Client.locks.forceRelease': {
    expected: [null, null],
    async run(client) {
      const { locks } = client;
      for (const name of NAMES) await client.lock(name);
      await Promise.all(NAMES.map(locks.forceRelease.bind(locks)));
      return Promise.all(NAMES.map((name) => locks.find(name)));
    },
  },
  'Client.logs.delete': {
    expected: ['no-such-log', 'no-such-log'],
    async run(client) {
      await Promise.all(NAMES.map(client.logs.delete.bind(client.logs)));
      return Promise.all(NAMES.map((name) => reasonOf(client.read(name))));
    },
  },
  'Client.logs.trim': {
    expected: [0, 1],
    async run(client) {
      const { logs } = client;
      await Promise.all(NAMES.map(logs.trim.bind(logs)));
      const trimFirst: (before: number) => Promise<void> = logs.trim.bind(logs, 'a');
      await Promise.all([1, 2].map(trimFirst));
      return Promise.all(NAMES.map(async (name) => (await client.read(name)).records.length));
    },
  },
  'Queues.list': {
    expected: [0, 1],
    async run({ queues }) {
      await queues.work('b', 'queue', () => {}, { follow: false });
      return (await Promise.all(NAMES.map(queues.list.bind(queues)))).map(({ length }) => length);
    },
  },
};

test('every released function still exists, and each that has gained a parameter is tried as a callback', (t) => {
  const current = signaturesOf(ROOT);
  const gained = new Set<string>();
  for (const { version, commit } of RELEASES) {
    for (const [path, { parameters }] of signaturesOf(releaseFolder(commit))) {
      const today = current.get(path) ?? t.fail(`${path} of release ${version} is gone`);
      if (today.parameters > parameters) gained.add(today.name);
    }
  }
  t.deepEqual([...gained].sort(), Object.keys(USES).sort(), 'Add each such function to USES.');
});

test('a destructive method still refuses a bare value in place of its options', async (t) => {
  await inCluster(async ({ a: { locks, logs } }) => {
    const [token, key] = [7 as never, 'key' as never];
    const refusal = { message: /the options are (7|key)/ };
    await t.throwsAsync(locks.forceRelease('a', token), refusal);
    await t.throwsAsync(logs.delete('a', key), refusal);
    await t.throwsAsync(logs.trim('a', 1, key), refusal);
  });
});

test('logs.trim and logs.delete accept an index that comes without its collection', async (t) => {
  await inCluster(async ({ a }) => {
    const { logs } = a;
    for (const name of NAMES) await logs.create(name).then(() => a.append(name, 'record'));
    const trimFirst: (before: number) => Promise<void> = logs.trim.bind(logs, 'a');
    await Promise.all(Array.from([0, 1], trimFirst));
    t.deepEqual((await a.read('a')).records, []);
    await Promise.all(Array.from(NAMES, logs.delete.bind(logs)));
    for (const name of NAMES) t.is(await reasonOf(a.read(name)), 'no-such-log');
  });
});

for (const [name, { run, expected }] of Object.entries(USES)) {
  test(`${name} ignores the arguments that the caller of a callback adds`, async (t) => {
    await inCluster(async ({ a }) => {
      for (const each of NAMES) {
        await a.logs.create(each);
        await a.write([
          { append: each, data: '0' },
          { append: each, data: '1' },
          { put: each, value: '' },
        ]);
      }
      t.deepEqual(await run(a), expected);
    });
  });
}
