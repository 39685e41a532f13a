// Watches, from outside the nodes, on which of them each program runs.

import { readdirSync, readFileSync } from 'node:fs';

const SAMPLE_MS = 50;

export class Census {
  /** Each time that a program ran on two nodes. */
  readonly overlaps = new Set<string>();
  /** A frozen node cannot stop its programs, so they do not count until it has. */
  excused: string | null = null;
  samples = 0;
  readonly #cgroup: RegExp;
  readonly #programs: readonly string[];
  readonly #timer: NodeJS.Timeout;
  /** The node of each process, or '' for the host's own. A node's processes start in its cgroup. */
  #nodes = new Map<string, string>();

  /** `bed` is the prefix of the nodes' cgroups. */
  constructor(bed: string, programs: readonly string[]) {
    this.#cgroup = new RegExp(`/${bed}-(pi\\d)/`);
    this.#programs = programs;
    this.#timer = setInterval(() => this.#sample(), SAMPLE_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  nodesOf(program: string): string[] {
    return [...new Set(this.#find().flatMap((each) => (each.program === program ? each.node : [])))];
  }

  #sample(): void {
    this.samples++;
    const found = this.#find().filter(({ node }) => node !== this.excused);
    for (const one of found) {
      const other = found.find(({ program, node }) => program === one.program && node > one.node);
      // One may have ended while the list was read.
      if (other !== undefined && [one, other].every(({ pid }) => this.#describe(pid).length > 0))
        this.overlaps.add(`${one.program} on ${one.node} (${one.pid}) and ${other.node} (${other.pid})`);
    }
  }

  #find() {
    const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
    this.#nodes = new Map(pids.map((pid) => [pid, this.#nodes.get(pid) ?? this.#nodeOf(pid)]));
    return pids.flatMap((pid) => this.#describe(pid));
  }

  #nodeOf(pid: string): string {
    try {
      return this.#cgroup.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1] ?? '';
    } catch {
      return '';
    }
  }

  #describe(pid: string): { pid: string; program: string; node: string }[] {
    const node = this.#nodes.get(pid);
    if (!node) return [];
    try {
      const [, program = '', state] = /\((.*)\) (\w)/s.exec(readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? [];
      return state === 'Z' || !this.#programs.includes(program) ? [] : [{ pid, program, node }];
    } catch {
      return [];
    }
  }
}
