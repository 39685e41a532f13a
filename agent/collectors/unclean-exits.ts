/**
 * Remembers the local server's recent crashes, and the reboots that ended it. A server says whether its start follows an
 * unclean exit, so this needs no service manager, and an orderly restart never counts. The file is written once for
 * each start of the server.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod/mini';
import { replaceFile } from '../../core/node/durable-files.ts';
import type { AgentFacts } from '../../problems/facts.ts';
import { LIMITS } from '../../problems/limits.ts';
import type { StatusMetrics } from './status-metrics.ts';

const EXITS_MAX = 100;

const memory = z.object({
  /** The boot and the process of the server's latest run. */
  boot: z.string(),
  process: z.string(),
  /** True once an injected fault has killed that run. */
  wasKilled: z.boolean(),
  exits: z.array(z.object({ atMs: z.number(), isReboot: z.boolean() })),
});
type Memory = z.infer<typeof memory>;

export class UncleanExits {
  readonly #path: string;
  readonly #boot: string;
  #memory: Memory;

  /** `directory` is the agent's, and `boot` identifies the machine's current boot. */
  constructor(directory: string, boot: string) {
    this.#path = join(directory, 'unclean-exits.json');
    this.#boot = boot;
    try {
      this.#memory = memory.parse(JSON.parse(readFileSync(this.#path, 'utf8')));
    } catch {
      this.#memory = { boot, process: '', wasKilled: false, exits: [] };
    }
  }

  /** `metrics` are those of a running server. The times are of the wall clock, which alone outlasts a reboot. */
  observe(metrics: StatusMetrics, uptimeMs: number, nowMs = Date.now()): void {
    const process = `${metrics.get('pid')} ${metrics.get('process_start_ticks')}`;
    const { boot, wasKilled } = this.#memory;
    if (boot === this.#boot && process === this.#memory.process) return;
    const exits = this.#recent(nowMs);
    if (metrics.get('follows_unclean_exit') === 1 && !wasKilled)
      exits.push({ atMs: Math.round(nowMs - uptimeMs), isReboot: boot !== this.#boot });
    this.#store({ boot: this.#boot, process, wasKilled: false, exits: exits.slice(-EXITS_MAX) });
  }

  /** Call this when an injected fault has killed the server. */
  excuse(): void {
    if (!this.#memory.wasKilled) this.#store({ ...this.#memory, wasKilled: true });
  }

  facts(nowMs = Date.now()): Pick<AgentFacts, 'crashes' | 'reboots'> {
    const exits = this.#recent(nowMs);
    const reboots = exits.filter(({ isReboot }) => isReboot).length;
    return exits.length === 0 ? {} : { crashes: exits.length - reboots, reboots };
  }

  /** A board without a battery starts with its clock behind, so an exit may seem to be in the future. */
  #recent(nowMs: number): Memory['exits'] {
    return this.#memory.exits.filter(({ atMs }) => Math.abs(nowMs - atMs) < LIMITS.crashes.withinMs);
  }

  #store(next: Memory): void {
    this.#memory = next;
    try {
      replaceFile(this.#path, JSON.stringify(next));
    } catch {
      // On a full or read-only disk, the memory lasts as long as this agent.
    }
  }
}
