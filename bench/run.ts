// One benchmark run: its clusters, its time limit, and its results, which it saves after every row.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster } from './cluster.ts';
import { formatRow } from './format.ts';
import type { Network } from './network.ts';
import { otherCpuSeconds } from './process-tree.ts';
import type { Results, Row, Sample, SystemName } from './results.ts';
import { type SystemOptions, startSystem } from './systems.ts';

const ROOT = fileURLToPath(new URL('../', import.meta.url));

export interface RunOptions {
  /** A temporary folder for the clusters' data. */
  readonly folder: string;
  /** bramble's single binary. */
  readonly binary: string;
  readonly results: Results;
  readonly resultsFile: string;
  /** No row starts after this time. */
  readonly secondsMax: number;
  /** The systems that could be built. */
  readonly systems: readonly SystemName[];
  readonly network: Network;
  /** Selects the rows whose id contains one of these strings. */
  readonly only: readonly string[];
  /** Reduces all sizes, to test the harness. */
  readonly small: boolean;
}

export interface RowOptions {
  readonly id: string;
  readonly title: string;
  readonly systems: readonly SystemName[];
  /** The systems take turns in each round, so that a disturbance affects them all. */
  readonly rounds?: number;
  /** If true, each round has new clusters. */
  readonly isCold?: boolean;
  /** If true, the systems run each round at the same time. A light load then continues without a pause. */
  readonly isConcurrent?: boolean;
}

export class Run {
  readonly results: Results;
  readonly options: RunOptions;
  readonly #startedAt = performance.now();
  readonly #clusters = new Map<SystemName, Cluster>();
  #systemOptions: SystemOptions = {};
  #folders = 0;

  constructor(options: RunOptions) {
    this.options = options;
    this.results = options.results;
  }

  newFolder(): string {
    return join(this.options.folder, `data-${++this.#folders}`);
  }

  async startClusters(systems: readonly SystemName[]): Promise<void> {
    for (const system of systems) if (this.options.systems.includes(system)) await this.#cluster(system);
  }

  /** Stops all clusters. The following rows start new ones with these options. */
  async resetClusters(options: SystemOptions = {}): Promise<void> {
    for (const name of [...this.#clusters.keys()]) await this.#stopCluster(name);
    this.#systemOptions = options;
  }

  async #stopCluster(name: SystemName): Promise<void> {
    await this.#clusters.get(name)?.stop();
    this.#clusters.delete(name);
  }

  async #cluster(name: SystemName): Promise<Cluster> {
    const cluster = this.#clusters.get(name) ?? (await this.newCluster(name, this.#systemOptions));
    this.#clusters.set(name, cluster);
    return cluster;
  }

  protected newCluster(name: SystemName, options: SystemOptions): Promise<Cluster> {
    const { binary, network } = this.options;
    return startSystem(name, this.newFolder(), { binary, network, ...options });
  }

  /** Measures a row on each system. A system that fails gets a new cluster, and one more attempt in this row. */
  async compare(
    row: RowOptions,
    measure: (cluster: Cluster) => Promise<Sample | Sample[]> | Sample,
  ): Promise<void> {
    const { id, title, systems, rounds = 1, isCold = false, isConcurrent = false } = row;
    if (!this.#shouldMeasure(id, title)) return;
    const entries = systems
      .filter((system) => this.options.systems.includes(system))
      .map((system) => ({ system, samples: [] as Sample[], errors: [] as string[] }));
    const before = { otherCpuSeconds: otherCpuSeconds(), at: performance.now() };
    const measureOnce = async ({ system, samples, errors }: (typeof entries)[number]): Promise<void> => {
      while (errors.length < (this.#hasTime() ? 2 : 1)) {
        try {
          if (isCold) await this.#stopCluster(system);
          const cluster = await this.#cluster(system);
          samples.push(...[await measure(cluster)].flat());
          return this.#recordCipher(cluster);
        } catch (error) {
          errors.push(`${system}: ${(error as Error).message}`);
          await this.#stopCluster(system);
        }
      }
    };
    for (let round = 0; round < rounds; round++) {
      if (isConcurrent) await Promise.all(entries.map(measureOnce));
      else for (const entry of entries) await measureOnce(entry);
    }
    const series = entries.map(({ system, samples }) => ({ system, samples }));
    // CPU time has a resolution of 10 ms, so a shorter row counts as a second.
    const seconds = Math.max(1, (performance.now() - before.at) / 1_000);
    this.#add({
      id,
      title,
      series,
      isInterleaved: rounds > 1,
      otherCpuPercent: (100 * Math.max(0, otherCpuSeconds() - before.otherCpuSeconds)) / seconds,
      failures: entries.flatMap(({ errors }) => errors),
    });
  }

  /** Records why a selected row has no samples. */
  skip(id: string, title: string, reason: string): void {
    if (this.#isSelected(id)) this.#add({ id, title, series: [], isInterleaved: false, failures: [reason] });
  }

  #recordCipher({ cipher }: Cluster): void {
    if (cipher !== null && !this.results.ciphers.includes(cipher)) this.results.ciphers.push(cipher);
  }

  #isSelected(id: string): boolean {
    return this.options.only.some((part) => id.includes(part));
  }

  #hasTime(): boolean {
    return performance.now() - this.#startedAt < this.options.secondsMax * 1_000;
  }

  #shouldMeasure(id: string, title: string): boolean {
    if (this.#hasTime()) return this.#isSelected(id);
    this.skip(id, title, 'the time limit was reached');
    return false;
  }

  #add(row: Row): void {
    this.results.rows.push(row);
    this.#save();
    process.stdout.write(`[${this.results.elapsedSeconds} s] ${formatRow(row)}`);
  }

  #save(): void {
    this.results.elapsedSeconds = Math.round((performance.now() - this.#startedAt) / 1_000);
    const { resultsFile } = this.options;
    mkdirSync(dirname(resultsFile), { recursive: true });
    // A failure may quote local paths.
    const json = JSON.stringify(this.results, roundNumbers, 1).replaceAll(ROOT, '');
    writeFileSync(resultsFile, `${json}\n`);
  }
}

/** Rounds to four digits, which is more than the measurements' precision. */
function roundNumbers(_: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(4)) : value;
}
