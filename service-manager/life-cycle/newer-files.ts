/**
 * Reports the files on this node that have lost although they were ahead of the last save, until the owner removes
 * them. The record is a lasting key, so that the problem also shows while this node is off.
 */

import { utf8 } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { reportKey } from '../records/folders.ts';
import { describePowerCut } from '../records/kept-files.ts';
import { NEWER_COPIES_MAX, type NewerRecord, recordKey } from '../records/life-cycles.ts';
import { readClaims } from './claim.ts';
import type { DiskWatch } from './disk-watch.ts';
import { tolerateFolder } from './errors.ts';
import type { FolderStore } from './folder-store.ts';
import { markAbandonedStop, markUnsavedBeforeRescue } from './overruled.ts';
import type { Site } from './resource.ts';
import type { StateReport } from './state-report.ts';
import { pollOnTicks } from './ticks.ts';
import { IDLE_POLL_MS } from './timeouts.ts';

const POLL_MS = 3_000;
/** Newer files come from a change of roles. Some time after that, a node that has none only looks for edits. */
const QUIET_AFTER_MS = 60_000;
/** A multiple of the idle poll, so that it wakes the process no more often. */
const QUIET_POLL_MS = 5 * IDLE_POLL_MS;
/** Another node may write the record just when this one returns. */
const REREAD_MS = 240_000;
/** The part of its time for which a standby looks for edits. They are most likely just after it has stopped the service. */
const EDITS_FRACTION = { early: 1 / 20, later: 1 / 1_000 };
const EDITS_EARLY_MS = 600_000;
const EDITS_PAUSE_MS_MAX = 600_000;
/** The part of its time for which a node checks whether its newer files are still too large to be restored. */
const MEASURING_FRACTION = 1 / 100;

type Role = 'holder' | 'standby';

const keyOf = (name: string, node: string, path: string): string =>
  recordKey(name, `newer@${crc32c(utf8(`${node} ${path}`)).toString(16)}`);

/** Records that the service continues without the files of a node that is away. That node corrects it when it returns. */
export async function reportAbsentFiles(
  { client, name }: Site,
  node: string,
  path: string,
  unmarked?: Pick<NewerRecord, 'unmarkedToken' | 'isLost'>,
): Promise<void> {
  const key = keyOf(name, node, path);
  const entry = await client.kv.get(key);
  const former = entry && parseValue<NewerRecord>(entry, {});
  const paths = [...new Set([path, ...(Array.isArray(former?.paths) ? former.paths : [])])];
  const { unmarkedToken, isLost } = unmarked ?? former ?? {};
  await client.kv.put(key, JSON.stringify({ node, paths, unmarkedToken, isLost } satisfies NewerRecord));
}

export class NewerFiles {
  /** Resolves when no update is in flight, which may be moving the folder's files. */
  #idle: Promise<void> = Promise.resolve();
  readonly #site: Site;
  readonly #store: FolderStore;
  readonly #report: StateReport;
  readonly #disk: DiskWatch;
  readonly #key: string;
  /** The key's value; undefined until it has been read. */
  #recorded: string | null | undefined;
  #readAfterMs = 0;
  /** Whether another node has run the service without the files that are still in this node's folder. */
  #isPassedOver = false;
  /** Whether the record may know of files that the folder's marker does not. */
  #mayBeUnmarked = true;
  /** The same for the keys of overruled.ts. */
  #mayBeOverruled = true;
  /** Whether the record is about a lost folder that has not returned. */
  #awaitsFolder = false;
  #watchedSinceMs = 0;
  #quietFromMs = 0;
  #findEditsAfterMs = 0;
  #measured = { paths: '', untilMs: 0, tooLarge: [] as string[] };

  constructor(site: Site, store: FolderStore, report: StateReport, disk: DiskWatch) {
    this.#disk = disk;
    this.#site = site;
    this.#store = store;
    this.#report = report;
    this.#key = keyOf(site.name, site.node, store.path);
  }

  watch(role: Role, signal: AbortSignal): Promise<void> {
    this.#readAfterMs = 0;
    this.#mayBeOverruled = true;
    this.#watchedSinceMs = this.#site.client.clock.now();
    this.#findEditsAfterMs = 0;
    this.#quietFromMs = this.#watchedSinceMs + QUIET_AFTER_MS;
    const intervalMs = (): number =>
      this.#site.client.clock.now() < this.#quietFromMs ? POLL_MS : QUIET_POLL_MS;
    return pollOnTicks(this.#site, intervalMs, signal, () => this.update(role, signal));
  }

  /** After a failure, the next call is the retry. `mustRead`: the record may have been changed elsewhere. */
  update(role: Role, signal: AbortSignal, mustRead = false): Promise<void> {
    if (mustRead) this.#readAfterMs = 0;
    this.#idle = this.#idle.then(() => this.#update(role, signal)).catch(tolerateFolder(this.#site));
    return this.#idle;
  }

  /** Records that the final save of this term has failed on a disk or a lost folder, whose marker cannot say so. */
  async reportUnmarked(unmarkedToken: number, isLost: boolean): Promise<void> {
    await this.#idle;
    this.#mayBeUnmarked = true;
    this.#recorded = undefined;
    const unmarked = { unmarkedToken, isLost: isLost || undefined };
    await reportAbsentFiles(this.#site, this.#site.node, this.#store.path, unmarked);
  }

  beforeTakeover(): Promise<void> {
    this.#report.update({ isEdited: undefined });
    this.#idle = this.#idle.then(() => this.#completeMarker()).catch(tolerateFolder(this.#site));
    return this.#idle;
  }

  async #completeMarker(): Promise<void> {
    await Promise.all([this.#markUnmarked(), this.#markOverruled()]);
  }

  async #markOverruled(): Promise<void> {
    if (!this.#mayBeOverruled) return;
    const [isSettled] = await Promise.all([
      markUnsavedBeforeRescue(this.#site, this.#store),
      markAbandonedStop(this.#site, this.#store),
    ]);
    this.#mayBeOverruled = !isSettled;
  }

  async #noteEdits(signal: AbortSignal): Promise<void> {
    const { clock } = this.#site.client;
    const startedAtMs = clock.now();
    if (startedAtMs < this.#findEditsAfterMs || this.#store.isEdited === undefined) return;
    const isEdited = await this.#store.isEdited(signal).catch(tolerateFolder(this.#site));
    if (signal.aborted) return;
    this.#report.update({ isEdited: isEdited || undefined });
    const fraction = EDITS_FRACTION[startedAtMs - this.#watchedSinceMs < EDITS_EARLY_MS ? 'early' : 'later'];
    this.#findEditsAfterMs =
      startedAtMs + Math.min(EDITS_PAUSE_MS_MAX, (clock.now() - startedAtMs) / fraction);
  }

  /** Once the disk is repaired, the files that `reportUnmarked` has named are kept like any newer ones. */
  async #markUnmarked(): Promise<void> {
    if (!this.#mayBeUnmarked) return;
    const [entry, term] = await Promise.all([this.#site.client.kv.get(this.#key), this.#store.lastTerm()]);
    const record = entry && parseValue<NewerRecord>(entry, { unmarkedToken: 'number' });
    if (term !== null && term.token === record?.unmarkedToken) await this.#store.markAhead();
    // A lost folder may return later.
    this.#mayBeUnmarked = record !== null && term === null;
    this.#awaitsFolder = this.#mayBeUnmarked && record?.isLost === true;
  }

  /** Undefined if there is none. */
  async #findTooLarge(paths: readonly string[]): Promise<string[] | undefined> {
    const { clock } = this.#site.client;
    const startedAtMs = clock.now();
    if (paths.join() !== this.#measured.paths || startedAtMs >= this.#measured.untilMs) {
      const tooLarge: string[] = [];
      for (const path of paths)
        if (await this.#store.isTooLarge?.(path).catch(tolerateFolder(this.#site))) tooLarge.push(path);
      const untilMs = startedAtMs + (clock.now() - startedAtMs) / MEASURING_FRACTION;
      this.#measured = { paths: paths.join(), untilMs, tooLarge };
    }
    return this.#measured.tooLarge.length === 0 ? undefined : this.#measured.tooLarge;
  }

  /** The lock and the report of this node's own last term outlast a process that was killed. */
  async #hasLaterHolder(): Promise<boolean> {
    const { client, name } = this.#site;
    if ((await client.kv.get(reportKey(name))) === null) return false;
    const [lock, term] = await Promise.all([client.locks.find(name), this.#store.lastTerm()]);
    return lock?.grants.some(({ token }) => token !== term?.token) === true;
  }

  async #update(role: Role, signal: AbortSignal): Promise<void> {
    // What a failed disk says must not end a report.
    if (this.#disk.fault !== null) return;
    if (role === 'standby') await this.#completeMarker();
    // Nor must the files that have taken a lost folder's place, as in the mount point of its disk.
    if (role === 'standby' && this.#awaitsFolder) return;
    const { client, name, node } = this.#site;
    const store = this.#store;
    const isAhead = async (): Promise<boolean> =>
      role === 'standby' && (await store.lastTerm())?.isAhead === true;
    const wasAhead = await isAhead();
    // `folder restore` may be about to read the folder, from the time of its claim until the service runs again.
    const runsElsewhere =
      wasAhead &&
      (await readClaims(client, name, 'maintenance')).length === 0 &&
      (await this.#hasLaterHolder());
    // Catching up with a large folder takes a while, so one update reports the files, and the next moves them.
    if (runsElsewhere && this.#isPassedOver)
      await store.catchUpIfOutdated(signal).catch(tolerateFolder(this.#site));
    const isPassedOver = (this.#isPassedOver || runsElsewhere) && (await isAhead());
    if (role === 'standby') await this.#noteEdits(signal);
    const copies = (await store.listNewerCopies()).slice(0, NEWER_COPIES_MAX);
    const paths = [...(isPassedOver ? [store.path] : []), ...copies];
    const tooLarge = await this.#findTooLarge(paths);
    // That report may be this node's own.
    if (signal.aborted) return;
    this.#isPassedOver = isPassedOver;
    if (wasAhead || paths.length > 0) this.#quietFromMs = client.clock.now() + QUIET_AFTER_MS;
    const record: NewerRecord | null = paths.length === 0 ? null : { node, paths, tooLarge };
    // Full disks refuse the lasting key, but not the node's ephemeral one.
    for (const path of this.#report.update({ newer: paths, tooLarge }) ? paths : []) {
      const loss = `the service has continued without the newer files in ${path}`;
      this.#site.warn(`Warning: ${escapeControls(describePowerCut(path, 'this node') ?? loss)}.`);
    }
    const value = record && JSON.stringify(record);
    if (value === this.#recorded && client.clock.now() < this.#readAfterMs) return;
    // A stale read lets the cluster stay idle. It suffices for a routine check, because the next one corrects it.
    const stale = value === this.#recorded && this.#readAfterMs > 0;
    this.#readAfterMs = client.clock.now() + REREAD_MS;
    this.#recorded = undefined;
    if (value !== ((await client.kv.get(this.#key, { stale }))?.value ?? null))
      await (value === null ? client.kv.delete(this.#key) : client.kv.put(this.#key, value));
    this.#recorded = value;
  }
}
