/**
 * The state that a server starts with: what its data directory holds, or the first entry of a cluster that it founds.
 *
 * Data that cannot be decoded here was written wrongly, since the disk's own checksums were right. So an assertion ends
 * the process.
 */

import { assert } from '../../base/assert.ts';
import type { Entropy } from '../../base/ports.ts';
import { type Configuration, decodeConfiguration, encodeConfiguration } from '../../raft/configuration.ts';
import { Raft } from '../../raft/raft.ts';
import type { HardState, LogEntry } from '../../raft/types.ts';
import { Machine } from '../../state-machine/machine.ts';
import type { Recovered } from '../../storage/interface.ts';
import { decodeMachine } from '../../wire/snapshot-codec.ts';
import { timingFor } from './timing.ts';

/** The newest configuration in a data directory, or null if the directory is new. */
export function storedConfiguration({ snapshot, entries }: Recovered): Configuration | null {
  const newest = entries.findLast((entry) => entry.type === 'configuration')?.data ?? snapshot?.configuration;
  if (newest === undefined) return null;
  const decoded = decodeConfiguration(newest);
  assert(decoded.ok, 'a configuration that was written cannot be read');
  return decoded.value;
}

/** The first entry of a cluster's log. The founder writes it before any other server has a log. */
export function foundingEntry(configuration: Configuration): LogEntry {
  return { index: 1, term: 1, type: 'configuration', data: encodeConfiguration(configuration) };
}

/** The hard state that goes with the founding entry. No server can have voted in term 1. */
export const FOUNDING_STATE: HardState = { term: 1, votedFor: null, commitIndex: 0 };

/** The state machine as of the snapshot; without one, an empty machine. */
export function snapshotMachine({ snapshot }: Recovered): Machine {
  if (snapshot === null) return new Machine();
  const decoded = decodeMachine(snapshot.machine);
  assert(decoded.ok, () => `the snapshot at ${snapshot.index} cannot be read`);
  return Machine.fromImage(decoded.value);
}

/** The configuration as of the snapshot, or null without one. */
function snapshotConfiguration({ snapshot }: Recovered): Configuration | null {
  if (snapshot === null) return null;
  const decoded = decodeConfiguration(snapshot.configuration);
  assert(decoded.ok, () => `the configuration of the snapshot at ${snapshot.index} cannot be read`);
  return decoded.value;
}

/**
 * Raft in the state in which this server stopped. If the server has just founded a cluster, the log holds only
 * `founding`.
 */
export function recoveredRaft(options: {
  readonly node: string;
  readonly recovered: Recovered;
  readonly founding: LogEntry | null;
  readonly clusterId: string;
  readonly clusterName: string;
  /** The highest cluster version that this program supports. */
  readonly versionMax: number;
  readonly entropy: Entropy;
  readonly now: number;
}): Raft {
  const { node, recovered, founding, clusterId, clusterName, versionMax, entropy, now } = options;
  const { snapshot, storageId } = recovered;
  return new Raft({
    self: { node, storageId },
    versionMax,
    entropy,
    now,
    configuration: snapshotConfiguration(recovered) ?? {
      clusterId,
      clusterName,
      // The oldest version: this server must write nothing newer until its log names a newer version.
      version: 1,
      members: [],
    },
    snapshotIndex: snapshot?.index ?? 0,
    snapshotTerm: snapshot?.term ?? 0,
    hardState: founding === null ? recovered.hardState : FOUNDING_STATE,
    entries: founding === null ? recovered.entries : [founding],
    timing: timingFor({ roundTripMs: 0, loopLagMs: 0, syncP99Ms: 0 }),
  });
}
