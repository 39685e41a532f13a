/**
 * Describes a command: its name, its flags and the function that runs it. Parsing, configuration and help all use this
 * description, so they cannot disagree.
 */

import type { ClusterStatus } from '../../core/index.ts';
import type { Output } from '../io/output.ts';
import type { Settings } from './settings.ts';

export type FlagType = 'switch' | 'text' | 'duration' | 'integer' | 'list';

export interface Flag {
  /** Without the dashes: `key-file`. */
  readonly name: string;
  /** A one-letter alias, without the dash. */
  readonly short?: string;
  readonly type: FlagType;
  /** The value's placeholder in help, such as `FILE`. A switch has none. */
  readonly placeholder?: string;
  readonly help: string;
  /** As a user would write it on the command line. */
  readonly default?: string;
  /** The environment variable, if it is not `BRAMBLE_` and the flag's name. */
  readonly variable?: string;
  /**
   * If true, only the command line can set the flag, because its name means something else in the environment and in
   * files.
   */
  readonly isFlagOnly?: boolean;
  /** If true, the value names a file with a key or a token. The secret itself is refused without being shown. */
  readonly isSecretFile?: boolean;
  /** If true, a file may give a text as a number. */
  readonly mayBeNumber?: boolean;
  /** If true, a list that is given several times has the items of all. Otherwise the last one counts. */
  readonly isRepeatable?: boolean;
  /** If true, a second value causes a warning, because the user may expect both to count. */
  readonly warnsIfRepeated?: boolean;
}

export interface Positional {
  readonly name: string;
  readonly optional?: boolean;
  /** The last positional may take any number of arguments. */
  readonly isRepeated?: boolean;
  /** See `Flag.isSecretFile`. */
  readonly isSecretFile?: boolean;
}

/** Commands of one family can share a configuration file. A command ignores the keys that belong to the others. */
export type Family = 'client' | 'server' | 'agent' | 'gateway' | 'lab' | 'local';

export interface Command {
  /** The command's name, such as `['lock', 'list']`. If several commands match a command line, the longest wins. */
  readonly words: readonly string[];
  readonly family: Family;
  readonly summary: string;
  /** Paragraphs for `--help`. */
  readonly details?: readonly string[];
  readonly positionals: readonly Positional[];
  /** Whether `-- CMD…` may or must follow. Without this field, `--` only ends the flags. */
  readonly child?: 'optional' | 'required';
  /** If true, `--` may also precede the argument or end the command line, and then only ends the flags. */
  readonly allowsBareTerminator?: boolean;
  readonly flags: readonly Flag[];
  /** The exit codes of this command other than 0, 2 and 78. */
  readonly exits?: readonly number[];
  readonly exitNotes?: readonly string[];
  /** If true, help abbreviates the client flags and exit codes to fit one screen. */
  readonly isBrief?: boolean;
  readonly examples: readonly string[];
  /** Marks an internal command, which the overview, completion and man pages omit. */
  readonly hidden?: boolean;
  /**
   * Whether the saved client settings apply, given the other settings. By default they apply to a client command that
   * lacks an encryption key. A command that can work without a cluster must decide for itself.
   */
  usesSavedSettings?(settings: Settings, lacksKey: boolean): boolean;
  /** Throws if `run` would refuse these settings, and starts nothing. The check before an upgrade calls it for each unit. */
  checkSettings?(context: Context): Promise<unknown>;
  run(context: Context): Promise<number>;
}

/** How a watcher reaches its wrapper, and how it recognizes the job's processes. */
export interface WrapperLink {
  readonly descriptor: number;
  /** A random id that CMD and its descendants carry in their environment and in their cgroup's name. */
  readonly jobId: string;
}

/** The process environment and build information available to a command. */
export interface Surroundings {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The base of relative paths: the directory where npm was invoked, or else the working directory. */
  readonly folder: string;
  readonly output: Output;
  /** Opens stdin. Call this only to read it: merely opening stdin changes its mode for a child that shares it. */
  stdin(): NodeJS.ReadableStream;
  /** The command table, for help. */
  readonly commands: readonly Command[];
  /** The path of the program's entry file, for spawning another instance; null in a single binary. */
  readonly entry: string | null;
  readonly version: string;
  /** The commit that a single binary was built from; null in a checkout. */
  readonly commit: string | null;
  /** A top-level folder of the source checkout, such as bin/; null in a single binary. */
  readonly checkout: string | null;
  /** Set only in the watcher process of `lock NAME -- CMD`: the link to the wrapper, which runs CMD. */
  readonly wrapper?: WrapperLink | undefined;
  /** Says what has stalled in a cluster, or null. That verdict belongs to problems/, which this layer may not import. */
  describeStall?(status: ClusterStatus): Promise<string | null>;
}

export interface Context extends Surroundings {
  readonly command: Command;
  readonly settings: Settings;
  readonly positionals: readonly string[];
  /** The CMD and its arguments, which follow `--`; null if there is none. */
  readonly child: readonly string[] | null;
  /**
   * Registers a cleanup that runs when the command ends, even if a closed stdout ends it early. Cleanups run in reverse
   * order of registration. Returns a function that unregisters the cleanup.
   */
  onEnd(cleanup: () => Promise<void> | void): () => void;
  /**
   * Keeps the command running if stdout closes, for work that does not need stdout or must finish first. Calls
   * `onClosed` when stdout closes.
   */
  outliveStdout(onClosed?: (failed: boolean) => void): void;
}
