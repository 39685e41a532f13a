// One run of the bench: its folder, its clusters, and its results, which are written after every row.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildEtcd, ETCD_VERSION } from './etcd.ts';
import { quantity, rowText } from './report.ts';
import type { Curve, Figures, Results, Row } from './results.ts';
import { buildBramble, type Cluster, type Driven, startBramble, startEtcd } from './systems.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));

export interface RunOptions {
  readonly folder: string;
  readonly results: Results;
  readonly json: string | null;
  /** Nothing is begun after so many seconds. */
  readonly secondsMax: number;
  readonly withEtcd: boolean;
  /** Leaves out every row and curve whose id does not contain this. */
  readonly only: string;
}

/** Starts what a curve needs, measures at one point, and stops it. */
export type Open = () => Promise<{
  measure(x: number): Promise<readonly Figures[]>;
  close(): Promise<unknown>;
}>;

export class Run {
  readonly results: Results;
  readonly folder: string;
  readonly #options: RunOptions;
  readonly #beganAt = performance.now();
  readonly #clusters = new Map<'bramble' | 'etcd', Cluster>();
  readonly #wanted = new Set<'bramble' | 'etcd'>(['bramble']);
  #hasEtcd = false;
  #started = 0;

  constructor(options: RunOptions) {
    this.#options = options;
    this.results = options.results;
    this.folder = options.folder;
  }

  /** A folder of its own for one more cluster. */
  newFolder(name: string): string {
    return join(this.folder, `${name}-${++this.#started}`);
  }

  /** Starts what is compared; without etcd where it is missing. */
  async prepare(): Promise<void> {
    const missing = this.#options.withEtcd ? this.#buildEtcd() : 'etcd is left out, as asked for';
    if (missing === null) {
      this.#wanted.add('etcd');
      this.#hasEtcd = true;
    } else this.note(missing);
    await buildBramble(this.folder);
    await this.#startMissing();
  }

  #buildEtcd(): string | null {
    process.stdout.write(`building etcd ${ETCD_VERSION}, which takes minutes the first time\n`);
    return buildEtcd();
  }

  /** What has failed, or did not start, is started anew before the next row. */
  async #startMissing(): Promise<void> {
    for (const kind of this.#wanted) {
      if (this.#clusters.has(kind)) continue;
      try {
        const { cluster } = kind === 'bramble' ? await this.startBramble() : await this.startEtcd();
        this.#clusters.set(kind, cluster);
      } catch (error) {
        this.note(`${kind} did not start: ${(error as Error).message}`);
      }
    }
  }

  /** One more cluster, which the caller stops. */
  async startBramble(servers = 3, syncMs = 0): Promise<Driven> {
    const options = { programs: this.folder, servers, syncMs };
    return { name: 'bramble', cluster: await startBramble(this.newFolder('bramble'), options) };
  }

  async startEtcd(syncMs = 0): Promise<Driven> {
    return { name: 'etcd (Go)', cluster: await startEtcd(this.newFolder('etcd'), { syncMs }) };
  }

  /** A cluster that failed is not used again. */
  async drop(cluster: Cluster): Promise<void> {
    await cluster.stop();
    for (const [kind, one] of this.#clusters) if (one === cluster) this.#clusters.delete(kind);
  }

  /** bramble, and etcd by its own client. */
  get systems(): Driven[] {
    const names = { bramble: 'bramble', etcd: 'etcd (Go)' } as const;
    return [...this.#clusters].map(([kind, cluster]) => ({
      name: names[kind],
      cluster,
    }));
  }

  /** For good: what comes later brings its own. */
  async stopClusters(): Promise<void> {
    this.#wanted.clear();
    await Promise.all([...this.#clusters.values()].map((cluster) => cluster.stop()));
    this.#clusters.clear();
  }

  /** Whether its client is there, so that a cluster of it can be started. */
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
    // A failure may quote a stack, whose paths are this machine's.
    writeFileSync(json, `${JSON.stringify(this.results, rounded, 1).replaceAll(ROOT, '')}\n`);
  }

  #hasTime(): boolean {
    return performance.now() - this.#beganAt < this.#options.secondsMax * 1_000;
  }

  /** Whether there is time for it and it was asked for. */
  wants(id: string, title: string): boolean {
    if (!id.includes(this.#options.only)) return false;
    if (this.#hasTime()) return true;
    this.note(`${title}: left out, since the time was over`);
    return false;
  }

  /** Measures one row; a failure costs this row alone. */
  async row(
    id: string,
    title: string,
    measure: () => Promise<readonly Figures[] | { systems: readonly Figures[]; failure: string }>,
  ): Promise<void> {
    if (!this.wants(id, title)) return;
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

  /** Measures a curve point by point; a failure ends it there. */
  async curve(
    about: Omit<Curve, 'points' | 'failure'>,
    points: readonly number[],
    open: Open,
  ): Promise<void> {
    if (!this.wants(about.id, about.title)) return;
    let curve: Curve = { ...about, points: [] };
    const index = this.results.curves.push(curve) - 1;
    let opened: Awaited<ReturnType<Open>> | null = null;
    try {
      opened = await open();
      for (const x of points) {
        if (!this.#hasTime())
          throw new Error(`${quantity(x, about.unit)} and more are left out, since the time was over`);
        const systems = await opened.measure(x);
        curve = { ...curve, points: [...curve.points, { x, systems }] };
        this.results.curves[index] = curve;
        this.save();
        const title = `${about.title}: ${quantity(x, about.unit)}`;
        process.stdout.write(rowText({ id: about.id, title, systems }));
      }
    } catch (error) {
      const failure = (error as Error).message;
      this.results.curves[index] = { ...curve, failure };
      this.save();
      process.stdout.write(`${about.title}: ${failure}\n`);
    } finally {
      await opened?.close();
    }
  }
}

/** Four digits say all that such measurements know. */
function rounded(_: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(4)) : value;
}
