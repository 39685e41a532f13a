import test from 'ava';
import { DATA } from '#sim/world/server-process.ts';
import { Cluster, simulated } from './cluster.ts';

const QUEUES = Array.from({ length: 12 }, (_, number) => `queue-${number}`);

test('SnapshotSender: a follower catches up although each log is trimmed whenever it grows', async (t) => {
  const lag = await simulated(() => {
    const cluster = new Cluster(1, { latencyMs: [1, 3], syncMs: [0.5, 5], snapshotAfterEntries: 50 });
    cluster.pass(() => cluster.leader !== null);
    const away = cluster.followers[0] as (typeof cluster.followers)[number];
    for (const queue of QUEUES) {
      cluster.client(async (client) => {
        await client.logs.create(queue);
        for (;;) {
          const { offset } = await client.append(queue, 'x');
          if (offset > 10) await client.logs.trim(queue, offset - 10);
        }
      });
    }
    cluster.pass(() => false, 1_000);
    away.kill();
    cluster.pass(() => false, 1_000);
    const wanted = cluster.leader?.server?.inside.appliedIndex ?? 0;
    away.start();
    cluster.pass(() => (away.server?.inside.appliedIndex ?? 0) >= wanted, 5_000);
    return wanted - (away.server?.inside.appliedIndex ?? 0);
  });
  t.true(lag <= 0, `${lag} entries are missing after 5 s`);
});

test('SnapshotSender: a leader with corrupt records logs an error, and another server sends them', async (t) => {
  const errors: string[] = [];
  const lag = await simulated(() => {
    const log = (who: string, message: string) => {
      if (message.includes('damaged')) errors.push(`${who}: ${message}`);
    };
    const cluster = new Cluster(1, { latencyMs: [1, 3], syncMs: [0.5, 5], snapshotAfterEntries: 50, log });
    cluster.pass(() => cluster.leader !== null);
    const leader = cluster.leader as (typeof cluster.servers)[number];
    const away = cluster.followers[0] as (typeof cluster.followers)[number];
    away.kill();
    const writing = cluster.client(async (client) => {
      await client.logs.create('queue');
      for (let count = 0; count < 100; count++) await client.append('queue', 'x');
    });
    cluster.pass(() => writing.isDone);
    cluster.pass(() => false, 1_000);
    leader.disk.read(`${DATA}/files/queue`)?.fill(0, 50, 51);
    const wanted = leader.server?.inside.appliedIndex ?? 0;
    away.start();
    cluster.pass(() => (away.server?.inside.appliedIndex ?? 0) >= wanted, 5_000);
    return wanted - (away.server?.inside.appliedIndex ?? 0);
  });
  t.true(lag <= 0, `${lag} entries are missing after 5 s`);
  t.is(errors.length, 1);
  t.regex(errors[0] ?? '', /store\/.*\.data is damaged at offset 50: .*restore this node/);
});

test('Reads: a record that is damaged at the leader can soon be read from another server', async (t) => {
  const { text, refusals } = await simulated(() => {
    const cluster = new Cluster(1, { latencyMs: [1, 3], syncMs: [0.5, 5], snapshotAfterEntries: 50 });
    cluster.pass(() => cluster.leader !== null);
    const leader = cluster.leader as (typeof cluster.servers)[number];
    const writing = cluster.client(async (client) => {
      await client.logs.create('queue');
      for (let count = 0; count < 100; count++) await client.append('queue', 'x');
    });
    cluster.pass(() => writing.isDone);
    cluster.pass(() => false, 1_000);
    leader.disk.read(`${DATA}/files/queue`)?.fill(0, 0, 1);
    const read = { text: '', refusals: 0 };
    const reading = cluster.client(async (client) => {
      while (read.text === '' && read.refusals < 100) {
        try {
          read.text = (await client.read('queue')).records[0]?.text ?? 'nothing';
        } catch {
          read.refusals++;
        }
      }
    });
    cluster.pass(() => reading.isDone);
    return read;
  });
  t.is(text, 'x');
  t.true(refusals > 0, 'it was not damaged');
});

test('SnapshotReceiver: a follower whose files are ahead of every snapshot still forms a majority with the new leader', async (t) => {
  const isServed = await simulated(() => {
    const cluster = new Cluster(1, { latencyMs: [5, 8], syncMs: [0.5, 2], snapshotAfterEntries: 50 });
    cluster.pass(() => cluster.leader !== null);
    const leader = cluster.leader as (typeof cluster.servers)[number];
    const [away, other] = cluster.followers as [typeof leader, typeof leader];
    away.kill();
    const writing = cluster.client(async (client) => {
      for (const log of [...QUEUES, 'first']) {
        await client.logs.create(log);
        for (let count = 0; count < 5; count++) await client.append(log, 'x');
      }
    });
    cluster.pass(() => writing.isDone);
    const { id = 0 } = leader.server?.inside.machine.log('first') ?? {};
    away.start();
    cluster.pass(() => away.storage?.fileState(id)?.count === 5);
    t.is(away.server?.inside.appliedIndex, 0, 'it has records of a snapshot, and not yet the snapshot');
    leader.kill();
    other.kill();
    other.start();
    cluster.pass(() => cluster.leader !== null, 5_000);
    return cluster.leader !== null;
  });
  t.true(isServed);
});
