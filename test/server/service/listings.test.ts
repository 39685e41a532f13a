// What a server keeps between the pages of a listing, and its limits.

import test from 'ava';
import { VALUE_BYTES_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { VIEW_IDLE_MS } from '#core/base/timeouts.ts';
import { Counters } from '#core/server/counters.ts';
import { LISTINGS_MAX, Listings, RETAINED_BYTES_MAX } from '#core/server/service/reads/listings.ts';
import { emptyEffects } from '#core/state-machine/effects.ts';
import { Kv } from '#core/state-machine/kv.ts';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function bed(keys: number, value = 'first') {
  const clock = new ManualClock();
  const listings = new Listings(clock, new Counters());
  const kv = new Kv();
  const put = (key: number, text = 'later') => kv.put(`k${1_000 + key}`, text, emptyEffects());
  for (let key = 0; key < keys; key++) put(key, value);
  const page = (client: string, after = '', listing = 1) => {
    const body = { type: 'kv-list', prefix: 'k', after, limit: 2, stale: false, listing } as const;
    return listings.keys(client, body, kv) as Extract<ResponseBody, { type: 'kv-entries' }>;
  };
  return { clock, listings, kv, put, page };
}

test('Listings: all pages of keys, also retransmitted ones, show the revision of the first', (t) => {
  const prng = new Prng(1);
  const { kv, put, page } = bed(40);
  const expected = kv.list('k', '', 40).entries;
  const got = [];
  for (let after = '', more = true; more;) {
    const first = page('a', after);
    for (let count = 0; count < 5; count++) {
      if (prng.chance(0.5)) put(prng.between(0, 50));
      else kv.delete(`k${1_000 + prng.between(0, 50)}`, emptyEffects());
    }
    t.deepEqual(page('a', after), first);
    t.is(first.revision, 40);
    got.push(...first.entries);
    [after, more] = [first.entries.at(-1)?.key ?? '', first.more];
  }
  t.deepEqual(got, expected);
});

test('Listings: a delayed duplicate of an earlier request gets the current state and does not disturb the listing', (t) => {
  const { put, page } = bed(6);
  page('a');
  page('a', 'k1001');
  put(0);
  t.like(page('a'), { revision: 7, entries: [{ value: 'later' }] });
  t.is(page('a', 'k1003').revision, 6);
});

test('Listings: an abandoned listing is dropped', (t) => {
  const { clock, put, page } = bed(6);
  page('a');
  put(0);
  clock.advance(VIEW_IDLE_MS);
  t.is(page('a', 'k1001').revision, 7);
});

test('Listings: one client cannot use up the capacity of the others', (t) => {
  const { put, page } = bed(6);
  for (let listing = 1; listing <= LISTINGS_MAX; listing++) page('greedy', '', listing);
  page('other');
  put(0);
  t.deepEqual([page('greedy', 'k1001', LISTINGS_MAX).revision, page('other', 'k1001').revision], [7, 6]);
});

test('Listings: beyond the limit of retained values, only the oldest view stays', (t) => {
  const keys = RETAINED_BYTES_MAX / VALUE_BYTES_MAX + 10;
  const { listings, put, page } = bed(keys, 'x'.repeat(VALUE_BYTES_MAX));
  page('old');
  page('new');
  for (let key = 0; key < keys; key++) put(key);
  listings.limitRetained();
  t.deepEqual([page('old', 'k1001').revision, page('new', 'k1001').revision], [keys, 2 * keys]);
});
