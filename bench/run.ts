// One benchmark run: its temporary folder, its clusters, and its results, which are saved after every row.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildEtcd, ETCD_VERSION } from './etcd.ts';
import { formatQuantity, rowText } from './report.ts';
import type { Curve, Figures, Results, Row } from './results.ts';
import { buildBramble, type Cluster, type SystemUnderTest, startBramble, startEtcd } from './systems.ts';

const ROOT = fileURLToPath(new URL('../', import.meta.url));

export interface RunOptions {
  readonly folder: string;
  readonly results: Results;
  readonly json: string | null;
  /** The run begins no new measurement after this many seconds. */
  readonly secondsMax: number;
  readonly withEtcd: boolean;
  /** Only rows and curves whose id contains this string are measured. */
  readonly only: string;
}

/** Sets up a curve, and returns functions that measure one point and clean up. */
export type CurveSetup = () => Promise<{
  measure(x: number): Promise<readonly Figures[]>;
  close(): Promise<unknown>;
}>;

export class Run {
  readonly results: Results;
  readonly folder: string;
  readonly #options: RunOptions;
  readonly #beganAt = performance.now();
  readonly #clusters = new Map<'bramble' | 'etcd', Cluster>();
  readonly #requiredClusters = new Set<'bramble' | 'etcd'>(['bramble']);
  #hasEtcd = false;
  #folderCount = 0;

  constructor(options: RunOptions) {
    this.#options = options;
    this.results = options.results;
    this.folder = options.folder;
  }

  /** Returns a unique folder path for a new cluster. */
  newFolder(name: string): string {
    return join(this.folder, `${name}-${++this.#folderCount}`);
  }

  /** Starts the clusters to compare. Skips etcd if it is unavailable. */
  async prepare(): Promise<void> {
    const skipReason = this.#options.withEtcd ? this.#buildEtcd() : 'Skipping etcd: --no-etcd is set';
    if (skipReason === null) {
      this.#requiredClusters.add('etcd');
      this.#hasEtcd = true;
    } else this.note(skipReason);
    await buildBramble(this.folder);
    await this.#startMissing();
  }

  #buildEtcd(): string | null {
    process.stdout.write(`building etcd ${ETCD_VERSION}, which takes minutes the first time\n`);
    return buildEtcd();
  }

  /** Before the next row, restarts each cluster that failed or did not start. */
  async #startMissing(): Promise<void> {
    for (const kind of this.#requiredClusters) {
      if (this.#clusters.has(kind)) continue;
      try {
        const { cluster } = kind === 'bramble' ? await this.startBramble() : await this.startEtcd();
        this.#clusters.set(kind, cluster);
      } catch (error) {
        this.note(`${kind} did not start: ${(error as Error).message}`);
      }
    }
  }

  /** Starts an extra cluster, which the caller must stop. */
  async startBramble(servers = 3, syncMs = 0): Promise<SystemUnderTest> {
    const options = { programs: this.folder, servers, syncMs };
    return { name: 'bramble', cluster: await startBramble(this.newFolder('bramble'), options) };
  }

  async startEtcd(syncMs = 0): Promise<SystemUnderTest> {
    return { name: 'etcd (Go)', cluster: await startEtcd(this.newFolder('etcd'), { syncMs }) };
  }

  /** Stops a cluster that failed. The next row starts a new one. */
  async discardCluster(cluster: Cluster): Promise<void> {
    await cluster.stop();
    for (const [kind, candidate] of this.#clusters) if (candidate === cluster) this.#clusters.delete(kind);
  }

  /** The running shared clusters: bramble, and etcd with its Go client. */
  get systems(): SystemUnderTest[] {
    const names = { bramble: 'bramble', etcd: 'etcd (Go)' } as const;
    return [...this.#clusters].map(([kind, cluster]) => ({
      name: names[kind],
      cluster,
    }));
  }

  /** Stops the shared clusters permanently. Later measurements start their own. */
  async stopClusters(): Promise<void> {
    this.#requiredClusters.clear();
    await Promise.all([...this.#clusters.values()].map((cluster) => cluster.stop()));
    this.#clusters.clear();
  }

  /** Whether etcd and its client are available, so that an etcd cluster can be started. */
  get hasEtcd(): boolean {
    return this.#hasEtcd;
  }

  note(text: string): void {
    this.results.notes.push(text);
    process.stdout.write(`${text}\n`);
    this.save();
  }

  save(): void {
    this.results.tookSeconds = Math.round((performance.now() - this.#beganAt) / 1_000);
    const { json } = this.#options;
    if (json === null) return;
    mkdirSync(dirname(json), { recursive: true });
    // An error may include a stack trace, so strip this machine's paths.
    writeFileSync(json, `${JSON.stringify(this.results, roundingReplacer, 1).replaceAll(ROOT, '')}\n`);
  }

  #hasTime(): boolean {
    return performance.now() - this.#beganAt < this.#options.secondsMax * 1_000;
  }

  /** Whether this measurement is selected and the run has time left for it. */
  shouldRun(id: string, title: string): boolean {
    if (!id.includes(this.#options.only)) return false;
    if (this.#hasTime()) return true;
    this.note(`${title}: skipped, because the time limit was reached`);
    return false;
  }

  /** Measures one row. A failure affects only this row. */
  async row(
    id: string,
    title: string,
    measure: () => Promise<readonly Figures[] | { systems: readonly Figures[]; failure: string }>,
  ): Promise<void> {
    if (!this.shouldRun(id, title)) return;
    await this.#startMissing();
    let row: Row;
    try {
      const measured = await measure();
      row = 'systems' in measured ? { id, title, ...measured } : { id, title, systems: measured };
    } catch (error) {
      row = { id, title, systems: [], failure: (error as Error).message };
    }
    this.results.rows.push(row);
    this.save();
    process.stdout.write(rowText(row));
  }

  /** Measures a curve point by point, and stops at the first failure. */
  async curve(
    description: Omit<Curve, 'points' | 'failure'>,
    points: readonly number[],
    open: CurveSetup,
  ): Promise<void> {
    if (!this.shouldRun(description.id, description.title)) return;
    let curve: Curve = { ...description, points: [] };
    const index = this.results.curves.push(curve) - 1;
    let activeCurve: Awaited<ReturnType<CurveSetup>> | null = null;
    try {
      activeCurve = await open();
      for (const x of points) {
        if (!this.#hasTime())
          throw new Error(
            `${formatQuantity(x, description.unit)} and above were skipped, because the time limit was reached`,
          );
        const systems = await activeCurve.measure(x);
        curve = { ...curve, points: [...curve.points, { x, systems }] };
        this.results.curves[index] = curve;
        this.save();
        const title = `${description.title}: ${formatQuantity(x, description.unit)}`;
        process.stdout.write(rowText({ id: description.id, title, systems }));
      }
    } catch (error) {
      const failure = (error as Error).message;
      this.results.curves[index] = { ...curve, failure };
      this.save();
      process.stdout.write(`${description.title}: ${failure}\n`);
    } finally {
      await activeCurve?.close();
    }
  }
}

/** Rounds to four digits, since the measurements are no more precise than that. */
function roundingReplacer(_: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(4)) : value;
}
