/**
 * The first day of a cluster that an empty server has founded alone, without --new-cluster. The server may really be the
 * emptied first member of a cluster whose other members were switched off, so it stops if one of them calls. Later, or
 * once it has grown, it is more likely that the caller is outdated.
 *
 * The file `first-day` in the data directory exists only for that time, as JSON:
 *
 *   foundedAtMs   the wall-clock time of the founding
 *   caller        the address of the member that has stopped the server; absent if none has
 *
 * A restore writes no such file. A running server measures its age on the monotonic clock, and rewrites the file if the
 * wall clock is set, as happens on a Raspberry Pi soon after its first boot.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock, Logger } from '../../core/base/ports.ts';
import { removeFile, replaceFile } from '../../core/node/durable-files.ts';
import type { Address } from '../../core/transport/interface.ts';

const FILE_NAME = 'first-day';
const DAY_MS = 86_400_000;
/** How often a server calls `update`. A smaller step of the wall clock is not recorded. */
export const UPDATE_EVERY_MS = 60_000;

interface Stored {
  readonly foundedAtMs: number;
  readonly caller?: Address | undefined;
}

export interface FirstDayPorts {
  readonly clock: Pick<Clock, 'now'>;
  readonly wallClock: () => number;
  readonly logger: Logger;
}

export class FirstDay {
  readonly #path: string;
  readonly #ports: FirstDayPorts;
  /** Null once the day has ended, or if the cluster is exempt. */
  #stored: Stored | null;
  /** The time of the founding on the monotonic clock. */
  #foundedAt: number;

  constructor(dataDir: string, ports: FirstDayPorts) {
    this.#path = join(dataDir, FILE_NAME);
    this.#ports = ports;
    this.#stored = read(this.#path);
    const ageMs = Math.max(0, ports.wallClock() - (this.#stored?.foundedAtMs ?? 0));
    this.#foundedAt = ports.clock.now() - ageMs;
  }

  /** The member that stopped this server at its previous start. */
  get caller(): Address | null {
    return this.#stored?.caller ?? null;
  }

  /** Call this before the founding. */
  begin(): void {
    this.#foundedAt = this.#ports.clock.now();
    this.#store({ foundedAtMs: this.#ports.wallClock() });
  }

  end(): void {
    if (this.#stored !== null) this.#store(null);
  }

  recordCaller(caller: Address | undefined): void {
    if (this.#stored !== null) this.#store({ ...this.#stored, caller });
  }

  /** Ends the day if it has passed or the cluster has grown. Returns whether it still lasts. */
  update(memberCount: number): boolean {
    const { clock, wallClock } = this.#ports;
    const ageMs = clock.now() - this.#foundedAt;
    if (memberCount > 1 || ageMs >= DAY_MS) this.end();
    if (this.#stored === null) return false;
    const foundedAtMs = Math.round(wallClock() - ageMs);
    if (Math.abs(foundedAtMs - this.#stored.foundedAtMs) > UPDATE_EVERY_MS)
      this.#store({ ...this.#stored, foundedAtMs });
    return true;
  }

  /** A failure is only logged, because a server must also run on a full disk. */
  #store(stored: Stored | null): void {
    this.#stored = stored;
    try {
      if (stored === null) removeFile(this.#path);
      else replaceFile(this.#path, `${JSON.stringify(stored)}\n`);
    } catch (error) {
      this.#ports.logger.log('warn', `Cannot update ${this.#path}: ${(error as Error).message}`);
    }
  }
}

/** A damaged file counts as absent, because it must not stop an established cluster. */
function read(path: string): Stored | null {
  try {
    const { foundedAtMs, caller } = JSON.parse(readFileSync(path, 'utf8'));
    return Number.isFinite(foundedAtMs)
      ? { foundedAtMs, ...(typeof caller === 'string' && { caller }) }
      : null;
  } catch {
    return null;
  }
}
