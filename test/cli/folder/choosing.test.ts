// What helps an owner to choose the right version: times, the short list, and the warnings about a prepared folder.

import test from 'ava';
import { notableSaves } from '#cli/folder/notable-saves.ts';
import { reviewPrepared } from '#cli/folder/review-folder.ts';
import { chooseByTime } from '#cli/folder/save-by-time.ts';
import type { Entry } from '#service-manager/folder/format.ts';

test('a time means the last save up to then, unless that save’s clock contradicts an earlier one', (t) => {
  const saves = [200, 210, 40, 50, 240].map((minute, index) => ({
    digest: `${index}`,
    changedAt: minute * 60_000,
  }));
  t.is(chooseByTime(saves.slice(0, 2), 209 * 60_000).digest, '0');
  t.is(chooseByTime(saves, 240 * 60_000).digest, '4');
  t.throws(() => chooseByTime(saves, 215 * 60_000), { message: /^save-3 .* was made after save-1 / });
  t.throws(() => chooseByTime(saves, 0), { message: /its oldest is save-0/ });
});

test('the short list has both sides of a restore, and of a large change that keeps the size', (t) => {
  const saves = Array.from({ length: 100 }, (_, n) => ({
    n,
    changedAt: 0,
    files: 1,
    bytes: 9e6,
    changedBytes: n === 30 ? 9e6 : 4_096,
    isRestore: n === 60,
  }));
  t.deepEqual(
    notableSaves(saves).map(({ n }) => n),
    [0, 29, 30, 59, 60, 96, 97, 98],
  );
});

const files = (entries: Record<string, Partial<Entry>>) =>
  new Map(
    Object.entries({ '': {}, ...entries }).map(([path, entry]) => [
      path,
      { entry: { uid: 5, gid: 5, mode: 0o644, ...entry } as Entry },
    ]),
  );

test('a prepared folder gets a warning if it shares no name with the service’s files', (t) => {
  t.regex(
    reviewPrepared(files({ db: {} }), files({ app: {}, 'app/db': {} })).join(),
    /shares no name.*subfolder "app"/,
  );
  t.deepEqual(reviewPrepared(files({ db: {}, old: {} }), files({ db: {}, added: {} })), []);
  t.deepEqual(reviewPrepared(files({}), files({ db: {} })), []);
});

test('a prepared folder gets a warning if the service could no longer write a file', (t) => {
  const present = files({ db: {}, key: { mode: 0o400 } });
  t.regex(
    reviewPrepared(present, files({ db: { mode: 0o444 }, added: { uid: 9 } })).join(),
    /cannot write "db" and 1 more/,
  );
  t.deepEqual(reviewPrepared(present, files({ db: { uid: 9, mode: 0o664 }, key: { mode: 0o400 } })), []);
});
