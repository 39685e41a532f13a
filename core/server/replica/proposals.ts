/** Admission control for proposals: checks the cluster version, disk space and write backlog, then proposes to Raft. */

import { critical } from '../../base/assert.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Command } from '../../state-machine/commands.ts';
import type { Storage } from '../../storage/interface.ts';
import { encodeCommand } from '../../wire/command-codec.ts';
import { commandGrowth, requiredClusterVersion } from '../../wire/traits.ts';
import type { Telemetry } from '../telemetry.ts';
import { admit } from './admission.ts';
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
    const { raft, policy, diskAdmission, storage, telemetry, loop, replica } = this.#options;
    if (requiredClusterVersion(command) > this.version) return { refused: 'version-too-low' };
    const growth = commandGrowth(command);
    const growing = growth !== false;
    const space = growth !== true || policy.majorityHasRoom() ? 'ok' : 'low';
    const { unpersistedBytes } = storage;
    let refused = admit(growing, { space, unpersistedBytes, stopping: replica.isStopping });
    const data = refused === null ? encodeCommand(command) : null;
    if (growing && data !== null && !diskAdmission.admits(data.length, growth === 'while-held'))
      refused = 'disk-full';
    const index = data === null || refused !== null ? null : critical(() => raft.propose('command', data));
    telemetry.proposed(typeof index === 'number');
    // Leadership is about to move to a voter with free space, so redirect the client instead of reporting a full disk.
    if (refused === 'disk-full' && policy.hasHealthierSuccessor()) return { refused: 'no-leader' };
    if (refused !== null) return { refused };
    if (typeof index !== 'number') return { refused: 'not-leader' };
    loop.schedule();
    return { index };
  }

  /** Appends a new cluster's first command. It comes from no client, and no limit applies to it. */
  bootstrap(files: number): void {
    this.#options.raft.propose('command', encodeCommand({ type: 'bootstrap', files }));
  }
}
