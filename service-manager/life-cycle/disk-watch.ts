/** Notices that a folder's disk has failed, and makes its holder give way once a standby is ready. */

import type { DiskFault } from '../records/disk-faults.ts';
import { describeDiskFault } from '../records/disk-faults.ts';
import { tolerateFolder } from './errors.ts';
import type { FolderStore } from './folder-store.ts';
import type { Site, Term } from './resource.ts';
import type { Saves } from './saves.ts';
import type { Impediment } from './start-decision.ts';
import type { StateReport } from './state-report.ts';
import { nextTick } from './ticks.ts';
import { DISK_POLL_MS, READY_POLL_MS } from './timeouts.ts';

const FAULTY_POLL_MS = 1_000;
/** This node could not start the service again, so a standby must have stayed in the queue through a check of its own. */
const STANDBY_MS_MIN = READY_POLL_MS + FAULTY_POLL_MS;

export class DiskWatch {
  /** The result of the last examination. */
  fault: DiskFault | null = null;
  readonly #site: Site;
  readonly #store: FolderStore;
  readonly #report: StateReport;

  constructor(site: Site, store: FolderStore, report: StateReport) {
    this.#site = site;
    this.#store = store;
    this.#report = report;
  }

  /** Only a save finds a single file that cannot be read. */
  async examine(saves: Saves | null): Promise<DiskFault | null> {
    this.fault = (await this.#store.findDiskFault()) ?? (saves?.hasIoError ? 'io-errors' : null);
    if (this.#report.update({ diskFault: this.fault ?? undefined }) && this.fault !== null && saves !== null)
      this.#site.warn(
        `Warning: ${describeDiskFault(this.fault)}. The service moves once a standby is ready.`,
      );
    return this.fault;
  }

  async check(): Promise<Impediment | null> {
    const fault = await this.examine(null);
    return fault && { kind: 'disk', detail: describeDiskFault(fault) };
  }

  async watchAsHolder(term: Term, saves: Saves, signal: AbortSignal): Promise<void> {
    const { client, name } = this.#site;
    /** When each waiter's session was first seen during the fault. */
    let seenAtMs = new Map<number, number>();
    const step = async (): Promise<void> => {
      const lock = (await this.examine(saves)) && (await client.locks.find(name));
      const nowMs = client.clock.now();
      seenAtMs = new Map(lock?.waiters.map(({ session }) => [session, seenAtMs.get(session) ?? nowMs]));
      const hasStandby = [...seenAtMs.values()].some((atMs) => nowMs - atMs >= STANDBY_MS_MIN);
      if (hasStandby && !signal.aborted) term.end({ reason: 'disk' });
    };
    for (; !signal.aborted; await nextTick(client.clock, this.fault ? FAULTY_POLL_MS : DISK_POLL_MS, signal))
      await step().catch(tolerateFolder(this.#site));
  }
}
