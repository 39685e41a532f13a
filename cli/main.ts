/**
 * Runs one command line: finds the command in the command table, reads its flags, runs it, and returns the exit code.
 *
 * Invariant: every outcome maps to an exit code in exit.ts. `main` throws only for a bug (a failed assertion, an
 * unexpected exception).
 */

import { normalize } from 'node:path';
import { excerpt, isFileContent } from '../core/base/excerpt.ts';
import type { Output } from '../host/io/output.ts';
import {
  findCommand,
  moveFlagsAfterCommand,
  parseArguments,
  unknownCommand,
} from '../host/parsing/arguments.ts';
import type { Context, Surroundings } from '../host/parsing/command.ts';
import { findDefaultConfig } from '../host/parsing/default-config.ts';
import { commandHelp, groupOverview, overview } from '../host/parsing/help.ts';
import { readSettings, refuseMisplacedSecret } from '../host/parsing/read-settings.ts';
import type { Settings } from '../host/parsing/settings.ts';
import { EXIT, errorJson, exitForError, wrongUsage } from '../host/process/exit.ts';
import { refuseOnWindows } from '../host/process/windows.ts';

interface OutputState {
  /** Called when stdout closes. If null, the command ends instead. */
  onStdoutClosed: ((failed: boolean) => void) | null;
  /** True if stdout could not be written. */
  failed: boolean;
  /** Whether an error is reported as JSON. */
  isJson: boolean;
}

export async function main(argv: readonly string[], surroundings: Surroundings): Promise<number> {
  const cleanups: (() => Promise<void> | void)[] = [];
  const { output } = surroundings;
  const state: OutputState = {
    onStdoutClosed: null,
    failed: false,
    isJson: requestsJson(argv, surroundings),
  };
  // A reader that closes stdout (`| head`) is not an error. The command closes its session and exits successfully.
  const stdoutClosed = new Promise<number>((resolve) => {
    output.onClosed((failed) => {
      if (state.onStdoutClosed !== null) return state.onStdoutClosed(failed);
      state.failed = failed;
      void runCleanups(cleanups).then(() => resolve(EXIT.fine));
    });
  });
  try {
    const exit = await Promise.race([run(argv, surroundings, cleanups, state), stdoutClosed]);
    // If the result could not be written (a full disk), the outcome is unknown to the caller.
    return exit === EXIT.fine && state.failed ? EXIT.unknown : exit;
  } catch (error) {
    const failure = exitForError(error);
    if (failure === null) throw error;
    const message = withoutValues(failure.message, argv, surroundings);
    output.message(state.isJson ? JSON.stringify(errorJson(error, { ...failure, message })) : message);
    return failure.exit;
  } finally {
    await runCleanups(cleanups);
  }
}

async function run(
  argv: readonly string[],
  surroundings: Surroundings,
  cleanups: (() => Promise<void> | void)[],
  state: OutputState,
): Promise<number> {
  const { commands, output } = surroundings;
  const first = argv[0];
  if (first === undefined || first === '--help' || first === '-h') {
    await output.line(overview(commands));
    return EXIT.fine;
  }
  if (first === 'help') return help(argv.slice(1), surroundings);
  const args = first === '--version' || first === '-v' ? ['version', ...argv.slice(1)] : argv;
  const words = findCommand(commands, args) === null ? moveFlagsAfterCommand(commands, args) : args;
  const command = findCommand(commands, words);
  if (command === null) {
    if (words.includes('--help') || words.includes('-h')) {
      return help(words.slice(0, 1), surroundings);
    }
    // A group's name alone, such as `kv`, is still a usage error, but its help says more than the error would.
    if (words.length === 1 && !state.isJson && isGroup(commands, first)) {
      await help(words, surroundings);
      return EXIT.usage;
    }
    throw unknownCommand(commands, words);
  }
  const warnings = new Set<string>();
  const warn = (message: string): void => void warnings.add(message);
  const parsed = parseArguments(command, words.slice(command.words.length), warn);
  if (parsed.help) {
    await output.line(commandHelp(command));
    return EXIT.fine;
  }
  refuseOnWindows(command);
  const settings = readSettings({
    command,
    commands,
    flags: parsed.flags,
    environment: surroundings.environment,
    folder: surroundings.folder,
    findDefaultConfig: () => findDefaultConfig(surroundings.environment),
  });
  state.isJson = settings.switch('json');
  for (const [at, { name, isSecretFile }] of command.positionals.entries())
    if (isSecretFile === true) refuseMisplacedSecret(name, parsed.positionals[at], surroundings.folder);
  const context: Context = {
    ...surroundings,
    output: commandOutput(output, settings),
    command,
    settings,
    positionals: parsed.positionals,
    child: parsed.child,
    onEnd(cleanup) {
      cleanups.push(cleanup);
      return () => {
        const index = cleanups.indexOf(cleanup);
        if (index >= 0) cleanups.splice(index, 1);
      };
    },
    outliveStdout(onClosed = () => {}) {
      state.onStdoutClosed = onClosed;
    },
  };
  if (settings.source('config') === 'flag') {
    const { checkSameCluster } = await import('../host/parsing/same-cluster.ts');
    for (const warning of await checkSameCluster(context)) warn(warning);
  }
  for (const warning of warnings) context.output.message(warning);
  return command.run(context);
}

/**
 * Shortens each argument or variable in `message` that looks like the content of a file. It is a value in the wrong
 * place, such as a key instead of its file's path.
 */
function withoutValues(message: string, argv: readonly string[], { environment }: Surroundings): string {
  const variables = Object.entries(environment).filter(([name]) => name.startsWith('BRAMBLE_'));
  return [...argv.map((word) => word.replace(/^--[\w-]+=/, '')), ...variables.map(([, text = '']) => text)]
    .filter(isFileContent)
    .flatMap((text) =>
      [text, JSON.stringify(text).slice(1, -1), normalize(text)].map((form) => [form, text] as const),
    )
    .reduce((shortened, [form, text]) => shortened.replaceAll(form, () => excerpt(text)), message);
}

/** Detects --json for errors that occur before the settings are read. */
function requestsJson(argv: readonly string[], { environment }: Surroundings): boolean {
  const flag = argv.find((argument) => argument === '--json' || argument === '--');
  return flag === '--json' || /^(1|true)$/i.test(environment.BRAMBLE_JSON ?? '');
}

/** Applies --quiet, which hides progress, and --json, under which each message on stderr is a JSON object. */
function commandOutput(output: Output, settings: Settings): Output {
  return {
    ...output,
    ...(settings.switch('quiet') ? { progress: () => {} } : {}),
    ...(settings.switch('json')
      ? { message: (message: string) => output.message(JSON.stringify({ message })) }
      : {}),
  };
}

const isGroup = (commands: Surroundings['commands'], word: string): boolean =>
  commands.some(({ words, hidden }) => words[0] === word && words.length > 1 && hidden !== true);

async function help(words: readonly string[], surroundings: Surroundings): Promise<number> {
  const { commands, output } = surroundings;
  const first = words[0];
  if (first === undefined || first === '--help' || first === '-h') {
    await output.line(overview(commands));
    return EXIT.fine;
  }
  const command = findCommand(commands, words);
  if (command !== null && command.words.length === words.length) {
    await output.line(commandHelp(command));
    const subcommands = commands.filter((other) => other.words[0] === first && other.words.length > 1);
    if (command.words.length === 1 && subcommands.length > 0) {
      await output.line(`\nSee also:\n${groupOverview(subcommands, first)}`);
    }
    return EXIT.fine;
  }
  if (words.length === 1 && isGroup(commands, first)) {
    await output.line(groupOverview(commands, first));
    return EXIT.fine;
  }
  if (command !== null) throw wrongUsage(`bramble help: unknown command "${words.join(' ')}"`);
  throw unknownCommand(commands, words);
}

/** Runs each cleanup once, in reverse order of registration. A failure does not stop the others. */
async function runCleanups(cleanups: (() => Promise<void> | void)[]): Promise<void> {
  for (let cleanup = cleanups.pop(); cleanup !== undefined; cleanup = cleanups.pop()) {
    try {
      await cleanup();
    } catch {
      // The process is about to end. A session that a cleanup could not close expires by itself.
    }
  }
}
