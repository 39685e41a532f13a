/**
 * Describes a command: its words, its flags, and the function that runs it. Parsing, configuration and help all read
 * this one description, so that they cannot contradict each other.
 */

import type { Output } from '../io/output.ts';
import type { WrapperLink } from '../job/watch-protocol.ts';
import type { Settings } from './settings.ts';

export type FlagType = 'switch' | 'text' | 'duration' | 'integer' | 'list';

export interface Flag {
  /** Without the dashes: `key-file`. */
  readonly name: string;
  readonly type: FlagType;
  /** The word for the value in the help, such as `FILE`. A switch has none. */
  readonly placeholder?: string;
  readonly help: string;
  /** As a user would write it on the command line. */
  readonly default?: string;
  /** The environment variable, if it is not `BRAMBLE_` and the flag's name. */
  readonly variable?: string;
  /** True: only the command line sets it, because its name means something else in the environment and in files. */
  readonly isFlagOnly?: boolean;
}

export interface Positional {
  readonly name: string;
  readonly optional?: boolean;
}

/** Commands of one family can share a configuration file. A command ignores the keys that belong to the others. */
export type Family = 'client' | 'server' | 'agent' | 'gateway' | 'lab' | 'local';

export interface Command {
  /** Such as `['lock', 'list']`. If several commands match the command line's first words, the longest wins. */
  readonly words: readonly string[];
  readonly family: Family;
  readonly summary: string;
  /** Paragraphs for `--help`. */
  readonly details?: readonly string[];
  readonly positionals: readonly Positional[];
  /** Whether `-- CMD…` may or must follow. Without this field, `--` only ends the flags. */
  readonly child?: 'optional' | 'required';
  readonly flags: readonly Flag[];
  /** The exit codes of this command besides 0, 2 and 78. */
  readonly exits?: readonly number[];
  readonly exitNotes?: readonly string[];
  /** The help only names the client flags and the exit codes, so that it fits one screen. */
  readonly isBrief?: boolean;
  readonly examples: readonly string[];
  /** For the program's own use: the command is not listed and has no help. */
  readonly hidden?: boolean;
  run(context: Context): Promise<number>;
}

/** What a command can know about the program and about how it was started. */
export interface Surroundings {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Where relative paths begin: the folder in which npm was called, else the working directory. */
  readonly folder: string;
  readonly output: Output;
  /**
   * Opens stdin. Only commands that read it call this, since opening it already changes it for a child that shares it.
   */
  stdin(): NodeJS.ReadableStream;
  /** The command table, for help. */
  readonly commands: readonly Command[];
  /** The address of the program's own file, with which it starts itself again; null in a single binary. */
  readonly entry: string | null;
  readonly version: string;
  /** The commit that a single binary was built from; null in a checkout. */
  readonly commit: string | null;
  /** The folder of one of the checkout's packages; null in a single binary. */
  readonly checkout: string | null;
  /** Only in the watcher of a lock's CMD: the link to the wrapper, the process that runs CMD. */
  readonly wrapper?: WrapperLink | undefined;
}

export interface Context extends Surroundings {
  readonly command: Command;
  readonly settings: Settings;
  readonly positionals: readonly string[];
  /** What follows `--`; null if there was none. */
  readonly child: readonly string[] | null;
  /**
   * Registers a cleanup that runs when the command ends, even if a closed stdout ends it early. The last one registered
   * runs first. Returns a function that takes the cleanup back.
   */
  onEnd(cleanup: () => Promise<void> | void): () => void;
  /**
   * From now on, a closed stdout does not end the command: the command does not need stdout for the rest of its work,
   * or must finish that work first. `onClosed` is called when stdout is closed.
   */
  outliveStdout(onClosed?: () => void): void;
}
