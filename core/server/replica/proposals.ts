/** The way of a command into the leader's log: the leader checks whether it may admit the command, then appends it. */

import { critical } from '../../base/assert.ts';
import type { Reason } from '../../base/codes.ts';
import type { Raft } from '../../raft/raft.ts';
import type { Command } from '../../state-machine/commands.ts';
import type { Storage } from '../../storage/interface.ts';
import { encodeCommand, versionOf } from '../../wire/command-codec.ts';
import type { Telemetry } from '../telemetry.ts';
import { admit } from './admission.ts';
import type { Room } from './disk-admission.ts';
import type { Policy } from './policy.ts';

/** The command's index in the log, or the reason why the leader refused it. */
export type Proposed = { readonly index: number } | { readonly refused: Reason };

export interface ProposalsOptions {
  readonly raft: Raft;
  readonly policy: Policy;
  readonly room: Room;
  readonly storage: Storage;
  readonly telemetry: Telemetry;
  readonly isStopping: () => boolean;
}

export class Proposals {
  readonly #options: ProposalsOptions;

  constructor(options: ProposalsOptions) {
    this.#options = options;
  }

  /**
   * The cluster version. A raised version counts only once it is committed: until then the entry that raises it may
   * vanish.
   */
  get version(): number {
    const { log, commitIndex } = this.#options.raft;
    return log.configurationAt(commitIndex).version;
  }

  propose(command: Command, growing: boolean): Proposed {
    const { raft, policy, room, storage, telemetry, isStopping } = this.#options;
    if (versionOf(command) > this.version) return { refused: 'version-too-low' };
    const space = !growing || policy.majorityHasRoom() ? 'ok' : 'low';
    const { unpersistedBytes } = storage;
    let refused = admit(growing, { space, unpersistedBytes, stopping: isStopping() });
    const data = refused === null ? encodeCommand(command) : null;
    if (growing && data !== null && !room.admits(data.length)) refused = 'disk-full';
    const index = data === null || refused !== null ? null : critical(() => raft.propose('command', data));
    telemetry.proposed(typeof index === 'number');
    // Another voter has room on its disk and is about to lead. So the client is told to look for the leader, not that a
    // disk is full.
    if (refused === 'disk-full' && policy.knowsBetterDisk()) return { refused: 'no-leader' };
    if (refused !== null) return { refused };
    return typeof index === 'number' ? { index } : { refused: 'not-leader' };
  }

  /** Appends a new cluster's first command. It comes from no client, and no limit applies to it. */
  bootstrap(files: number): void {
    this.#options.raft.propose('command', encodeCommand({ type: 'bootstrap', files }));
  }
}
