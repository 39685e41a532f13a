import test from 'ava';
import { encodeConfiguration } from '#core/raft/configuration.ts';
import type { LogEntry } from '#core/raft/types.ts';
import { foundingEntry, replayBacklog, storedConfiguration } from '#core/server/replica/initial-state.ts';
import type { Command, Operation } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { encodeCommand } from '#core/wire/command-codec.ts';
import { encodeMachine } from '#core/wire/snapshot-codec.ts';
import { FaultyFileSystem } from '../../support/faulty-file-system.ts';
import { same } from '../../support/same.ts';
import { abandonedClock, openTest, writeDurably } from '../../support/storage-kit.ts';

const CLUSTER = { clusterId: '1'.repeat(32), clusterName: 'bramble', version: 4, members: [] };
const LAST = 20;
const RAISED_AT = 7;

function commandAt(index: number): Command {
  if (index === 2) return { type: 'open-session', nonce: 'a'.repeat(32), profile: 'default' };
  const operation: Operation =
    index === 3
      ? { type: 'create-log', log: 'bulk', guard: null }
      : { type: 'append', log: 'bulk', fence: null, data: new Uint8Array(1_000_000).fill(index) };
  return { type: 'request', session: 1, sequence: index, answeredBelow: index, operation, unresponsive: [] };
}

function entryAt(index: number): LogEntry {
  if (index === 1) return foundingEntry(CLUSTER);
  if (index === RAISED_AT) return { ...foundingEntry({ ...CLUSTER, version: 5 }), index };
  return { index, term: 1, type: 'command', data: encodeCommand(commandAt(index)) };
}

for (const { snapshotAt, commitIndex, replayedTo } of [
  { snapshotAt: 4, commitIndex: LAST, replayedTo: LAST - 1 },
  { snapshotAt: 0, commitIndex: 9, replayedTo: 9 },
]) {
  test(`replayBacklog: applies a long log's older entries from the disk, at most up to commit index ${commitIndex}`, async (t) => {
    const options = { fileSystem: new FaultyFileSystem(), clock: abandonedClock, segmentBytes: 4_000_000 };
    const first = await openTest('/data', options);
    const machine = new Machine();
    for (let index = 1; index <= LAST; index++) {
      const entry = entryAt(index);
      const hardState = { term: 1, votedFor: null, commitIndex: Math.min(commitIndex, index - 1) };
      await writeDurably(first, { hardState, entries: [entry] });
      if (entry.type === 'command' && index <= replayedTo)
        first.applyFiles(machine.apply({ index, term: 1, command: commandAt(index) }).files);
      if (index !== snapshotAt) continue;
      const image = machine.image();
      const head = { index, term: 1, configuration: encodeConfiguration(CLUSTER), logs: image.logs };
      await first.saveSnapshot({ ...head, machine: encodeMachine(image) });
    }
    const { logBytes } = first;
    await first.close();

    const second = await openTest('/data', { ...options, streams: true });
    t.is(storedConfiguration(second.recovered)?.version, 5);
    const replayed = await replayBacklog(second, abandonedClock);
    t.deepEqual([replayed?.index, replayed?.configuration?.version], [replayedTo, 5]);
    same(
      t,
      encodeMachine((replayed?.takeMachine() ?? new Machine()).image()),
      encodeMachine(machine.image()),
    );
    t.deepEqual(
      [second.recovered.entries[0]?.index, second.recovered.entries.at(-1)?.index],
      [replayedTo + 1, LAST],
    );
    t.is(second.logBytes, logBytes);
    t.is(second.fileState(1)?.chain, machine.log('bulk')?.chain);
    await second.close();
  });
}
