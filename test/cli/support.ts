// Runs a command line without starting a process, and keeps its output in memory.

import { main } from '#cli/main.ts';
import { type Output, streamOutput } from '#host/io/output.ts';
import type { Command, Surroundings } from '#host/parsing/command.ts';

export interface CliResult {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
}

class MemoryStream {
  readonly isTTY: boolean;
  text = '';
  constructor(isTTY: boolean) {
    this.isTTY = isTTY;
  }
  write(data: string | Uint8Array, callback: (error?: Error | null) => void): boolean {
    this.text += typeof data === 'string' ? data : Buffer.from(data).toString('utf8');
    callback();
    return true;
  }
  on(): void {}
}

/** The default environment, without the output and the commands. */
export const DEFAULT_ENVIRONMENT: Omit<Surroundings, 'output' | 'commands'> = {
  environment: {},
  folder: '/',
  stdin: () => process.stdin,
  entry: null,
  version: '0.0.0',
  commit: null,
  checkout: null,
};

export interface CliOptions {
  readonly commands: readonly Command[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly folder?: string;
  readonly isTerminal?: boolean;
}

export function memoryOutput(
  environment: Readonly<Record<string, string>> = {},
  isTerminal = false,
): { readonly output: Output; readonly stdout: { text: string }; readonly stderr: { text: string } } {
  const stdout = new MemoryStream(isTerminal);
  const stderr = new MemoryStream(isTerminal);
  return { output: streamOutput(stdout, stderr, environment), stdout, stderr };
}

/** Runs one command line, and returns its exit code and output. */
export async function runCli(args: readonly string[], options: CliOptions): Promise<CliResult> {
  const environment = options.environment ?? {};
  const { output, stdout, stderr } = memoryOutput(environment, options.isTerminal);
  const folder = options.folder ?? '/';
  const exit = await main(args, {
    ...DEFAULT_ENVIRONMENT,
    environment,
    folder,
    output,
    commands: options.commands,
  });
  return { exit, stdout: stdout.text, stderr: stderr.text };
}

/** A command that records the context it was run with. */
export function probe(
  overrides: Partial<Command> = {},
): Command & { readonly seen: { context: Parameters<Command['run']>[0] | null } } {
  const seen: { context: Parameters<Command['run']>[0] | null } = { context: null };
  return {
    words: ['probe'],
    family: 'client',
    summary: 'Record the parsed arguments',
    positionals: [{ name: 'NAME', optional: true }],
    flags: [],
    examples: ['bramble probe'],
    async run(context) {
      seen.context = context;
      return 0;
    },
    ...overrides,
    seen,
  };
}
