// A service's real folders, takeovers, saver and history against a simulated server. The files are real, so this cannot
// live in sim/, and a seed repeats the schedule but not each datagram's time.

import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import type { Client } from '#core/index.ts';
import { type Files, Service, walk, writeFiles } from '../../cli/folder/support.ts';
import type { Teardown } from '../../support/processes.ts';
import { Cluster, simulated } from '../../support/simulated.ts';

export const MIB = 2 ** 20;
export const SAVE_INTERVAL_MS = 5_000;
/** The simulated time that passes at most before Node's event loop gets a turn. */
const SLICE_MS = 25;
const START_MS = Date.parse('2026-01-10T03:00:00Z');

export const hashFiles = (folder: string): Files =>
  walk(folder, (path, stats) => (stats.isFile() ? hash('sha1', fs.readFileSync(path)) : null));

export class World extends Service {
  readonly cluster: Cluster;
  /** The error of the holder's wall clock. */
  skewMs = 0;
  /** Thousands of syncs would take minutes on a disk. */
  readonly #root = fs.mkdtempSync(
    join(fs.existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'bramble-history-'),
  );

  constructor(t: Teardown, cluster: Cluster, client: Client, historyBytes: number | null) {
    super(t, client, 'service');
    this.cluster = cluster;
    this.saverOptions = { historyBytes, clock: client.clock, wallClock: this };
    t.teardown(() => fs.rmSync(this.#root, { recursive: true, force: true }));
  }

  now(): number {
    return START_MS + Math.floor(this.cluster.events.now) + this.skewMs;
  }

  override node(files: Parameters<typeof writeFiles>[1] = {}): string {
    const path = fs.realpathSync(fs.mkdtempSync(join(this.#root, 'node')));
    writeFiles(path, files);
    return path;
  }
}

const isUsingFiles = (): boolean =>
  process.getActiveResourcesInfo().some((type) => /^(FSReq|CloseReq)/.test(type));

/**
 * A background copy may have a file open when its world's time ends. The pending events keep that file reachable, since
 * Node ends a process whose garbage collector finds an open one.
 */
const endedClusters: Cluster[] = [];

/** Simulated time stands still during calls to the real file system. */
export async function inWorld<T>(
  t: Teardown,
  { seed = 1, historyBytes = null }: { seed?: number; historyBytes?: number | null },
  scenario: (world: World) => Promise<T>,
): Promise<T> {
  const cluster = await simulated(() => Cluster.formed(seed, { size: 1 }));
  const result = scenario(new World(t, cluster, cluster.connect().client, historyBytes));
  let isDone = false;
  void Promise.allSettled([result]).then(() => (isDone = true));
  while (!isDone)
    await simulated(() => isUsingFiles() || cluster.pass(() => isDone || isUsingFiles(), SLICE_MS));
  endedClusters.push(cluster);
  return result;
}
