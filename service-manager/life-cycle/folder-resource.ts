/**
 * A folder as a resource: its start restores the files, it is saved while the service runs, and its stop is the final
 * save.
 *
 * Invariant: if a term ends with changes that no save has, the folder's marker says so. They then win the next takeover
 * on this node, or are kept and reported.
 */

import { CommandError, EXIT } from '../../host/process/exit.ts';
import { DiskWatch } from './disk-watch.ts';
import { tolerateFolder } from './errors.ts';
import { hasFailed } from './failures.ts';
import type { FolderStore, HeldFolder, TermId } from './folder-store.ts';
import { invariant } from './invariant.ts';
import { isHandOver, isPassOn, type State, type Stop } from './machine.ts';
import { NewerFiles, reportAbsentFiles } from './newer-files.ts';
import { briefly, pause, unlessAborted } from './pause.ts';
import { Precedence } from './precedence.ts';
import type { Probe } from './probe.ts';
import type { Resource, Site, Term } from './resource.ts';
import { Saves } from './saves.ts';
import { type Impediment, type OwnerClaim, ownerChoice } from './start-decision.ts';
import type { StateReport } from './state-report.ts';
import type { Stops } from './stops.ts';
import { HANDOVER_RETRY_MS } from './timeouts.ts';

const CLAIM_POLL_MS = 250;

export interface FolderResourceOptions {
  readonly store: FolderStore;
  readonly report: StateReport;
  readonly probe: Probe | null;
  readonly stops: Pick<Stops, 'place' | 'isKnown' | 'record' | 'resumption'> | null;
  readonly rescue: { readonly isActive: boolean } | null;
  readonly isDependent: boolean;
  readonly intervalMs: number;
  /** How long a standby waits for a holder that could not make its final save. */
  readonly holderWaitMs: number;
  /** Null outside bramble's units. */
  readonly unit: { readonly isDisabled: boolean } | null;
}

export class FolderResource implements Resource {
  readonly savesOnStop = true;
  /** The time that the last takeover took. Like a final save, it handles every file. */
  takeoverMs = 0;
  readonly precedence: Precedence;
  readonly #site: Site;
  readonly #options: FolderResourceOptions;
  readonly #newerFiles: NewerFiles;
  readonly #disk: DiskWatch;
  #term: Term | null = null;
  /** Null between terms. */
  #saves: Saves | null = null;
  /** A save of the previous term that was given up must not touch the marker of the next. */
  #previousSave: Promise<unknown> = Promise.resolve();
  /** Ends the regular saves. */
  #running = new AbortController();
  #finalSave: 'due' | 'failed' | 'committed' = 'due';
  #handOverAfterMs = 0;
  #hasTakenOver = false;
  #state: State['name'] = 'joining';

  constructor(site: Site, options: FolderResourceOptions) {
    this.#site = site;
    this.#options = options;
    this.precedence = new Precedence(site, options.holderWaitMs);
    this.#disk = new DiskWatch(site, options.store, options.report);
    this.#newerFiles = new NewerFiles(site, options.store, options.report, this.#disk);
  }

  /**
   * Whether the standbys wait for a save of this node, and its disk can still make that. A dependent also tries once to
   * save its first files, which would otherwise need its primary to come here.
   */
  get owesSave(): boolean {
    const { store, isDependent } = this.#options;
    const hasFirstFiles = isDependent && !this.#hasTakenOver && store.hasFirstFiles;
    return (this.precedence.isAwaited || hasFirstFiles) && !this.hasDiskFault;
  }

  get hasFailingSaves(): boolean {
    return (this.#saves?.problem ?? null) !== null;
  }

  get hasDiskFault(): boolean {
    return this.#disk.fault !== null;
  }

  /** Whether a final save is likely to succeed. */
  get mayMove(): boolean {
    return this.#saves?.problem === null && this.#site.client.clock.now() >= this.#handOverAfterMs;
  }

  async standBy(signal: AbortSignal): Promise<void> {
    const { store } = this.#options;
    store.showUnsaved(false);
    await this.#disk.examine(null);
    await Promise.all([this.precedence.standBy(await store.lastTerm(), signal), store.open(signal)]);
    void this.#watchAsStandby(signal);
  }

  async check(): Promise<Impediment | null> {
    return this.precedence.impediment ?? (await this.#disk.check()) ?? this.#options.store.check();
  }

  lastTerm(): Promise<TermId | null> {
    return this.#options.store.lastTerm();
  }

  /** Called once no other node is known to go first. `finish` ends it, also if `start` has not followed. */
  beginTerm(term: Term): void {
    invariant(this.#site, this.#saves === null, 'a folder’s last term has ended before the next');
    this.#term = term;
    this.#saves = new Saves(this.#site, this.#options.store, term.lock);
  }

  /** An interrupted way back may have saved the files. */
  async rescue(): Promise<void> {
    await this.#previousSave;
    const { store } = this.#options;
    await store.markAhead().catch((error: Error) => {
      tolerateFolder(this.#site)(error);
      throw new CommandError(`Cannot rescue the service with ${store.path}: ${error.message}`, EXIT.no);
    });
  }

  async start({ lock, end }: Term, signal: AbortSignal): Promise<void> {
    const { clock } = this.#site.client;
    const saves = this.#saves as Saves;
    invariant(this.#site, this.#saves?.lock === lock, 'a takeover follows the admission of its term');
    await unlessAborted(Promise.all([this.#previousSave, this.#newerFiles.beforeTakeover()]), signal);
    signal.throwIfAborted();
    this.#hasTakenOver = true;
    const startedAtMs = clock.now();
    const onOutage = (): void => saves.report('the cluster does not respond');
    const { store, stops } = this.#options;
    const held = await store
      .takeOver(lock, signal, onOutage, this.#claim, stops?.record)
      .catch((error: unknown) => {
        if (error instanceof CommandError) end({ reason: 'error', error, exitCode: error.exit });
        throw error;
      });
    invariant(this.#site, held.term.token === lock.token, 'a takeover leaves its own term in the marker');
    saves.held = held;
    if (stops !== null) stops.resumption = held.resumption;
    this.#finalSave = 'due';
    const steps = [
      this.precedence.markRunning(lock, held.term, this.#options.store.path),
      this.#newerFiles.update('holder', signal),
      // The service also starts if this fails.
      held.keepsFiles && this.#save(saves, signal, () => held.saver.saveStopped()),
    ];
    await unlessAborted(Promise.all(steps), signal);
    signal.throwIfAborted();
    this.takeoverMs = clock.now() - startedAtMs;
  }

  onChange(state: State): void {
    const before = this.#state;
    const saves = this.#saves;
    this.#state = state.name;
    if (saves === null) return;
    // systemd may kill this process before the save has committed or been given up.
    if (
      (state.name === 'saving' || state.name === 'unsaved') &&
      state.stop.signal &&
      this.#mayReturn(state.stop)
    )
      void this.precedence.markStopped(saves.lock);
    if (state.name === before) return;
    saves.isStopping = state.name === 'stopping';
    if (state.name === 'holding') void this.#saveRegularly(saves);
    if (state.name === 'saving' || state.name === 'starting') this.#running.abort();
    if (state.name === 'stopped') {
      saves.held = null;
      // The stop's own record now keeps the standbys waiting.
      void this.precedence.clear(saves.lock);
    }
    if (state.name === 'unsaved')
      this.#site.warn('Keeping the lock until the final save has committed. Another signal gives it up.');
    if (state.name === 'released' && state.stop.isAbandoned)
      this.#site.warn('Releasing the lock without a final save. This node keeps the unsaved files.');
    if (state.name === 'starting' && state.hasRun && before !== 'stopping') {
      this.#site.warn('The service stays on this node, because its final save has failed.');
      this.#handOverAfterMs = this.#site.client.clock.now() + HANDOVER_RETRY_MS;
      this.#finalSave = 'due';
    }
  }

  async stop(stop: Stop, signal: AbortSignal): Promise<void> {
    const saves = this.#saves as Saves;
    const { saver } = saves.held as HeldFolder;
    const isFirst = this.#finalSave === 'due';
    invariant(this.#site, this.#finalSave !== 'committed', 'a final save commits once');
    if (isFirst && stop.signal) void saves.held?.recordStop?.();
    this.#weighFailedProbe(stop, saves);
    if (!isFirst) await pause(this.#site.client.clock, saves.backoffMs, signal);
    else if (stop.hasRun) await saver.markAhead().catch(tolerateFolder(this.#site));
    signal.throwIfAborted();
    const isSaved = await saves.attempt(() => saver.saveStopped().then(() => saver.markSaved()));
    signal.throwIfAborted();
    this.#finalSave = isSaved ? 'committed' : 'failed';
    // A disabled unit does not return to report its files, and systemd may kill it at any moment.
    if (this.#options.unit?.isDisabled && isSaved !== isFirst) {
      const reported = isSaved
        ? this.#newerFiles.update('holder', signal, true)
        : reportAbsentFiles(this.#site, this.#site.node, this.#options.store.path);
      await briefly(this.#site, reported);
    }
    if (isSaved) return this.#reportSkipped(saves);
    if (isFirst && stop.hasRun) await this.#onFailedFinalSave(stop, saves);
    throw new Error('the final save has failed');
  }

  async finish({ lock }: Term, stop: Stop): Promise<void> {
    const saves = this.#saves;
    if (saves === null) return;
    this.#saves = null;
    this.#previousSave = saves.idle;
    this.#options.report.update({ warning: null });
    const saver = saves.held?.saver;
    // A node that only passes the lock on still has the files that it had.
    if (saver === undefined && isPassOn(stop)) return;
    let isSaved = saver !== undefined && this.#finalSave === 'committed';
    if (isHandOver(stop) && lock.held && !stop.isAbandoned)
      invariant(this.#site, isSaved || saver === undefined, 'a hand-over follows a final save');
    if (saver !== undefined && !isSaved) {
      if (stop.hasRun) await saver.markAhead().catch(tolerateFolder(this.#site));
      isSaved = !(await saver.hasChanges());
      if (!isSaved) await saves.held?.recordStop?.();
      if (isSaved) await saver.clearAhead().catch(tolerateFolder(this.#site));
    }
    const isAwaited = !isSaved && this.#mayReturn(stop);
    await briefly(this.#site, this.precedence[isAwaited ? 'markStopped' : 'clear'](lock));
  }

  async leave(): Promise<void> {
    const { store, unit } = this.#options;
    if (unit === null || unit.isDisabled) await store.markLeft?.().catch(tolerateFolder(this.#site));
  }

  /** Why this node's files win, whatever their marker says. */
  get #claim(): OwnerClaim | undefined {
    const { stops, rescue } = this.#options;
    return ownerChoice(rescue?.isActive === true, stops?.place ?? 'none');
  }

  /** Files that the owner has chosen have not lost, and must not be moved into a copy. */
  async #watchAsStandby(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && (this.#claim !== undefined || this.#options.stops?.isKnown === false))
      await pause(this.#site.client.clock, CLAIM_POLL_MS, signal);
    await this.#newerFiles.watch('standby', signal);
  }

  /** A failing probe restarts the service in place if only this node has its newest files, and can still use them. */
  #weighFailedProbe({ reason }: Stop, { problem, isLost }: Saves): void {
    if (reason !== 'unresponsive' || problem === null) return;
    this.#term?.end({ reason: isLost || this.hasDiskFault ? reason : 'unresponsive-unsaved' });
  }

  async #onFailedFinalSave(stop: Stop, saves: Saves): Promise<void> {
    const hasDiskFault = (await this.#disk.examine(saves)) !== null;
    // The service could not resume here, as it does after any other failed hand-over.
    if (hasDiskFault && isHandOver(stop)) this.#term?.end({ reason: 'disk' });
    this.#weighFailedProbe(stop, saves);
    const isUnplanned = hasFailed(stop) || stop.reason === 'unresponsive' || stop.reason === 'unhealthy';
    if (hasDiskFault || (saves.isLost && isUnplanned))
      await briefly(this.#site, this.#newerFiles.reportUnmarked(saves.lock.token, !hasDiskFault));
  }

  /** Whether the standbys should wait for this node if its final save fails. */
  #mayReturn(stop: Stop): boolean {
    if (this.#options.unit?.isDisabled || hasFailed(stop) || this.hasDiskFault) return false;
    return !['unhealthy', 'unresponsive', 'disk', 'error', 'maintenance', 'forced', 'deferred'].includes(
      stop.reason,
    );
  }

  async #saveRegularly(saves: Saves): Promise<void> {
    this.#running = new AbortController();
    const { signal } = this.#running;
    const held = saves.held as HeldFolder;
    invariant(this.#site, this.#finalSave === 'due', 'a service that runs has its final save ahead');
    void this.#newerFiles.watch('holder', signal);
    void this.#disk.watchAsHolder(this.#term as Term, saves, signal);
    for (;;) {
      await pause(this.#site.client.clock, Math.max(this.#options.intervalMs, saves.backoffMs), signal);
      if (signal.aborted) return;
      const isSaved = await this.#save(saves, signal, () => held.saveRunning(this.#options.probe));
      if (isSaved && !signal.aborted)
        void this.precedence.markRunning(saves.lock, held.term, this.#options.store.path);
    }
  }

  /** After `signal`, the files may have changed since the save read them. */
  #save(saves: Saves, signal: AbortSignal, save: () => Promise<void>): Promise<boolean> {
    return saves.attempt(async ({ saver }) => {
      await save();
      if (signal.aborted) return;
      this.#reportSkipped(saves);
      await saver.clearAhead().catch(tolerateFolder(this.#site));
    });
  }

  #reportSkipped({ held }: Saves): void {
    const warning = held?.describeSkipped() ?? null;
    if (this.#options.report.update({ warning }) && warning !== null) this.#site.warn(`Warning: ${warning}`);
  }
}
