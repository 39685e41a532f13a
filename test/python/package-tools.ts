// Runs the Python package's development tools.

import { join } from 'node:path';
import process from 'node:process';
import type { ExecutionContext } from 'ava';
import { type RunOptions, startProgram } from '../support/processes.ts';
import { PYTHON_PACKAGE, pythonTools } from '../support/python.ts';

export const tools = await pythonTools('client');

export async function succeeds(
  t: ExecutionContext,
  command: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const [program = '', ...args] = command;
  const { code, stdout, stderr } = await startProgram(t, program, args, {
    folder: PYTHON_PACKAGE,
    ...options,
  }).ended;
  t.is(code, 0, `${command.join(' ')}\n${stdout}${stderr}`);
  return stdout.toString();
}

export async function pytest(
  t: ExecutionContext,
  args: readonly string[],
  environment = {},
  folder = tools,
): Promise<void> {
  const command = [join(folder, 'pytest'), '-q', '--tb=short', '-p', 'no:cacheprovider', ...args];
  const output = await succeeds(t, command, {
    environment: { BRAMBLE_TEST_NODE: process.execPath, ...environment },
  });
  t.log(output.trim().split('\n').at(-1));
}
