import test from 'ava';
import {
  KEYS_MAX,
  KV_CHANGES_BYTES_MAX,
  KV_CHANGES_KEPT,
  PAGE_BYTES_MAX,
  VALUE_BYTES_MAX,
  VALUES_BYTES_MAX,
} from '#core/base/limits.ts';
import type { KeyOperation, OperationResult } from '#core/state-machine/commands.ts';
import { emptyEffects } from '#core/state-machine/effects.ts';
import { Kv } from '#core/state-machine/kv.ts';
import { Driver, done, refusal } from './kit.ts';

function client() {
  const driver = new Driver();
  const session = driver.open();
  return {
    driver,
    put: (key: string, value: string): OperationResult | null =>
      driver.run(session, { type: 'kv-put', key, value }),
    remove: (key: string): OperationResult | null => driver.run(session, { type: 'kv-delete', key }),
    cas: (key: string, expect: string | null, value: string): OperationResult | null =>
      driver.run(session, { type: 'kv-cas', key, expect, value }),
  };
}

/** A bare key-value store with `count` keys and no sessions. */
function filled(count: number, value = 'v'): Kv {
  const kv = new Kv();
  for (let number = 0; number < count; number++) {
    kv.put(`k${String(number).padStart(6, '0')}`, value, emptyEffects());
  }
  return kv;
}

test('Kv.put: each change increments the revision and returns it', (t) => {
  const { driver, put } = client();
  t.deepEqual(put('a', 'x'), done(1));
  t.deepEqual(put('a', 'x'), done(2));
  t.deepEqual(driver.effects.kvChanges, [{ key: 'a', value: 'x', revision: 2 }]);
  t.deepEqual(driver.machine.kv.get('a'), { key: 'a', value: 'x', revision: 2 });
  t.is(driver.machine.kv.get('b'), null);
});

test('Kv.delete: removes the key; for an absent key it returns code 1 and changes nothing', (t) => {
  const { driver, put, remove } = client();
  t.deepEqual(remove('a'), refusal(1, 'no-such-key'));
  t.is(driver.machine.kv.revision, 0);
  put('a', 'x');
  t.deepEqual(remove('a'), done(2));
  t.deepEqual(driver.effects.kvChanges, [{ key: 'a', value: null, revision: 2 }]);
  t.is(driver.machine.kv.get('a'), null);
  t.deepEqual(driver.machine.kv.list('', '', 10), { entries: [], more: false });
  t.deepEqual(put('a', 'y'), done(3), 'the key can be recreated');
});

test('Kv.compareAndSet: handles a value that matches, a value that differs, a key that exists and a key that is absent', (t) => {
  const { driver, cas } = client();
  t.deepEqual(cas('a', 'x', 'y'), refusal(6, 'value-differs'));
  t.deepEqual(cas('a', null, 'x'), done(1));
  t.deepEqual(cas('a', null, 'y'), refusal(6, 'key-exists'));
  t.deepEqual(cas('a', 'z', 'y'), refusal(6, 'value-differs'));
  t.deepEqual(driver.effects.kvChanges, []);
  t.deepEqual(cas('a', 'x', ''), done(2));
  t.deepEqual(cas('a', '', 'z'), done(3));
});

test('a fenced write to a key succeeds only with the current exclusive token, from any session', (t) => {
  const driver = new Driver();
  const [holder, other] = [driver.open(), driver.open()];
  const write = (token: number, operation: KeyOperation): OperationResult | null =>
    driver.run(other, { type: 'fenced', fence: { lock: 'a', token }, operation });
  const put = { type: 'kv-put', key: 'k', value: 'v' } as const;
  t.deepEqual(write(1, put), refusal(2, 'token-not-current', 0));
  const first = driver.hold(holder, 'a');
  t.deepEqual(write(first, put), done(1));
  t.deepEqual(
    write(first, { type: 'kv-cas', key: 'k', expect: 'w', value: 'x' }),
    refusal(6, 'value-differs'),
  );
  t.false(driver.effects.hasStaleToken);
  driver.release(holder, 'a', first);
  const second = driver.hold(holder, 'a');
  t.deepEqual(write(first, { type: 'kv-delete', key: 'k' }), refusal(2, 'token-not-current', second));
  t.true(driver.effects.hasStaleToken);
  t.deepEqual(driver.effects.kvChanges, []);
  driver.release(holder, 'a', second);
  const shared = driver.hold(holder, 'a', { mode: 'shared' });
  t.deepEqual(write(shared, put), refusal(2, 'token-is-shared'));
  t.is(driver.machine.kv.revision, 1);
});

test('Kv: keys are 1 to 128 characters without brackets, control characters and line breaks', (t) => {
  const { put, remove, cas } = client();
  const bad = refusal(4, 'bad-key');
  for (const key of ['', 'k'.repeat(129), 'a[0', 'a]', 'a\nb', 'a\n', '\u2028', '\ud800', '\x7f', '\0']) {
    t.deepEqual([put(key, 'v'), remove(key), cas(key, null, 'v')], [bad, bad, bad]);
  }
  for (const key of ['k', 'k'.repeat(128), '😀'.repeat(128), 'schlüssel/漢', ' ', '~', 'a/b{c}\\^_`'])
    t.is(put(key, 'v')?.code, 0);
});

test('Kv: values are 0 to 65,536 bytes of UTF-8', (t) => {
  const { put, cas } = client();
  const bad = refusal(4, 'bad-value');
  for (const value of ['v'.repeat(65_537), '\u00e9'.repeat(32_769), '\ud800']) {
    t.deepEqual([put('k', value), cas('k', null, value), cas('k', value, 'v')], [bad, bad, bad]);
  }
  for (const value of ['', 'v'.repeat(65_536), '\u00e9'.repeat(32_768), '\0']) t.is(put('k', value)?.code, 0);
});

test('Kv.put: the total size of the values is limited, and deletions free space', (t) => {
  const kv = new Kv();
  const draft = emptyEffects();
  const value = 'v'.repeat(VALUE_BYTES_MAX);
  const count = Math.floor(VALUES_BYTES_MAX / VALUE_BYTES_MAX);
  for (let number = 0; number < count; number++) t.is(kv.put(`${number}`, value, draft).code, 0);
  t.deepEqual(kv.put('more', value, draft), refusal(4, 'values-full'));
  t.is(kv.get('more'), null);
  t.is(kv.put('0', `${value.slice(1)}w`, draft).code, 0, 'replacing a value succeeds');
  kv.delete('1', draft);
  t.is(kv.put('more', value, draft).code, 0);
  t.is(kv.bytes, count * VALUE_BYTES_MAX);
});

test('Kv.changesSince: the change history is limited in bytes, also after a restart', (t) => {
  const kv = new Kv();
  const draft = emptyEffects();
  const value = 'é'.repeat(VALUE_BYTES_MAX / 2);
  const kept = KV_CHANGES_BYTES_MAX / VALUE_BYTES_MAX;
  for (let number = 0; number < kept + 10; number++) kv.put('k', value, draft);
  t.is(kv.changesSince(9, ''), 'trimmed');
  t.not(kv.changesSince(10, ''), 'trimmed');
  const loaded = new Kv();
  loaded.load({ ...kv.image(), revision: kv.revision });
  for (const one of [kv, loaded]) one.put('k', 'v', draft);
  t.deepEqual(loaded.image(), kv.image());
  t.is(loaded.changesSince(10, ''), 'trimmed');
  t.not(loaded.changesSince(11, ''), 'trimmed');
});

test('Kv.list: keys with the prefix, in the order of code units, by pages', (t) => {
  const { driver, put } = client();
  for (const key of ['b/2', 'a', 'b/10', 'b', 'c', 'b/1', 'B']) put(key, key);
  const keys = (prefix: string, after: string, limit: number) => {
    const { entries, more } = driver.machine.kv.list(prefix, after, limit);
    return [entries.map(({ key }) => key).join(' '), more];
  };
  t.deepEqual(keys('', '', 100), ['B a b b/1 b/10 b/2 c', false]);
  t.deepEqual(keys('b/', '', 2), ['b/1 b/10', true]);
  t.deepEqual(keys('b/', 'b/10', 2), ['b/2', false]);
  t.deepEqual(keys('b/', 'b/2', 2), ['', false]);
  t.deepEqual(keys('b/', 'a', 1), ['b/1', true]);
  t.deepEqual(keys('b', 'zz', 5), ['', false]);
  t.deepEqual(keys('x', '', 5), ['', false]);
});

test('Kv.list: pages return every key once, and no page is larger than a response may be', (t) => {
  const value = 'v'.repeat(1_000);
  const kv = filled(2_000, value);
  const seen: string[] = [];
  for (let after = '', more = true; more; after = seen.at(-1) as string) {
    const page = kv.list('', after, 10_000);
    t.true(page.entries.length > 0);
    t.true(page.entries.length * value.length <= PAGE_BYTES_MAX);
    for (const { key } of page.entries) seen.push(key);
    more = page.more;
  }
  t.is(new Set(seen).size, 2_000);
  t.deepEqual(seen, [...seen].sort());
});

test('Kv.changesSince: returns the changes under a prefix after a revision, and the revision to continue from', (t) => {
  const { driver, put, remove } = client();
  put('a', '1');
  put('b', '2');
  remove('a');
  const { kv } = driver.machine;
  t.deepEqual(kv.changesSince(0, ''), {
    changes: [
      { key: 'a', value: '1', revision: 1 },
      { key: 'b', value: '2', revision: 2 },
      { key: 'a', value: null, revision: 3 },
    ],
    revision: 3,
  });
  t.deepEqual(kv.changesSince(1, 'a'), { changes: [{ key: 'a', value: null, revision: 3 }], revision: 3 });
  t.deepEqual(kv.changesSince(3, ''), { changes: [], revision: 3 });
  t.deepEqual(kv.changesSince(99, ''), { changes: [], revision: 3 });
});

test('Kv.changesSince: keeps the last KV_CHANGES_KEPT changes, and drops the oldest when one more comes', (t) => {
  const kv = filled(KV_CHANGES_KEPT + 10);
  t.is(kv.changesSince(9, ''), 'trimmed');
  t.is(kv.changesSince(0, 'nothing'), 'trimmed');
  const all = kv.changesSince(10, '');
  t.true(all !== 'trimmed' && all.changes.length === KV_CHANGES_KEPT && all.revision === kv.revision);
});

test('Kv.load: compacted changes stay compacted, and new changes continue in the same ring buffer', (t) => {
  const kv = filled(KV_CHANGES_KEPT + 10);
  const image = kv.image();
  t.is(image.changes.length, KV_CHANGES_KEPT);
  const loaded = new Kv();
  loaded.load({ ...image, revision: kv.revision });
  t.is(loaded.changesSince(9, ''), 'trimmed');
  for (const one of [kv, loaded]) one.put('more', 'v', emptyEffects());
  t.is(loaded.changesSince(10, ''), 'trimmed');
  t.deepEqual(loaded.changesSince(11, ''), kv.changesSince(11, ''));
  t.deepEqual(loaded.image(), kv.image());
});

test('Kv.changesSince: a long history is paginated without gaps', (t) => {
  const kv = filled(500, 'v'.repeat(2_000));
  const revisions: number[] = [];
  for (let since = 0; since < kv.revision;) {
    const page = kv.changesSince(since, '');
    if (page === 'trimmed') return t.fail();
    t.true(page.changes.length > 0 && page.changes.length < 500);
    for (const change of page.changes) revisions.push(change.revision);
    since = page.revision;
  }
  t.deepEqual(
    revisions,
    Array.from({ length: 500 }, (_, place) => place + 1),
  );
});

test('Kv.put: refuses a new key beyond KEYS_MAX with a reason, but still changes existing keys', (t) => {
  const kv = filled(KEYS_MAX);
  t.deepEqual(kv.put('one-more', 'v', emptyEffects()), refusal(4, 'too-many-keys'));
  t.deepEqual(kv.compareAndSet('one-more', null, 'v', emptyEffects()), refusal(4, 'too-many-keys'));
  t.is(kv.put('k000005', 'w', emptyEffects()).code, 0);
  kv.delete('k000005', emptyEffects());
  t.is(kv.put('one-more', 'v', emptyEffects()).code, 0);
  // Listing a page between changes must cost no more than the page itself.
  for (let round = 0; round < 2_000; round++) {
    kv.delete(`k${String(10 + round).padStart(6, '0')}`, emptyEffects());
    kv.list('k05', '', 10);
  }
  t.is(kv.size, KEYS_MAX - 2_000);
});
