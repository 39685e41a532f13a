import test from 'ava';
import { Backups } from '#core/server/service/admin/backups.ts';
import type { SnapshotPayload } from '#core/wire/peer-codec.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { openOn } from '../../support/storage-kit.ts';

type Options = ConstructorParameters<typeof Backups>[0];

const backupsOf = (
  storage: Options['storage'],
  take: Options['snapshots']['take'],
  clock = new ManualClock(),
) => new Backups({ clock, storage, snapshots: { take }, replica: { confirm: (done) => done(1) } });

test('Backups: a resent request gets the same snapshot again, and a new request gets a new one', async (t) => {
  let taken = 0;
  let finish: () => void = () => {};
  const backups = backupsOf(await openOn(), async (): Promise<SnapshotPayload> => {
    const index = ++taken;
    await new Promise<void>((resolve) => {
      finish = resolve;
    });
    return { index, term: 1, configuration: new Uint8Array(), machine: new Uint8Array(9), logs: [] };
  });
  const indexes: number[] = [];
  const send = (request: string): void =>
    backups.serve(request, { type: 'backup', index: 0, offset: 0 }, (result) => {
      indexes.push(typeof result !== 'string' && result.type === 'backup-part' ? result.index : 0);
    });
  const over = () => new Promise((resolve) => setImmediate(resolve));
  for (let sent = 0; sent < 5; sent++) send('a 1');
  finish();
  await over();
  send('a 1');
  t.deepEqual(indexes, [1, 1]);
  send('b 1');
  finish();
  await over();
  t.is(indexes.at(-1), 2);
});

test('Backups: all requests that arrive while the server takes a snapshot share the next snapshot', async (t) => {
  let inFlight = 0;
  let most = 0;
  let index = 0;
  const backups = backupsOf(await openOn(), async (): Promise<SnapshotPayload> => {
    const parts = { term: 1, configuration: new Uint8Array(), machine: new Uint8Array(9), logs: [] };
    const taken = { index: ++index, ...parts };
    most = Math.max(most, ++inFlight);
    await new Promise((resolve) => setImmediate(resolve));
    inFlight--;
    return taken;
  });
  const send = (request: string): Promise<number> =>
    new Promise((resolve) => {
      backups.serve(request, { type: 'backup', index: 0, offset: 0 }, (result) =>
        resolve(typeof result !== 'string' && result.type === 'backup-part' ? result.index : 0),
      );
    });
  t.deepEqual(await Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map(send)), [1, 2, 2, 2, 2, 2]);
  t.deepEqual([await send('g'), await send('a'), await send('f')], [3, 1, 2]);
  t.is(most, 1);
});

test('Backups: the server holds the records until the backup has been idle for 30 s', async (t) => {
  const clock = new ManualClock();
  let holders = 0;
  const storage = {
    holdRecords: () => {
      holders += 1;
      return () => {
        holders -= 1;
      };
    },
    readRecords: async () => ({ records: [new Uint8Array(1)], times: [] }),
  };
  const log = { id: 7, name: 'a', guard: null, start: 0, count: 1, bytes: 1, chain: 0 };
  const parts = { configuration: new Uint8Array(), machine: new Uint8Array(9), logs: [log] };
  const backups = backupsOf(storage, async () => ({ index: 5, term: 1, ...parts }), clock);
  const send = (body: Parameters<Backups['serve']>[1]): Promise<string> =>
    new Promise((resolve) =>
      backups.serve('a', body, (result) => resolve(typeof result === 'string' ? result : result.type)),
    );
  const records = { type: 'backup-records', index: 5, log: 7, from: 0 } as const;
  t.is(await send(records), 'history-trimmed');
  t.is(await send({ type: 'backup', index: 0, offset: 0 }), 'backup-part');
  clock.advance(20_000);
  t.is(await send(records), 'records');
  clock.advance(20_000);
  t.deepEqual([holders, await send(records)], [1, 'records']);
  clock.advance(60_000);
  t.deepEqual([holders, await send(records)], [0, 'history-trimmed']);
});
