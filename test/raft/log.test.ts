import test from 'ava';
import { encodeConfiguration } from '#core/raft/configuration.ts';
import { RaftLog } from '#core/raft/log.ts';

const named = (clusterName: string) => ({ clusterId: '', clusterName, version: 1, members: [] });

test('RaftLog: compacting keeps the configuration at the snapshot, and any later one', (t) => {
  const entries = ['first', 'second'].map((name, at) => ({
    ...({ index: at + 1, term: 1, type: 'configuration' } as const),
    data: encodeConfiguration(named(name)),
  }));
  const log = new RaftLog({ snapshotIndex: 0, snapshotTerm: 0, configuration: named('none'), entries });
  log.compact(1);
  t.deepEqual([log.configurationAt(1), log.configuration], [named('first'), named('second')]);
  log.compact(2);
  t.deepEqual(log.configuration, named('second'));
});

test('RaftLog: fittingFrom finds the newest entries that fit into a given amount of memory', (t) => {
  const entries = [1, 2, 3, 4].map((index) => ({
    ...({ index, term: 1, type: 'no-op' } as const),
    data: new Uint8Array(),
  }));
  const log = new RaftLog({ snapshotIndex: 0, snapshotTerm: 0, configuration: named('none'), entries });
  t.is(log.fittingFrom(3, 0), 3);
  t.is(log.fittingFrom(3, Number.POSITIVE_INFINITY), 0);
  const some = log.fittingFrom(3, 700);
  t.true(some > 0 && some < 3);
  log.compact(2);
  t.is(log.fittingFrom(4, Number.POSITIVE_INFINITY), 2);
  t.is(log.fittingFrom(2, Number.POSITIVE_INFINITY), 2);
  log.truncateFrom(4);
  log.append({ index: 4, term: 2, type: 'command', data: new Uint8Array(1_000) });
  t.deepEqual(
    [1_299, 1_300, 1_600].map((bytes) => log.fittingFrom(4, bytes)),
    [4, 3, 2],
  );
  log.install({ index: 9, term: 3, configuration: named('none') });
  log.append({ index: 10, term: 3, type: 'command', data: new Uint8Array(50) });
  t.deepEqual(
    [349, 350].map((bytes) => log.fittingFrom(10, bytes)),
    [10, 9],
  );
});
