// Three real servers on ext4 images repair each other's damaged records after a power cut. Needs root, for the mounts.

import * as fs from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { Client } from '#core/index.ts';
import { localServer } from '../../lab/local/servers.ts';
import { Card } from '../support/card.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { bramble, eventually, freePort } from '../support/processes.ts';

const TEXTS = Array.from({ length: 300 }, (_, at) => `reading ${String(at).padStart(3, '0')}\n`);
/** The size of an index's header, and of an entry that has a time, and where in the entry the time begins. */
const [HEADER_BYTES, ENTRY_BYTES, TIME_AT] = [64, 20, 12];

function flipBit(path: string, at: number): void {
  const byte = fs.readFileSync(path).readUInt8(at) ^ 1;
  const descriptor = fs.openSync(path, 'r+');
  fs.writeSync(descriptor, Uint8Array.of(byte), 0, 1, at);
  fs.fsyncSync(descriptor);
  fs.closeSync(descriptor);
}

/** The data file and the index of the log. */
function recordFiles({ dataDir }: Member): [data: string, index: string] {
  const { ino } = fs.statSync(join(dataDir, 'files/readings'));
  const paths = fs.readdirSync(join(dataDir, 'store')).map((name) => join(dataDir, 'store', name));
  const data = paths.find((path) => fs.statSync(path).ino === ino) as string;
  return [data, data.replace(/data$/, 'index')];
}

const contents = (member: Member): string[] =>
  recordFiles(member).map((path) => fs.readFileSync(path, 'hex'));

const timedRecords = async (client: Client): Promise<unknown[]> =>
  (await client.read('readings')).records.map(({ text, time }) => [text, time]);

test('with other damage on each server and a power cut of all, locks work and every server repairs itself', async (t) => {
  const cards = [1, 2, 3].map(() => new Card(t, { sizeMiB: 256 }));
  const cluster = await Cluster.start(t, 0);
  for (const [at, { path }] of cards.entries())
    cluster.members.push({
      ...localServer(path, `n${at + 1}`, await freePort()),
      relay: null,
      running: null,
    });
  const boot = () =>
    Promise.all(
      cluster.members.map((member, at) => {
        cluster.run = { environment: (cards[at] as Card).environment };
        return cluster.launch(member);
      }),
    );
  await boot();
  const client = await cluster.connect();
  await client.logs.create('readings');
  for (const text of TEXTS) await client.append('readings', text);
  const records = await timedRecords(client);
  // A snapshot must cover the records, or else the replay of the WAL would rewrite them.
  const filler = 'x'.repeat(60_000);
  for (let bytes = 0; bytes < 68 * 2 ** 20; bytes += 16 * filler.length)
    await Promise.all(Array.from({ length: 16 }, () => client.kv.put('filler', filler)));
  const hasSnapshot = ({ dataDir }: Member) =>
    fs
      .readdirSync(join(dataDir, 'snapshots'), { withFileTypes: true })
      .some(
        (entry) =>
          entry.isFile() &&
          entry.name.endsWith('.snapshot') &&
          Number.parseInt(entry.name, 10) > TEXTS.length,
      );
  await eventually(() => cluster.members.every(hasSnapshot), 'every server has taken a snapshot');
  const intact = cluster.members.map(contents);

  for (const [at, member] of cluster.members.entries()) {
    const [data, index] = recordFiles(member);
    flipBit(data, (10 + 100 * at) * (TEXTS[0] as string).length);
    flipBit(index, HEADER_BYTES + (50 + 100 * at) * ENTRY_BYTES + TIME_AT);
  }
  await Card.cutPower(...cards);
  await boot();
  await (await client.lock('any')).release();
  const isWhole = (member: Member, at: number) => contents(member).join() === intact[at]?.join();
  await eventually(() => cluster.members.every(isWhole), 'every server has its records and times again');
  t.deepEqual(await timedRecords(client), records);
  for (const { dataDir } of cluster.members) t.notRegex(fs.readdirSync(dataDir).join(), /damaged-/);

  const run = (...args: string[]) => bramble(t, args, { environment: cluster.environment });
  // A check that is still in progress could find the next damage before the command does.
  await client.checkDisks();
  flipBit(recordFiles(cluster.member('n2'))[0], 0);
  const check = await run('check-disks');
  t.is(check.code, 0, check.stderr);
  t.regex(check.stdout.toString(), /^n2 +[1-9]\d* +0 +0$/m);
  await Card.cutPower(...cards);
  await boot();
  const status = (await run('status')).stdout.toString();
  for (const { id } of cluster.members) t.regex(status, new RegExp(`the disk of ${id} has lost data`));
});
