/**
 * A client that takes backups continuously under load and faults. Each backup must be a consistent snapshot: exactly
 * the state and records produced by the committed entries up to its index.
 */

import { equalBytes } from '../../core/base/bytes.ts';
import type { Client } from '../../core/client/client.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { LogEntry } from '../../core/raft/types.ts';
import type { LogInfo } from '../../core/state-machine/commands.ts';
import { Machine } from '../../core/state-machine/machine.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';
import { decodeSnapshotPayload } from '../../core/wire/peer-codec.ts';
import { encodeMachine } from '../../core/wire/snapshot-codec.ts';
import type { DriftingClock } from '../world/clock.ts';
import { ignoreClientError } from './outcomes.ts';

const PAUSE_MS = 400;
/** The pause between two pages of records, to make the backup as slow as a large one. */
const PAGE_DELAY_MS = 15;

export class BackupClient {
  /** All committed entries, from entry 1 on. They are copies, because the server frees its own. */
  readonly #entries: LogEntry[] = [];

  watch(raft: Raft): void {
    const ready = raft.ready.bind(raft);
    raft.ready = (now) => {
      const result = ready(now);
      for (const entry of result.committed)
        if (entry.index === this.#entries.length + 1)
          this.#entries.push({ ...entry, data: entry.data.slice() });
      return result;
    };
  }

  /** Takes backups until the process is killed. Throws on a violation. */
  async work({ client, clock }: { readonly client: Client; readonly clock: DriftingClock }): Promise<void> {
    for (;;) {
      await clock.pause(PAUSE_MS);
      // If the leader changes, start a new backup.
      await this.#checkBackup(client, clock).catch(ignoreClientError);
    }
  }

  async #checkBackup(client: Client, clock: DriftingClock): Promise<void> {
    const decoded = decodeSnapshotPayload(await client.state());
    if (!decoded.ok) throw new Error(`a backup cannot be read: ${decoded.problem}`);
    const { index, machine, logs } = decoded.value;
    const { state, records } = this.#replay(index);
    if (!equalBytes(machine, state))
      throw new Error(`a backup as of entry ${index} differs from the committed state`);
    for (const log of logs) {
      const copied: Uint8Array[] = [];
      while (log.start + copied.length < log.count) {
        await clock.pause(PAGE_DELAY_MS);
        const page = await client.recordsOf(index, { id: log.id, from: log.start + copied.length });
        if (page.length === 0)
          throw new Error(`a backup as of entry ${index} lacks records of log ${log.name}`);
        copied.push(...page);
      }
      compare(log, copied, records.get(log.id) ?? []);
    }
  }

  /**
   * Replays the first `upTo` entries. Returns the resulting state and each log's records by log id, including trimmed
   * records.
   */
  #replay(upTo: number): { readonly state: Uint8Array; readonly records: Map<number, Uint8Array[]> } {
    const machine = new Machine();
    const records = new Map<number, Uint8Array[]>();
    for (const { index, term, type, data } of this.#entries.slice(0, upTo)) {
      const decoded = type === 'command' ? decodeCommand(data) : null;
      if (decoded?.ok !== true) continue;
      for (const effect of machine.apply({ index, term, command: decoded.value }).files) {
        if (effect.type === 'create') records.set(effect.id, []);
        else if (effect.type === 'append') records.get(effect.id)?.push(effect.data);
      }
    }
    return { state: encodeMachine(machine.image()), records };
  }
}

function compare(
  { name, start, count }: LogInfo,
  copied: readonly Uint8Array[],
  all: readonly Uint8Array[],
): void {
  const isSame =
    copied.length === count - start &&
    copied.every((record, at) => equalBytes(record, all[start + at] ?? new Uint8Array()));
  if (!isSame)
    throw new Error(
      `a backup has ${copied.length} records of log ${name} from ${start}, which differ from the committed records up to ${count}`,
    );
}
