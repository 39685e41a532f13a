/**
 * Runs `bramble bench`: connects the clients, measures each workload, and removes its data.
 *
 * Invariant: the load clients close their sessions before the data is removed. A write in flight could otherwise
 * recreate the key.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { CODES } from '../../core/base/codes.ts';
import { BrambleError, RefusedError } from '../../core/base/errors.ts';
import { VALUE_BYTES_MAX } from '../../core/base/limits.ts';
import type { Client } from '../../core/index.ts';
import { openClient, withClient } from '../../host/connection/client.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { onInterrupt } from '../../host/process/interrupt.ts';
import {
  type Fixture,
  type Measurement,
  measure,
  type Resource,
  WORKLOADS,
  type Workload,
} from './workloads.ts';

const CLIENTS_MAX = 256;
const HEADER = ['WORKLOAD', 'CLIENTS', 'OPS/S', 'P50 MS', 'P90 MS', 'P99 MS', 'MAX MS'];

interface Plan {
  readonly workloads: readonly (readonly [name: string, workload: Workload])[];
  readonly clients: number;
  readonly durationMs: number;
  readonly fixture: Fixture;
}

export interface BenchResult extends Measurement {
  readonly workload: string;
  readonly clients: number;
}

function readPlan({ settings }: Context): Plan {
  const count = (flag: string, max: number): number => {
    const value = settings.number(flag) as number;
    if (value < 1 || value > max) throw wrongUsage(`--${flag} must be between 1 and ${max}`);
    return value;
  };
  const durationMs = settings.number('duration') as number;
  if (durationMs < 1) throw wrongUsage('--duration must be at least 1ms');
  const workloads = (settings.list('workloads') as readonly string[]).map((name) => {
    const workload = WORKLOADS.get(name);
    if (workload !== undefined) return [name, workload] as const;
    throw wrongUsage(
      `Unknown workload ${JSON.stringify(name)}: expected ${[...WORKLOADS.keys()].join(', ')}`,
    );
  });
  const name = `bench-${randomBytes(6).toString('hex')}`;
  const fixture = { name, value: 'x'.repeat(count('size', VALUE_BYTES_MAX)) };
  return { workloads, clients: count('clients', CLIENTS_MAX), durationMs, fixture };
}

export function runBench(context: Context): Promise<number> {
  const plan = readPlan(context);
  const use = async (control: Client): Promise<number> => {
    // Fail here if the cluster is unreachable, while there is nothing to remove.
    await control.kv.get(plan.fixture.name);
    const bench = new Bench(context, plan, control);
    context.outliveStdout(() => bench.stop());
    const running = bench.run();
    const interruptible = onInterrupt(async () => {
      bench.stop();
      await running.finally(() => control.close());
    });
    return running.finally(async () => {
      // The signal handler ends the process.
      if (interruptible.isInterrupted) await new Promise<never>(() => {});
      interruptible.stop();
    });
  };
  return withClient(context, use, { handlesSignals: true, endless: true });
}

class Bench {
  readonly #context: Context;
  readonly #plan: Plan;
  /** Creates and removes the data. */
  readonly #control: Client;
  readonly #clients: Client[] = [];
  /** What exists in the cluster, or may exist. */
  readonly #created = new Set<Resource>();
  readonly #stopping = new AbortController();

  constructor(context: Context, plan: Plan, control: Client) {
    this.#context = context;
    this.#plan = plan;
    this.#control = control;
  }

  /** Makes `run` remove the data and return. */
  stop(): void {
    this.#stopping.abort();
  }

  /** Rejects with the error that ended a workload, or else with an error of the cleanup. */
  async run(): Promise<number> {
    const errors: unknown[] = [];
    await this.#measureAll().catch((error) => errors.push(error));
    this.stop();
    this.#context.output.progress('');
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all(
      [...this.#created].map((each) => this.#remove(each).catch((error) => errors.push(error))),
    );
    if (errors.length > 0) throw errors[0];
    return EXIT.fine;
  }

  async #measureAll(): Promise<void> {
    const { output } = this.#context;
    const { workloads, fixture, durationMs } = this.#plan;
    const { signal } = this.#stopping;
    const stopped = once(signal, 'abort').then(() => null);
    const clients = this.#clients;
    // The control client has already printed any warnings about the key file.
    const quiet: Context = { ...this.#context, output: { ...output, message: () => {} } };
    while (clients.length < this.#plan.clients) clients.push(await openClient(quiet, 'bramble bench'));
    for (const [index, [name, workload]] of workloads.entries()) {
      if (signal.aborted) return;
      output.progress(`Measuring ${name} (${index + 1} of ${workloads.length})`);
      if (workload.needs !== undefined) await this.#create(workload.needs);
      if (signal.aborted) return;
      // A stop does not wait for the operations, because an acquire may block indefinitely.
      const measurement = await Promise.race([
        stopped,
        measure(workload, { clients, fixture, durationMs, signal }),
      ]);
      if (measurement === null || signal.aborted) return;
      await this.#print({ workload: name, clients: clients.length, ...measurement }, index === 0);
    }
  }

  async #create(resource: Resource): Promise<void> {
    if (this.#created.has(resource)) return;
    this.#created.add(resource);
    try {
      await resource.create(this.#control, this.#plan.fixture);
    } catch (error) {
      if (error instanceof BrambleError && error.definite) this.#created.delete(resource);
      throw error;
    }
  }

  async #remove({ noun, removeCommand, remove }: Resource): Promise<void> {
    const { fixture } = this.#plan;
    try {
      await remove(this.#control, fixture);
    } catch (error) {
      if (error instanceof RefusedError && error.code === CODES.notFound) return;
      this.#context.output.message(
        `The ${noun} "${fixture.name}" may remain. Remove it with: ${removeCommand} ${fixture.name}`,
      );
      throw error;
    }
  }

  /** The columns have a fixed width, so that each result can be printed as soon as it is known. */
  async #print(result: BenchResult, isFirst: boolean): Promise<void> {
    const { output, settings } = this.#context;
    if (settings.switch('json')) return output.json(result);
    const { workload, clients, perSecond, p50Ms, p90Ms, p99Ms, maxMs } = result;
    const cells = [workload, clients, perSecond, p50Ms, p90Ms, p99Ms, maxMs].map(String);
    for (const row of isFirst ? [HEADER, cells] : [cells]) {
      await output.line(
        row.map((cell, column) => (column === 0 ? cell.padEnd(9) : cell.padStart(9))).join(''),
      );
    }
  }
}
