// A cluster with a gateway, on which the matrix starts each recipe in each form.
//
// All forms do the same work. It prints "start" and its period, record or value, and lasts while the file `hold` exists.
// After SIGTERM it prints "stopping", lasts while the file `drain` exists, and ends without an error of its own.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import type { ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { Cluster } from '../support/cluster.ts';
import { Fleet } from '../support/gateways.ts';
import {
  bramble,
  ENTRY,
  type Ended,
  eventually,
  type Running,
  type RunOptions,
  startProgram,
  temporaryFolder,
} from '../support/processes.ts';
import { PYTHON_PACKAGE } from '../support/python.ts';

export const RECIPES = ['once', 'elect', 'semaphore', 'service', 'consume', 'work', 'watch'] as const;
export const FORMS = ['command', 'library', 'python'] as const;
export type Recipe = (typeof RECIPES)[number];
export type Form = (typeof FORMS)[number];

export const DAY_MS = 86_400_000;
export const NOON = Date.parse('2026-03-10T12:00Z');

export interface Settings {
  /** The wall clock is frozen at this time. */
  readonly nowMs?: number;
  readonly everyMs?: number | undefined;
  readonly everyMonths?: number;
  readonly timeZone?: string;
  readonly timeLimitMs?: number;
  readonly timeoutMs?: number;
  readonly ttlMs?: number;
  readonly slots?: number;
  readonly from?: 'start' | 'end';
  /** Python: the recipe runs in a child that is forked after the client was used. */
  readonly isWorker?: boolean;
  readonly hasGevent?: boolean;
  readonly python?: string;
  /** The command line's form in this release, whatever the cell's form. */
  readonly entry?: string;
  readonly config?: string;
  /** A program that starts the recipe. */
  readonly launcher?: readonly string[];
}

const WORK = `trap 'echo stopping; while [ -e drain ]; do sleep 0.1; done; exit 0' TERM
if [ -n "$BRAMBLE_OFFSET$BRAMBLE_KEY" ]; then echo "start $(cat)"; else echo "start \${BRAMBLE_PERIOD:-a}"; fi
while [ -e hold ]; do sleep 0.2; done`;

function commandLine(recipe: Recipe, name: string, settings: Settings): string[] {
  const { everyMs, everyMonths, timeZone, timeLimitMs, timeoutMs, ttlMs, slots, from, config } = settings;
  const flag = (key: string, value: unknown, unit = ''): string[] =>
    value === undefined ? [] : [`--${key}=${value}${unit}`];
  const words = {
    once: [
      'once',
      name,
      ...flag('every', everyMs, 'ms'),
      ...flag('every', everyMonths, 'mo'),
      ...flag('time-zone', timeZone),
    ],
    elect: ['elect', name, '--value=a'],
    semaphore: ['lock', name, ...flag('slots', slots)],
    service: ['service', 'register', name, 'a'],
    consume: ['consume', name, '--name=c', ...flag('from', from)],
    work: ['work', name, '--name=q', ...flag('from', from)],
    watch: ['kv', 'watch', name, '--initial', '--latest'],
  }[recipe];
  const ttl = recipe === 'watch' ? [] : flag('ttl', ttlMs, 'ms');
  const limits = [...flag('time-limit', timeLimitMs, 'ms'), ...flag('timeout', timeoutMs, 'ms')];
  return [...words, ...ttl, ...limits, ...flag('config', config), '--', 'sh', '-c', WORK];
}

export interface Site {
  readonly t: ExecutionContext;
  readonly cluster: Cluster;
  readonly gateways: Fleet;
  readonly client: Client;
  readonly environment: Readonly<Record<string, string>>;
  /** Runs a client command that must succeed. */
  run(args: readonly string[], options?: RunOptions): Promise<Ended>;
}

/** One server, or with `entry` three of that release. */
export async function openSite(t: ExecutionContext, entry?: string): Promise<Site> {
  const cluster = await Cluster.start(t, entry === undefined ? 1 : 3, { run: { entry } });
  const environment = { ...cluster.environment, TZ: 'UTC' };
  const run: Site['run'] = async (args, options) => {
    const ended = await bramble(t, args, { environment, ...options });
    t.is(ended.code, 0, ended.stderr);
    return ended;
  };
  const gateways = await Fleet.start(t, cluster.addresses, 1);
  return { t, cluster, gateways, client: await cluster.connect(), environment, run };
}

/** What the work was started for, in order. */
export const starts = ({ stdout }: Running): string[] => stdout.match(/(?<=^start ).*(?=\n)/gm) ?? [];

/** One recipe in one form. Its lock, log and key share one name. */
export class Cell {
  readonly site: Site;
  readonly recipe: Recipe;
  readonly form: Form;
  readonly name: string;
  readonly folder: string;

  constructor(site: Site, recipe: Recipe, form: Form) {
    this.site = site;
    this.recipe = recipe;
    this.form = form;
    this.name = `${recipe}-${form}`;
    this.folder = temporaryFolder(site.t);
  }

  /** Sets the key and appends a record. */
  async publish(value: string): Promise<void> {
    await this.site.client.write([
      { put: this.name, value },
      { append: this.name, data: value },
    ]);
  }

  set(file: 'hold' | 'drain', exists: boolean): void {
    if (exists) writeFileSync(join(this.folder, file), '');
    else rmSync(join(this.folder, file), { force: true });
  }

  start(given: Settings = {}): Running {
    const { site, recipe, name, folder } = this;
    const period = recipe === 'once' ? { nowMs: NOON, everyMs: given.everyMonths ? undefined : DAY_MS } : {};
    const settings = { ttlMs: 20_000, slots: 1, ...period, ...given };
    const args = [recipe, name, JSON.stringify(settings)];
    const actor = join(import.meta.dirname, '..', 'python', 'recipe_actor.py');
    const words = {
      command: [process.execPath, given.entry ?? ENTRY, ...commandLine(recipe, name, settings)],
      library: [process.execPath, join(import.meta.dirname, 'actor.ts'), ...args],
      python: [given.python ?? 'python3', '-u', actor, ...args, ...site.gateways.urls],
    }[given.entry === undefined ? this.form : 'command'];
    const environment = {
      ...site.environment,
      PYTHONPATH: join(PYTHON_PACKAGE, 'src'),
      PYTHONDONTWRITEBYTECODE: '',
      NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE ?? '',
      ...(settings.nowMs
        ? { NODE_OPTIONS: `--import=data:text/javascript,Date.now=()=>${settings.nowMs}` }
        : {}),
    };
    const [program = '', ...rest] = [...(given.launcher ?? []), ...words];
    const running = startProgram(site.t, program, rest, { folder, environment });
    // Work that outlived its parent would keep the pipes open.
    site.t.teardown(() => rmSync(folder, { recursive: true, force: true }));
    return running;
  }

  /** Starts the recipe, and waits until it is in the middle of its work. */
  async working(settings: Settings = {}): Promise<Running> {
    this.set('hold', true);
    const running = this.start(settings);
    await running.line(/^start /);
    return running;
  }

  /** Calls the job, and asserts for which period it ran, if any. */
  async expectRun(period: string | null, settings: Settings = {}): Promise<Running> {
    const running = this.start(settings);
    this.site.t.is((await running.ended).code, 0, running.stderr);
    this.expect(starts(running), period === null ? [] : [`${period}:00:00`]);
    return running;
  }

  expect(actual: unknown, expected: unknown): void {
    this.site.t.deepEqual(actual, expected, this.name);
  }

  untilWaiters(count: number): Promise<void> {
    const suffix = this.recipe === 'once' ? '.once' : this.recipe === 'consume' ? '.consumer.c' : '';
    const find = () => this.site.client.locks.find(this.name + suffix);
    return eventually(
      async () => (await find())?.waiters.length === count,
      `${this.name} has ${count} waiters`,
    );
  }

  untilWorkers(count: number): Promise<void> {
    const list = () => this.site.client.queues.list(this.name);
    return eventually(
      async () => (await list())[0]?.workers.length === count,
      `${this.name} has ${count} workers`,
    );
  }

  /** Waits until the consumer or the queue has finished the records before `offset`, and no others. */
  untilOffset(offset: number): Promise<void> {
    const { consumers, queues } = this.site.client;
    const list = async () =>
      this.recipe === 'work'
        ? (await queues.list(this.name)).filter(({ running }) => running === 0)
        : consumers.list(this.name);
    return eventually(async () => (await list())[0]?.offset === offset, `${this.name} is at ${offset}`);
  }

  async isListed(): Promise<boolean> {
    return (await this.site.client.services.list(this.name)).length > 0;
  }

  async job() {
    return (await this.site.client.jobs.list()).find(({ name }) => name === this.name);
  }
}
