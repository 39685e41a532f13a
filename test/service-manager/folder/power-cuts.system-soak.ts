// Three nodes lose their power at once, again and again, under services that write in five styles.

import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { connect } from '#core/index.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { writeFirstMark } from '#service-manager/folder/markers.ts';
import { readHead } from '#service-manager/folder/replay.ts';
import { readLifeCycles } from '#service-manager/status/life-cycle-facts.ts';
import { localServer, serverArguments } from '../../../lab/local/servers.ts';
import { readCopies, Service, writeFiles } from '../../cli/folder/support.ts';
import { programFor } from '../../support/build.ts';
import { Card } from '../../support/card.ts';
import { eventually, freePort, startProgram } from '../../support/processes.ts';
import { isSearch } from '../../support/scale.ts';

const CUTS = isSearch ? 30 : 10;
const SAVE_INTERVAL_MS = 2_000;

const repeat = (write: string): string => `while :; do n=$((n + 1)); ${write}; sleep 0.4; done`;
/** Each keeps changing the file `data`. */
const STYLES = {
  overwrite: repeat('echo $$ $n >data'),
  rename: repeat('echo $$ $n >draft; mv draft data'),
  recreate: repeat('rm -f data; echo $$ $n >data'),
  'recreate-and-sync-another': repeat('rm -f data; echo $$ $n >data; echo >>other; sync other'),
  sqlite: `exec python3 -ISc 'import sqlite3, time
db = sqlite3.connect("data", isolation_level=None)
assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
db.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; CREATE TABLE IF NOT EXISTS t (a)")
while True: db.execute("INSERT INTO t VALUES (1)"); time.sleep(0.4)'`,
};

test(`in ${CUTS} power cuts, no service starts with an empty file that the save has, unless that is reported`, async (t) => {
  t.timeout(30 * 60_000);
  const program = await programFor();
  const cards = [new Card(t), new Card(t), new Card(t)];
  const servers = await Promise.all(
    cards.map(async ({ path }, index) => localServer(path, `n${index + 1}`, await freePort())),
  );
  const addresses = servers.map(({ address }) => address);
  const start = (card: Card, args: string[], folder = card.path) =>
    startProgram(t, program, args, {
      folder,
      environment: { ...card.environment, BRAMBLE_INSECURE: '1', BRAMBLE_SERVERS: addresses.join() },
    });
  const services = Object.entries(STYLES).map(([name, script], index) => {
    const card = cards[index % cards.length]!;
    return { name, script, card, path: join(card.path, name), counts: { emptied: 0, startedEmpty: 0 } };
  });
  for (const { name, path } of services) {
    writeFiles(path, { settings: 'x' });
    await writeFirstMark(new LocalFolder(path, []), { name, mayBeEmpty: false });
  }

  for (let cut = 0; cut <= CUTS; cut++) {
    await Promise.all(
      servers.map((server, index) =>
        start(cards[index]!, serverArguments(server, servers)).line(/listening/),
      ),
    );
    const client = await connect({ servers: addresses, insecure: true, timeoutMs: 60_000 });
    t.teardown(() => client.close());
    const resume = async ({ name, script, card, path, counts }: (typeof services)[number]): Promise<void> => {
      const what = `${name} after cut ${cut}`;
      // Spares the wait for the dead holder's lease.
      if (cut > 0) await client.locks.forceRelease(name);
      const saved = cut > 0 && (await new Service(t, client, name).saved()).data;
      const data = join(path, 'data');
      const wasEmptied = Boolean(saved) && existsSync(data) && readFileSync(data).length === 0;
      const flags = ['--folder', path, '--ttl', '60s', '--save-interval', `${SAVE_INTERVAL_MS}ms`];
      const command = ['sh', '-c', `echo found $(wc -c <data); ${script}`];
      const holder = start(card, ['elect', name, ...flags, '--', ...command], path);
      const startsEmpty = (await holder.line(/^found/)) === 'found 0' && Boolean(saved);
      const facts = (await readLifeCycles(client, [])).find((each) => each.name === name);
      const reported = facts?.newerFiles.map((files) => files.path).join() ?? '';
      if (startsEmpty) t.regex(reported, /salvaged-1\/data/, what);
      else if (wasEmptied) t.regex(reported, /damaged-1/, what);
      else if (name === 'sqlite') t.is(reported, '', what);
      counts.emptied += Number(wasEmptied);
      counts.startedEmpty += Number(startsEmpty);
      for (const copy of Object.keys(readCopies(path)))
        rmSync(join(path, '.bramble', copy), { recursive: true });
      const { revision } = await readHead(client, name);
      const hasSaved = async () => (await readHead(client, name)).revision > revision || sleep(300, false);
      await eventually(hasSaved, `${what} is saved`);
    };
    await Promise.all(services.map(resume));
    await client.close();
    await sleep((cut / CUTS) * SAVE_INTERVAL_MS);
    await Card.cutPower(...cards);
  }
  for (const { name, counts } of services) t.log(name, JSON.stringify(counts));
  t.true(
    services.some(({ counts }) => counts.emptied > counts.startedEmpty),
    'a save has replaced an emptied file',
  );
});
