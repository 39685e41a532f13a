/**
 * The folder `state` of the automatic backups. The previous release reads and writes the same files, and ignores kinds.json.
 *
 * | File | Content |
 * |---|---|
 * | `local`, `remote` | nothing; its time is that of the step's last success |
 * | `STEP.failed` | the message of the step's failure |
 * | `origins.json` | `[cluster id, index]` by name, because SFTP cannot read just the start of a copy |
 * | `kinds.json` | the kind of each backup that is not scheduled, by name |
 * | `other-copies.json` | the copies of other clusters, for `bramble doctor` |
 * | `bramble-backup.prom` | the metrics, which the unit passes to node_exporter |
 */

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createFile, removeFile, replaceFile, setFileTime } from '../../core/node/durable-files.ts';
import type { BackupStep } from '../../host/installation/backups.ts';
import { readJson } from '../../host/installation/files.ts';
import type { BackupSettings } from '../../host/installation/schema.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import type { RunKind, StoredBackup } from './retention.ts';

export class RunState {
  readonly #settings: BackupSettings;

  constructor(settings: BackupSettings) {
    this.#settings = settings;
  }

  path(name: string): string {
    return join(this.#settings.state, name);
  }

  hasFailed(step: BackupStep): boolean {
    return existsSync(this.path(`${step}.failed`));
  }

  /** Runs the step, and records its result for the commands and the agent. */
  async record<Result>(step: BackupStep, run: () => Promise<Result>): Promise<Result> {
    const failure = this.path(`${step}.failed`);
    try {
      const result = await run();
      this.#touch(step);
      removeFile(failure);
      return result;
    } catch (error) {
      const { message } = error as Error;
      const text = error instanceof CommandError ? message : `Cannot back up: ${message}`;
      // On a full disk, an empty file still shows the failure.
      attempt(() => this.#touch(`${step}.failed`));
      attempt(() => replaceFile(failure, `${text}\n`));
      throw new CommandError(text, EXIT.no);
    }
  }

  #touch(name: string): void {
    if (!existsSync(this.path(name))) createFile(this.path(name), '');
    setFileTime(this.path(name), new Date());
  }

  /** What is remembered of a backup. A lost or damaged record makes it a scheduled one of unknown origin. */
  recall(names: readonly string[]): StoredBackup[] {
    const [origins, kinds] = [this.#read('origins.json'), this.#read('kinds.json')];
    return names.map((name) => {
      const [origin, kind] = [origins[name], kinds[name]];
      return {
        name,
        kind: kind === 'manual' || kind === 'test' ? kind : 'scheduled',
        origin: Array.isArray(origin) ? { clusterId: origin[0], index: origin[1] } : null,
      };
    });
  }

  /** The backups whose records may still be needed, because a copy can outlive its local file. */
  rememberedNames(): string[] {
    return Object.keys({ ...this.#read('origins.json'), ...this.#read('kinds.json') });
  }

  /** Replaces the records. Of two entries with one name, the later counts. */
  remember(backups: readonly StoredBackup[]): void {
    const origins: Record<string, [string, number]> = {};
    const kinds: Record<string, RunKind> = {};
    for (const { name, kind, origin } of backups) {
      if (origin !== null) origins[name] = [origin.clusterId, origin.index];
      if (kind !== 'scheduled') kinds[name] = kind;
    }
    this.write('kinds.json', kinds);
    if (this.#settings.copy_to !== '') this.write('origins.json', origins);
  }

  #read(name: string): Record<string, unknown> {
    return attempt(() => readJson(this.path(name))) ?? {};
  }

  write(name: string, value: object): void {
    replaceFile(this.path(name), JSON.stringify(value));
  }

  /** A step that has never succeeded reports 0. */
  writeMetrics(): void {
    const { max_age_seconds: maxAge, copy_to: copyTo } = this.#settings;
    const secondsOf = (step: BackupStep): number =>
      Math.floor((statSync(this.path(step), { throwIfNoEntry: false })?.mtimeMs ?? 0) / 1_000);
    const steps: BackupStep[] = copyTo ? ['local', 'remote'] : ['local'];
    const lines = [
      '# HELP bramble_backup_max_age_seconds The age of the newest backup at which an alert fires.',
      '# TYPE bramble_backup_max_age_seconds gauge',
      `bramble_backup_max_age_seconds ${maxAge}`,
      '# HELP bramble_backup_last_success_timestamp_seconds When this node last stored a verified backup.',
      '# TYPE bramble_backup_last_success_timestamp_seconds gauge',
      ...steps.map(
        (step) => `bramble_backup_last_success_timestamp_seconds{location="${step}"} ${secondsOf(step)}`,
      ),
    ];
    replaceFile(this.path('bramble-backup.prom'), `${lines.join('\n')}\n`);
  }
}

/** Returns null if `run` throws. */
export function attempt<Result>(run: () => Result): Result | null {
  try {
    return run();
  } catch {
    return null;
  }
}
