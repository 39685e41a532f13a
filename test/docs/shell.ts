// A reader's terminal: one bash in its own network and PID namespaces. Examples can therefore use the default ports,
// and no process outlives the test.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { ROOT } from '../../docs/tools/files.ts';
import { APPLICATION_TOOLS, npmTools } from '../support/npm-tools.ts';
import { cleanEnvironment, type Teardown, temporaryFolder, WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { PYTHON_PACKAGE, pythonTools } from '../support/python.ts';
import { type CommandStep, outputMatches, type Step } from './page.ts';

const TOOLS = join(await npmTools(APPLICATION_TOOLS), 'node_modules');
/** pytest with the Python client as its plugin. Other Python programs import the file that the guide downloads. */
const PYTEST = `#!/bin/sh
PYTHONPATH='${PYTHON_PACKAGE}/src' PYTEST_PLUGINS=bramble exec '${await pythonTools('client')}/pytest' "$@"
`;
const JOB_NOTICE = /^\[\d+\][+-]? |^bash: line \d+: +\d+ (?:Killed|Terminated)/;
const POLL_MS = 25;

function linesOf(output: string): string[] {
  const lines = output === '' ? [] : output.replace(/\n$/, '').split('\n');
  return lines.filter((line) => !JOB_NOTICE.test(line));
}

/** A folder in which `bramble`, `node` and the JavaScript library work as they do after docs/install.md. */
function prepareFolder(folder: string): NodeJS.ProcessEnv {
  mkdirSync(join(folder, '.bin'));
  mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true });
  for (const path of ['vitest', '.bin/vitest'])
    symlinkSync(join(TOOLS, path), join(folder, 'node_modules', path));
  symlinkSync(join(ROOT, 'bin/bramble.cjs'), join(folder, '.bin/bramble'));
  symlinkSync(process.execPath, join(folder, '.bin/node'));
  writeFileSync(join(folder, '.bin/pytest'), PYTEST, { mode: 0o755 });
  symlinkSync(join(ROOT, 'core'), join(folder, 'node_modules/bramble'));
  return cleanEnvironment({
    PATH: `${folder}/.bin:${process.env.PATH}`,
    PYTHONDONTWRITEBYTECODE: '1',
    PYTHONUNBUFFERED: '1',
    NO_COLOR: '1',
    no_proxy: '*',
  });
}

export class Shell {
  readonly #folder: string;
  readonly #bash: ChildProcess;
  readonly #timeoutMs: number;
  #foreground = '';
  #background = '';
  /** True if a step has matched a background line without its newline, which Python writes separately. */
  #isNewlineDue = false;
  #exitCode = '';

  constructor(t: Teardown, timeoutMs = WAIT_TIMEOUT_MS) {
    this.#timeoutMs = timeoutMs;
    this.#folder = temporaryFolder(t);
    this.#bash = spawn('unshare', ['--net', '--pid', '--fork', '--kill-child', '--mount-proc', 'bash'], {
      cwd: this.#folder,
      env: prepareFolder(this.#folder),
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    this.#bash.stdin!.on('error', () => {}).write('ip link set lo up; set -m; exec 3>&2 2>&1\n');
    this.#bash.stdout!.setEncoding('utf8').on('data', (text: string) => {
      const [output = '', code, rest] = (this.#foreground + text).split('\0');
      this.#foreground = rest === undefined ? this.#foreground + text : output + rest;
      if (rest !== undefined) this.#exitCode = code!;
    });
    this.#bash.stderr!.setEncoding('utf8').on('data', (text: string) => {
      this.#background += this.#isNewlineDue ? text.replace(/^\n/, '') : text;
      this.#isNewlineDue = false;
    });
    const closed = once(this.#bash, 'close');
    t.teardown(async () => {
      // TERM comes first, so that `bramble lock` can remove the control group of its job.
      this.#bash.stdin!.end('kill $(jobs -p); wait\n');
      await Promise.race([closed, setTimeout(5_000, null, { ref: false })]);
      this.#bash.kill('SIGKILL');
      await closed;
    });
  }

  /** Throws if the output or the exit code differs from the page. */
  async run(step: Step): Promise<void> {
    if (step.type === 'skip') return;
    if (step.type === 'file') return writeFileSync(join(this.#folder, step.name), step.text);
    const deadline = performance.now() + this.#timeoutMs;
    this.#send(step);
    while (!this.#matches(step)) {
      const isWrong = this.#exitCode !== '' && !this.#canStillMatch(step);
      if (performance.now() > deadline || (isWrong && !step.isPolled)) throw this.#mismatch(step);
      if (isWrong) this.#send(step);
      await setTimeout(POLL_MS);
    }
    this.#isNewlineDue ||= /[^\n]$/.test(this.#background);
    this.#background = '';
  }

  #send({ command, isBackground }: CommandStep): void {
    this.#foreground = '';
    this.#exitCode = '';
    const quoted = `'${command.replaceAll("'", `'\\''`)}'`;
    const redirection = isBackground ? '>&3 2>&3' : '';
    this.#bash.stdin!.write(`eval ${quoted} </dev/null ${redirection} 3>&-; printf '\\0%s\\0' $?\n`);
  }

  #matches({ output, exitCode }: CommandStep): boolean {
    if (this.#exitCode !== String(exitCode)) return false;
    return outputMatches(output, linesOf(this.#foreground), linesOf(this.#background));
  }

  /** After the command has ended, only background jobs can supply the missing lines. */
  #canStillMatch({ output, exitCode, isPolled }: CommandStep): boolean {
    if (isPolled || this.#exitCode !== String(exitCode)) return false;
    const printed = linesOf(this.#foreground).length + linesOf(this.#background).length;
    return printed < output.length || output.includes('…');
  }

  #mismatch({ line, command, output, exitCode }: CommandStep): Error {
    return new Error(
      [
        `line ${line}: $ ${command}`,
        `--- expected, with exit code ${exitCode}:`,
        ...output,
        `--- got, with exit code ${this.#exitCode || '(still running)'}:`,
        ...linesOf(this.#foreground),
        '--- and from background jobs:',
        ...linesOf(this.#background),
      ].join('\n'),
    );
  }
}
