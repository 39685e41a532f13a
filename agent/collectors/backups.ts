/**
 * Reads the state of this node's backups. It also remembers the cluster's newest copy, because the only node that made
 * copies may be replaced, and nothing else would then show that they have ended.
 */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { removeFile, replaceFile } from '../../core/node/durable-files.ts';
import { fileAgeMs, readFailure, TIMER } from '../../host/installation/backups.ts';
import type { NodeConfig } from '../../host/installation/node-config.ts';
import { type BackupFacts, type Made, type MemberBackups, newestCopy } from '../../problems/backups.ts';

/** Reported ages vary with the polls' timing. Only a later copy than this is a new one, and worth a disk write. */
const SAME_COPY_MS = 60_000;

/** A backup that is dated in the future would otherwise stay the newest, and hide that the others are overdue. */
const knownAge = (ageMs: number | null): number | null => (ageMs !== null && ageMs >= 0 ? ageMs : null);

export interface BackupsOptions {
  readonly config: NodeConfig;
  /** The folder that holds the machine's /etc and /var. */
  readonly root: string;
  /** The agent's data directory. */
  readonly directory: string;
}

export class Backups {
  /** Undefined if the node's settings cannot be read. */
  latest: BackupFacts | undefined;
  readonly #options: BackupsOptions;
  readonly #path: string;
  #known: { readonly node: string; readonly atMs: number } | null = null;

  constructor(options: BackupsOptions) {
    this.#options = options;
    this.#path = join(options.directory, 'newest-copy.json');
    try {
      const { node, atMs } = JSON.parse(readFileSync(this.#path, 'utf8'));
      if (typeof node === 'string' && Number.isFinite(atMs)) this.#known = { node, atMs };
    } catch {
      // No copy is known.
    }
  }

  /** `members` have the latest reports. `nowMs` is the time of most nodes, even if this one's clock differs. */
  poll(members: MemberBackups, nowMs = Date.now()): void {
    const known = this.#known && { node: this.#known.node, ageMs: nowMs - this.#known.atMs };
    const isDated = known !== null && known.ageMs > -SAME_COPY_MS;
    const copy = newestCopy(members, isDated ? [{ ...known, ageMs: Math.max(0, known.ageMs) }] : []);
    // A board without a battery starts with its clock behind, and must not forget the copy for that.
    if (copy !== null || isDated) this.#remember(copy, nowMs);
    try {
      this.latest = this.#read(copy, nowMs);
    } catch {
      // `doctor` reports a damaged file.
      this.latest = undefined;
    }
  }

  #read(knownCopy: Made | null, nowMs: number): BackupFacts {
    const { config, root } = this.#options;
    const settings = config.backupSettings();
    const state = join(root, settings.state);
    const copies = settings.copy_to !== '';
    const hasDeclined = config.read('backup')?.copy_to === '';
    const ageMs = fileAgeMs(join(state, 'local'), nowMs);
    const copyAgeMs = copies ? fileAgeMs(join(state, 'remote'), nowMs) : null;
    const declinedMsAgo = hasDeclined ? fileAgeMs(config.path('backup.json'), nowMs) : null;
    return {
      isEnabled: existsSync(join(root, 'etc/systemd/system/timers.target.wants', TIMER)),
      copies,
      ageMs: knownAge(ageMs),
      ...(Math.min(ageMs ?? 0, copyAgeMs ?? 0) < 0 && { isMisdated: true }),
      ageMsMax: Number(settings.max_age_seconds) * 1_000 || Number.MAX_SAFE_INTEGER,
      failed: readFailure({ ...settings, state })?.step ?? null,
      copyAgeMs: knownAge(copyAgeMs),
      knownCopy,
      declinedMsAgo: declinedMsAgo && Math.max(0, declinedMsAgo),
    };
  }

  #remember(copy: Made | null, nowMs: number): void {
    const next = copy && { node: copy.node, atMs: Math.round(nowMs - copy.ageMs) };
    const known = this.#known;
    if (next && known ? Math.abs(next.atMs - known.atMs) < SAME_COPY_MS : next === known) return;
    this.#known = next;
    try {
      if (next === null) removeFile(this.#path);
      else replaceFile(this.#path, JSON.stringify(next));
    } catch {
      // The other agents remember the copy too.
    }
  }
}
