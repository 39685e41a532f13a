/**
 * A server's initial state: recovered from its data directory, or the first entry of a cluster that it bootstraps.
 *
 * The storage has already verified checksums, so data that cannot be decoded here was written incorrectly and fails an
 * assertion.
 */

import { assert } from '../../base/assert.ts';
import { StreamReader } from '../../base/byte-streams.ts';
import { CLUSTER_VERSION } from '../../base/cluster-version.ts';
import { UNWRITTEN_RECORDS_MAX } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import { atOnce } from '../../base/steps.ts';
import { type Configuration, decodeConfiguration, encodeConfiguration } from '../../raft/configuration.ts';
import { Raft } from '../../raft/raft.ts';
import type { HardState, LogEntry } from '../../raft/types.ts';
import { Machine } from '../../state-machine/machine.ts';
import type { Backlog, Recovered, Storage } from '../../storage/interface.ts';
import { decodeCommand } from '../../wire/command-codec.ts';
import { decodeMachine, readMachine } from '../../wire/snapshot-codec.ts';
import type { Replayed, ServerOptions } from '../server-options.ts';
import { nextTurn } from './snapshots/capture.ts';
import { timingFor } from './timing.ts';

/** The newest configuration in a data directory, or null if the directory is new. */
export function storedConfiguration({
  snapshot,
  backlog,
  entries,
}: Pick<Recovered, 'snapshot' | 'backlog' | 'entries'>): Configuration | null {
  const entry = entries.findLast(({ type }) => type === 'configuration') ?? backlog?.configuration;
  const newest = entry?.data ?? snapshot?.configuration;
  return newest === undefined ? null : readConfiguration(newest);
}

function readConfiguration(bytes: Uint8Array): Configuration {
  const decoded = decodeConfiguration(bytes);
  assert(decoded.ok, 'a stored configuration cannot be decoded');
  return decoded.value;
}

/** The first entry of a cluster's log. The bootstrapping server writes it before any other server has a log. */
export function foundingEntry(configuration: Configuration): LogEntry {
  return { index: 1, term: 1, type: 'configuration', data: encodeConfiguration(configuration) };
}

/** The hard state that is stored with the cluster's first entry. No server can have voted in term 1. */
export const FOUNDING_STATE: HardState = { term: 1, votedFor: null, commitIndex: 0 };

/** The state machine as of the snapshot; without one, an empty machine. */
export function snapshotMachine({ snapshot }: Recovered): Machine {
  if (snapshot === null) return new Machine();
  const decoded = decodeMachine(snapshot.machine);
  assert(decoded.ok, () => `the snapshot at index ${snapshot.index} cannot be decoded`);
  return Machine.fromImage(decoded.value);
}

/** The configuration as of the snapshot, or null without one. */
function snapshotConfiguration({ snapshot }: Recovered): Configuration | null {
  return snapshot && readConfiguration(snapshot.configuration);
}

/** How often a replay polls whether the record files have caught up. */
const POLL_MS = 20;

function takeOnce<T>(value: T): () => T | undefined {
  const remaining = [value];
  return remaining.pop.bind(remaining);
}

/** Loads the snapshot's state, streaming it from the disk. */
export async function backlogMachine(backlog: Backlog): Promise<Machine> {
  const input = new StreamReader(backlog.stateBytes);
  const steps = readMachine(input);
  let step = steps.next();
  await backlog.readState((chunk) => {
    input.push(chunk);
    while (step.done !== true && !input.isStarved) step = steps.next();
  });
  assert(step.done === true, 'the snapshot cannot be decoded');
  return atOnce(Machine.load(step.value));
}

/**
 * Loads the snapshot and applies the backlog, streaming both from the disk, because a large state and a long log may
 * not fit in memory together. Returns null if the storage has no backlog.
 */
export async function replayBacklog(storage: Storage, clock: Clock): Promise<Replayed | null> {
  const { snapshot, backlog } = storage.recovered;
  if (backlog === undefined) return null;
  const machine = snapshot === null ? new Machine() : await backlogMachine(backlog);
  let { index, term } = snapshot ?? { index: 0, term: 0 };
  let configuration = snapshotConfiguration(storage.recovered);
  storage.setRetentionSource({ keep: (log) => machine.keeps.get(log) });
  // Only stop waiting on a fatal storage error. The server reports the error later, when it registers its own listener.
  let hasFailed = false;
  storage.onFatal(() => {
    hasFailed = true;
  });
  const areFilesBehind = (): boolean =>
    storage.unpersistedBytes > 0 || storage.unwrittenRecordCount >= UNWRITTEN_RECORDS_MAX;
  await backlog.readEntries(async (entries) => {
    for (const entry of entries) {
      assert(entry.index === index + 1, () => `entry ${entry.index} does not follow ${index}`);
      ({ index, term } = entry);
      if (entry.type === 'configuration') configuration = readConfiguration(entry.data);
      if (entry.type !== 'command') continue;
      const decoded = decodeCommand(entry.data);
      assert(decoded.ok, () => `entry ${index} cannot be decoded`);
      storage.applyFiles(machine.apply({ index, term, command: decoded.value }).files, index);
      // Wait for the record files, except on a full disk: the deletion that frees space may be among the next entries.
      while (areFilesBehind() && storage.space !== 'full' && !hasFailed)
        await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
    }
    // Yield to the event loop, so that timers and the garbage collector can run.
    await nextTurn(clock);
  });
  return { takeMachine: takeOnce(machine), index, term, configuration };
}

/**
 * Restores Raft from the recovered state. If the server has just bootstrapped a cluster, the log holds only `founding`.
 */
export function recoveredRaft(options: ServerOptions): Raft {
  const { node, founding, clusterId, clusterName, versionMax = CLUSTER_VERSION, entropy } = options;
  const { recovered } = options.storage;
  const { storageId } = recovered;
  const snapshot = options.replayed ?? recovered.snapshot;
  return new Raft({
    self: { node, storageId },
    versionMax,
    entropy,
    now: options.clock.now(),
    configuration: options.replayed?.configuration ??
      snapshotConfiguration(recovered) ?? {
        clusterId,
        clusterName,
        // The lowest version. The log's first entry names the real one.
        version: 1,
        members: [],
      },
    snapshotIndex: snapshot?.index ?? 0,
    snapshotTerm: snapshot?.term ?? 0,
    hardState: founding === null ? recovered.hardState : FOUNDING_STATE,
    entries: founding === null ? recovered.entries : [founding],
    timing: timingFor({ roundTripMs: 0, linkMs: 0, lagMs: 0, syncP99Ms: 0, syncMs: 0 }),
  });
}
