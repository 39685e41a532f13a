// Python in tests: programs that use the client which a gateway serves, and tools from PyPI.

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestGateway } from './gateways.ts';
import { type Running, startProgram, type Teardown, temporaryFolder } from './processes.ts';

const run = promisify(execFile);

export const PYTHON_PACKAGE = join(import.meta.dirname, '..', '..', 'clients', 'python');

const ENVIRONMENTS = join(import.meta.dirname, '..', '..', '.artifacts', 'python');

/**
 * The marker file comes last, so an interrupted installation starts again. pip must compile the sources: under
 * PYTHONDONTWRITEBYTECODE, each process would otherwise compile what it imports.
 */
const INSTALL = `[ -e "$1/complete" ] && exit
"$3" -m venv --clear "$1" && "$1/bin/pip" install --quiet -r "$2" && touch "$1/complete"`;

/**
 * Resolves to the `bin` folder of a virtual environment with the packages that `python-SET.txt` pins. It is installed
 * once for each content of that file and each Python version. Concurrent callers wait for one installation.
 */
export async function pythonTools(set: string, python = 'python3'): Promise<string> {
  const requirements = join(import.meta.dirname, `python-${set}.txt`);
  const { stdout: version } = await run(python, ['-VV']);
  const hash = createHash('sha256')
    .update(INSTALL + version)
    .update(readFileSync(requirements))
    .digest('hex');
  const folder = join(ENVIRONMENTS, `${set}-${hash.slice(0, 12)}`);
  mkdirSync(ENVIRONMENTS, { recursive: true });
  await run('flock', [`${folder}.lock`, 'sh', '-c', INSTALL, 'sh', folder, requirements, python]);
  return join(folder, 'bin');
}

export interface PythonOptions {
  /** The gateways that `client` knows. */
  readonly urls: readonly string[];
  /** For how many seconds it repeats a request. */
  readonly timeoutS?: number;
}

/** A folder with `bramble.py`, as a user gets it from a gateway. */
export async function pythonFolder(t: Teardown, gateway: TestGateway): Promise<string> {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'bramble.py'), await (await gateway.ask('/bramble.py')).text());
  return folder;
}

/** Runs `lines` after `client` is made. What the program prints comes at once. */
export function startPython(
  t: Teardown,
  folder: string,
  lines: string,
  { urls, timeoutS = 60 }: PythonOptions,
): Running {
  const head = `import bramble, json, os, signal, sys, threading, time\nclient = bramble.Client(${JSON.stringify(urls)}, timeout=${timeoutS})\n`;
  return startProgram(t, 'python3', ['-B', '-u', '-c', head + lines], { folder });
}
