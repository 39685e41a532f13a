/**
 * Reads records from quarantined data (directory/quarantine.ts), which may hold the last intact copy of one.
 *
 * The snapshot there may be what is damaged, so no manifest is used. Every segment of the log is tried, of whatever
 * generation, since the files only ever hold committed records and each record is verified.
 */

import { DamagedRecordsError } from '../../base/errors.ts';
import { isQuarantineDirectory } from '../directory/quarantine.ts';
import { uncachedFiles } from '../fs/damaged-files.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { type Copy, type CopyRequest, unlessDamaged } from '../interface.ts';
import {
  newSegment,
  ORIGIN,
  parseIndexName,
  readHeader,
  type SegmentName,
  STORE_DIRECTORY,
} from '../records/format.ts';
import { readRun } from '../records/runs.ts';

interface Quarantined extends SegmentName {
  readonly folder: string;
}

export class Salvage {
  readonly #fileSystem: FileSystem;
  /** By log id. Listed once, since data is quarantined only at a start. */
  #segments: ReadonlyMap<number, readonly Quarantined[]> | null = null;

  constructor(fileSystem: FileSystem) {
    this.#fileSystem = fileSystem;
  }

  async #list(): Promise<ReadonlyMap<number, readonly Quarantined[]>> {
    const segments: Quarantined[] = [];
    for (const folder of (await this.#fileSystem.list('.')).filter(isQuarantineDirectory)) {
      const store = `${folder}/${STORE_DIRECTORY}`;
      if ((await this.#fileSystem.status(store)) === null) continue;
      for (const name of (await this.#fileSystem.list(store)).flatMap((it) => parseIndexName(it) ?? []))
        segments.push({ ...name, folder });
    }
    return Map.groupBy(segments, ({ id }) => id);
  }

  async read(request: CopyRequest, bytesMax: number): Promise<Copy> {
    const { id, from, to, timedFrom } = request;
    this.#segments ??= await this.#list();
    let lacksUntil = to;
    for (const name of this.#segments.get(id) ?? []) {
      const files = uncachedFiles(this.#fileSystem, `${name.folder}/`);
      const isOriginal = name.generation === 1 && name.first === 0;
      const base = (await unlessDamaged(readHeader(files, name))) ?? (isOriginal ? ORIGIN : null);
      if (base === null) continue;
      // A server that got the log with a snapshot does not know whether the trimmed records had times.
      for (const timing of [{ from: timedFrom }, { from: 0 }]) {
        try {
          return await readRun(files, newSegment(name, timing, base), { from, to, bytesMax });
        } catch (error) {
          if (!(error instanceof DamagedRecordsError)) throw error;
          lacksUntil = Math.min(lacksUntil, error.to);
        }
      }
    }
    return { lacksUntil };
  }
}
