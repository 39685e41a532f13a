// Real servers keep serving when their links or disks become slow. The delays come from outside bramble: a relay holds
// back the datagrams, and strace the syncs.

import test from 'ava';
import { SEPARATE_SYNCS } from '../../bench/slow-syncs.ts';
import { Cluster } from '../support/cluster.ts';
import { bramble, startProgram } from '../support/processes.ts';

const WRITES = 10;
const CASES = [
  { title: 'one server is 250 ms away', roundTripMs: 250, isOneDistant: true },
  ...[200, 600, 2_000].map((roundTripMs) => ({ title: `round trips take ${roundTripMs} ms`, roundTripMs })),
  ...[700, 2_000, 3_000].map((syncMs) => ({ title: `syncs take ${syncMs} ms`, syncMs })),
].map((each) => ({ roundTripMs: 0, syncMs: 0, isOneDistant: false, ...each }));

for (const { title, roundTripMs, syncMs, isOneDistant } of CASES) {
  test.serial(`${title}: all writes succeed, also after the leader has died`, async (t) => {
    t.timeout(600_000);
    const run = { environment: { NODE_OPTIONS: `--import=${SEPARATE_SYNCS}` } };
    const cluster = await Cluster.start(t, 3, { relayed: true, run });
    const client = await cluster.connect(120_000);
    await client.kv.put('key', 'value');
    const first = await cluster.leader(client);
    let { term } = await client.status();
    const distant = cluster.members.find((member) => member !== first);
    cluster.delayMs = (a, b) => (!isOneDistant || a === distant || b === distant ? roundTripMs / 2 : 0);
    for (const { running } of syncMs === 0 ? [] : cluster.members) {
      const delay = [
        '-e',
        'trace=fdatasync,fsync',
        '-e',
        `inject=fdatasync,fsync:delay_exit=${syncMs * 1_000}`,
      ];
      await startProgram(t, 'strace', [
        '-f',
        '-o',
        '/dev/null',
        ...delay,
        '-p',
        `${running?.child.pid}`,
      ]).errorLine(/attached/);
    }
    const write = async (when: string): Promise<void> => {
      const startedAt = performance.now();
      await client.kv.put('key', 'value');
      const firstMs = Math.round(performance.now() - startedAt);
      for (let count = 1; count < WRITES; count++) await client.kv.put('key', 'value');
      const before = term;
      ({ term } = await client.status());
      t.log(`${when}: the first write took ${firstMs} ms, and the term rose by ${term - before}`);
    };
    await write('all alive');
    await cluster.kill(await cluster.leader(client));
    await write('leader killed');
    for (const command of ['status', 'doctor']) {
      const { environment } = cluster;
      const { stdout } = await bramble(t, [command], { environment });
      t.regex(String(stdout), /the cluster is slow.*TTL of at least \d+ s/s);
    }
  });
}
