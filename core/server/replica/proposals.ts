/** Admission control for proposals: checks the cluster version, disk space and write backlog, then proposes to Raft. */

import { critical } from '../../base/assert.ts';
import type { Reason } from '../../base/codes.ts';
import { countReferences } from '../../base/counted-buffers.ts';
import { UNPERSISTED_BYTES_MAX } from '../../base/limits.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Command } from '../../state-machine/commands.ts';
import type { Storage } from '../../storage/interface.ts';
import { encodeCommand } from '../../wire/command-codec.ts';
import { commandGrowth, requiredClusterVersion } from '../../wire/traits.ts';
import type { Telemetry } from '../telemetry.ts';
import type { DiskAdmission } from './disk-admission.ts';
import type { EventLoop, ProposalResult, Proposer, ReplicatedState } from './interface.ts';
import type { Policy } from './policy.ts';

export interface ProposalsOptions {
  readonly raft: Raft;
  readonly policy: Policy;
  readonly diskAdmission: DiskAdmission;
  readonly storage: Storage;
  readonly telemetry: Telemetry;
  readonly replica: Pick<ReplicatedState, 'isStopping'>;
  readonly loop: EventLoop;
}

export class Proposals implements Proposer {
  readonly #options: ProposalsOptions;

  constructor(options: ProposalsOptions) {
    this.#options = options;
  }

  /** The committed cluster version. An uncommitted entry that raises it may still be truncated. */
  get version(): number {
    const { log, commitIndex } = this.#options.raft;
    return log.configurationAt(commitIndex).version;
  }

  propose(command: Command): ProposalResult {
    const { policy, telemetry, loop } = this.#options;
    if (requiredClusterVersion(command) > this.version) return { refused: 'version-too-low' };
    const result = this.#append(command);
    telemetry.proposed(typeof result === 'number');
    // Leadership is about to move to a voter with free space, so redirect the client instead of reporting a full disk.
    if (result === 'disk-full' && policy.hasHealthierSuccessor()) return { refused: 'no-leader' };
    if (typeof result !== 'number') return { refused: result };
    loop.schedule();
    return { index: result };
  }

  /** Returns the command's index, or the reason for a refusal, which is definite. */
  #append(command: Command): number | Reason {
    const { raft, diskAdmission, storage, replica } = this.#options;
    const growth = commandGrowth(command);
    if (replica.isStopping) return 'shutting-down';
    if (growth === true && storage.space !== 'ok') return 'disk-full';
    // Commands that do not grow the state may fill the queue twice as far, so that a release still finds room in it.
    if (storage.unpersistedBytes > (growth === false ? 2 : 1) * UNPERSISTED_BYTES_MAX) return 'disk-stalled';
    const data = encodeCommand(command);
    if (growth !== false && !diskAdmission.admit(data.length, growth === 'while-held')) return 'disk-full';
    countReferences(data);
    const index = critical(() => raft.propose('command', data));
    return typeof index === 'number' ? index : 'not-leader';
  }

  /** Appends a new cluster's first command. It comes from no client, and no limit applies to it. */
  bootstrap(files: number): void {
    this.#options.raft.propose('command', encodeCommand({ type: 'bootstrap', files }));
  }
}
