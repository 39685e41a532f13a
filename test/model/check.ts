// Checks the models of locks and of their handover by spin, whole or with one rule left out.
//
//   node test/model/check.ts          goes through every state, with all rules
//   node test/model/check.ts RULE     prints the shortest trace to an invariant violation without that rule
//
// It needs spin and gcc. Spin's -DTERMS=3 or -DROUNDS_B=2 extends the search to minutes.

import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const MODELS = ['locks', 'handover'];
const fileOf = (model: string): string => fileURLToPath(new URL(`./${model}.pml`, import.meta.url));
const execute = promisify(execFile);

export interface Rule {
  readonly model: string;
  readonly name: string;
  readonly number: number;
  readonly text: string;
}

export interface Verdict {
  /** The steps of the servers, clients and clocks that lead to an invariant violation. Empty if there is none. */
  readonly steps: readonly string[];
  /** The violated invariant, or null. */
  readonly broken: string | null;
  readonly states: number;
  /** Whether the search explored all reachable states. */
  readonly isWhole: boolean;
}

/** The model's rules: each `#define` that has a name, a number and a comment of the form `topic: text`. */
export function rules(model = 'locks'): Rule[] {
  const lines = readFileSync(fileOf(model), 'utf8').matchAll(
    /^#define ([A-Z_]+) +(\d+) +\/\* (\w[\w ]+: .*) \*\/$/gm,
  );
  return [...lines].map(([, name = '', number, text = '']) => ({
    model,
    name,
    number: Number(number),
    text,
  }));
}

/** Breadth first, so that the first trace found is a shortest one. */
export async function check(without: Rule | null, model = without?.model ?? 'locks'): Promise<Verdict> {
  const folder = mkdtempSync(join(tmpdir(), 'bramble-model-'));
  const run = async (command: string, ...args: string[]): Promise<string> =>
    (await execute(command, args, { cwd: folder, maxBuffer: 2 ** 26 })).stdout;
  const setting = `-DWITHOUT=${without?.number ?? 0}`;
  try {
    await run('spin', '-a', setting, fileOf(model));
    // Optimizing pays off only for the whole search. A search that ends at a violation is quicker than the
    // compiler.
    const effort = without === null ? '-O2' : '-O0';
    await run('gcc', effort, '-w', '-DSAFETY', '-DBFS', '-DNOREDUCE', '-DMEMLIM=4000', '-o', 'pan', 'pan.c');
    const output = await run(join(folder, 'pan'));
    const errors = Number(/errors: (\d+)/.exec(output)?.[1] ?? Number.NaN);
    const states = Number(/(\d+) states, stored/.exec(output)?.[1] ?? 0);
    const isWhole = errors === 0 && !output.includes('Search not completed');
    if (errors === 0) return { steps: [], broken: null, states, isWhole };
    const trace = await run('spin', '-t', '-T', '-k', `${model}.pml.trail`, setting, fileOf(model));
    const steps = trace.split('\n').filter((line) => /^(n\d|A|B|time) /.test(line));
    return { steps, broken: /^BROKEN: (.*)$/m.exec(trace)?.[1] ?? output, states, isWhole };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function main([name]: readonly string[]): Promise<number> {
  const all = MODELS.flatMap((model) => rules(model));
  const rule = all.find((one) => one.name === name) ?? null;
  if (name !== undefined && rule === null) {
    const list = all.map((one) => `  ${one.name.padEnd(16)}${one.text}`).join('\n');
    process.stderr.write(`The model has no rule "${name}". It has:\n${list}\n`);
    return 64;
  }
  for (const model of rule === null ? MODELS : [rule.model]) {
    const { steps, broken, states } = await check(rule, model);
    if (broken !== null) {
      process.stdout.write(`${steps.map((step) => `  ${step}`).join('\n')}\nbroken: ${broken}\n`);
      return 1;
    }
    process.stdout.write(`${model}: ${states.toLocaleString('en-US')} states, and no promise is broken\n`);
  }
  return 0;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) process.exitCode = await main(process.argv.slice(2));
