/** Takes the program's place during a stop: the owner may start and stop the unit or container, within the lease. */

import type { Timer } from '../../core/base/ports.ts';
import type { Stop } from './machine.ts';
import { poll } from './pause.ts';
import type { ProgramResource } from './program-resource.ts';
import type { Resource, Site, Term } from './resource.ts';
import type { StateReport } from './state-report.ts';

/** Nothing is saved meanwhile, so a longer run means that the owner has forgotten `failover start`. */
export const BY_HAND_MS_MAX = 3_600_000;
/** An updater may remove the unit for a while, and a late renewal also ends the permission. */
const RETRY_MS = 2_000;

export class ByHandResource implements Resource {
  readonly whileStopped = 'only';
  readonly #site: Site;
  readonly #program: ProgramResource | null;
  readonly #report: StateReport;
  /** Null unless the service runs. */
  #run: { readonly sinceMs: number; readonly overdue: Timer } | null = null;
  /** The earlier runs count too, or a service that restarts every hour would never be reported. */
  #ranMs = 0;

  constructor(site: Site, program: ProgramResource | null, report: StateReport) {
    this.#site = site;
    this.#program = program;
    this.#report = report;
  }

  async start({ lock }: Term, signal: AbortSignal): Promise<void> {
    const onRunning = (isRunning: boolean): void => {
      if (!signal.aborted) this.#onRunning(isRunning);
    };
    this.#ranMs = 0;
    void poll(this.#site, RETRY_MS, signal, async () => {
      await this.#program?.permit(lock, onRunning);
      onRunning(false);
    });
  }

  async stop(stop: Stop): Promise<void> {
    this.#onRunning(false);
    this.#report.update({ byHand: undefined });
    await this.#program?.stop(stop);
  }

  #onRunning(isRunning: boolean): void {
    const { clock } = this.#site.client;
    if (isRunning && this.#run !== null) return;
    this.#report.update({ byHand: isRunning ? 'running' : 'idle' });
    if (this.#run !== null) this.#ranMs += clock.now() - this.#run.sinceMs;
    this.#run?.overdue.cancel();
    this.#run = null;
    if (!isRunning) return;
    const overdue = clock.after(Math.max(0, BY_HAND_MS_MAX - this.#ranMs), () =>
      this.#report.update({ byHand: 'overdue' }),
    );
    this.#run = { sinceMs: clock.now(), overdue };
  }
}
