// Logs that change while a backup copies them.

import test from 'ava';
import { utf8Text } from '#core/base/bytes.ts';
import type { LogInfo } from '#core/state-machine/commands.ts';
import { decodeSnapshotPayload } from '#core/wire/peer-codec.ts';
import { copyLogs } from '#node-manager/backup/backup.ts';
import { inCluster } from '../../support/simulated.ts';

test('copyLogs: fails for a deleted and recreated log if the server has not pinned the old one', (t) =>
  inCluster(async ({ a: client }) => {
    const fill = async (log: string, texts: readonly string[]): Promise<void> => {
      await client.logs.create(log);
      for (const text of texts) await client.append(log, text);
    };
    for (const log of ['same', 'other', 'shorter', 'trimmed']) await fill(log, ['a', 'b', 'c']);
    await client.logs.trim('trimmed', 1);
    const logs = new Map((await client.logs.list()).map((log) => [log.name, log]));
    for (const log of ['other', 'shorter', 'trimmed']) await client.logs.delete(log);
    for (const log of ['other', 'trimmed']) await fill(log, ['a', 'b', 'x']);
    await fill('shorter', ['a']);
    await client.append('same', 'd');

    const copied: string[] = [];
    const copy = (log: string): Promise<number> =>
      copyLogs(
        client,
        { index: 0, logs: [logs.get(log) as LogInfo] },
        async (data) => void copied.push(Buffer.from(data).toString()),
      );
    t.is(await copy('same'), 3);
    t.deepEqual(copied, ['a', 'b', 'c']);
    for (const log of ['other', 'shorter', 'trimmed']) {
      await t.throwsAsync(copy(log), {
        message: `Cannot back up log "${log}": it was deleted, and possibly recreated, during the backup`,
      });
    }
  }));

test('copyLogs: a log that is trimmed, deleted or replaced during the backup is copied as it was', (t) =>
  inCluster(async ({ a: client }) => {
    const names = ['deleted', 'replaced', 'trimmed'];
    for (const log of names) {
      await client.logs.create(log);
      for (const text of ['a', 'b', 'c']) await client.append(log, text);
      await client.logs.trim(log, 1);
    }
    const payload = decodeSnapshotPayload(await client.state());
    if (!payload.ok) return t.fail(payload.problem);
    // Another backup that begins meanwhile must not affect this one.
    await client.append('trimmed', 'd');
    await client.state();
    await client.logs.trim('trimmed', 3);
    for (const log of ['deleted', 'replaced']) await client.logs.delete(log);
    await client.logs.create('replaced');
    await client.append('replaced', 'x');

    const copied: string[] = [];
    const logs = payload.value.logs.filter(({ name }) => names.includes(name));
    await copyLogs(
      client,
      { index: payload.value.index, logs },
      async (data) => void copied.push(`${utf8Text(data)}`),
    );
    t.deepEqual(copied, ['b', 'c', 'b', 'c', 'b', 'c']);
  }));
