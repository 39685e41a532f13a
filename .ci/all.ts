// Everything that CI checks, one step after the other, and one sum of all tests at the end.
//
// The simulator's tests only compute, and no clock has a say in what they find. So they run beside the other steps, at the
// lowest priority, in the time that tests leave while they wait for a process, a lease or a timer.
//
// A failing step does not stop the others: one run shows all that is wrong. The last line is
// "N passed, N failed"; a step that failed without a failed test of its own (lint, types, a crashed
// tier) counts as one, so that a red run never says "0 failed".

import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';

/** Lines of each failing step that are shown again at the end, where a long log is looked at first. */
const LINES_AGAIN = 120;

interface Outcome {
  readonly script: string;
  readonly passed: number;
  readonly failed: number;
  readonly exitCode: number;
  readonly seconds: number;
  readonly output: string;
  /** Why the step failed, in its own words. */
  readonly why: string;
}

/** The count before a word in ava's closing lines ("  12 tests passed"), or null. The last such line
 * counts, since a test may print anything before them. */
function summed(output: string, word: string): number | null {
  const matches = [...output.matchAll(new RegExp(`^\\s*(\\d+) tests? ${word}\\s*$`, 'gm'))];
  const last = matches.at(-1);
  return last === undefined ? null : Number(last[1]);
}

/** How many tests passed. Beside a failure ava's closing lines leave that out, so the ticks count. */
function passedIn(output: string): number {
  return summed(output, 'passed') ?? [...output.matchAll(/^\s*[✔√] /gm)].length;
}

/** Returns the lines of the failed tests and ava's report below them. For other steps it returns the last lines. */
function whyFailed(output: string): string {
  const lines = output.trimEnd().split('\n');
  const rule = lines.findIndex((line) => line.trim() === '─');
  const crosses = lines.slice(0, Math.max(0, rule)).filter((line) => /^\s*[✘×] /.test(line));
  return [...crosses, ...lines.slice(rule === -1 ? -LINES_AGAIN : rule).slice(0, LINES_AGAIN)].join('\n');
}

const children = new Set<ChildProcess>();
// A process in a session of its own does not hear Ctrl-C.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
process.once('exit', () => {
  for (const { pid } of children) if (pid !== undefined) process.kill(-pid, 'SIGTERM');
});

/** Starts an npm script that gets only the processor time that no other process wants. */
function startBeside(script: string): ChildProcess {
  const args = ['-n', '19', 'npm', 'run', '-s', script];
  const child = spawn('nice', args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true });
  children.add(child);
  child.once('exit', () => children.delete(child));
  try {
    // Linux may first divide the time between sessions, by this number, and only then within each by `nice`.
    writeFileSync(`/proc/${child.pid}/autogroup`, '19');
  } catch {
    // This system has no such groups.
  }
  return child;
}

/** Waits for the end of an npm script. Its output is kept, and shown as it comes unless `isShown` is false. */
async function outcomeOf(script: string, child: ChildProcess, isShown = true): Promise<Outcome> {
  const startedAt = performance.now();
  let output = '';
  for (const [from, to] of [
    [child.stdout, process.stdout],
    [child.stderr, process.stderr],
  ] as const) {
    from?.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      if (isShown) to.write(text);
    });
  }
  const exitCode = await new Promise<number>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve(code ?? 1));
  });
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the escape character opens a colour code
  const plain = output.replace(/\x1b\[[\d;]*m/g, '');
  const counted = summed(plain, 'failed') ?? 0;
  return {
    script,
    passed: passedIn(plain),
    failed: exitCode === 0 ? counted : Math.max(1, counted),
    exitCode,
    seconds: (performance.now() - startedAt) / 1000,
    output,
    why: exitCode === 0 ? '' : whyFailed(plain),
  };
}

function tellEnd({ script, exitCode, seconds }: Outcome): void {
  process.stdout.write(`ci: ${script} ended with ${exitCode} after ${seconds.toFixed(1)} s\n`);
}

const outcomes: Outcome[] = [];

async function step(script: string): Promise<void> {
  process.stdout.write(`ci: npm run ${script}\n`);
  const child = spawn('npm', ['run', '-s', script], { stdio: ['ignore', 'pipe', 'pipe'] });
  const outcome = await outcomeOf(script, child);
  tellEnd(outcome);
  outcomes.push(outcome);
}

const isRoot = process.getuid?.() === 0;
// The system tier needs what this builds. If it fails, those tests say why.
const made = isRoot ? outcomeOf('test:prepare', startBeside('test:prepare'), false) : null;
await step('lint');
await step('types');
await step('test');
await step('test:integration');
const simulated = (async () => {
  await made;
  return outcomeOf('test:sim', startBeside('test:sim'), false);
})();
await step('test:soak');
await made;
if (isRoot) await step('test:system');
else process.stdout.write('ci: not running test:system: it needs root\n');
process.stdout.write('ci: npm run test:sim, which began beside the others\n');
const simulation = await simulated;
process.stdout.write(simulation.output);
tellEnd(simulation);
outcomes.push(simulation);

const red = outcomes.filter((outcome) => outcome.failed > 0);
for (const { script, why } of red) process.stdout.write(`ci: what ${script} said again:\n${why}\n`);
if (red.length > 0) process.stdout.write(`ci: failed: ${red.map((outcome) => outcome.script).join(', ')}\n`);
const passed = outcomes.reduce((sum, outcome) => sum + outcome.passed, 0);
const failed = outcomes.reduce((sum, outcome) => sum + outcome.failed, 0);
process.exitCode = failed === 0 ? 0 : 1;
process.stdout.write(`${passed} passed, ${failed} failed\n`);
