/**
 * The exit codes, and the mapping from client errors to them.
 *
 * Invariant: an indefinite outcome always exits with 3, so every other code is definite.
 */

import {
  BrambleError,
  LockLostError,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
} from '../../core/base/errors.ts';
import { KeyFileError } from '../../core/node/keys-file.ts';

export const EXIT = {
  fine: 0,
  no: 1,
  usage: 2,
  unknown: 3,
  refused: 4,
  unreachable: 5,
  notStarted: 6,
  lockLost: 75,
  configuration: 78,
  timeLimit: 124,
  notExecutable: 126,
  notFound: 127,
  signalBase: 128,
} as const;

export const EXIT_MEANINGS: readonly {
  readonly code: number;
  readonly brief: string;
  readonly meaning: string;
}[] = [
  { code: EXIT.fine, brief: 'success', meaning: 'success' },
  {
    code: EXIT.no,
    brief: 'not acquired',
    meaning: 'negative result: for example, the lock is held or the key does not exist',
  },
  { code: EXIT.usage, brief: 'usage error', meaning: 'usage error' },
  {
    code: EXIT.unknown,
    brief: 'outcome unknown',
    meaning: 'outcome unknown: the request timed out, and may or may not have taken effect',
  },
  { code: EXIT.refused, brief: 'refused', meaning: 'refused; stderr has the code and the reason' },
  {
    code: EXIT.unreachable,
    brief: 'unreachable',
    meaning: 'no server or no leader is reachable; the request had no effect',
  },
  {
    code: EXIT.notStarted,
    brief: 'not started',
    meaning: 'the files are restored, but the service has not started; do not repeat the restore',
  },
  { code: EXIT.lockLost, brief: 'lock lost', meaning: 'the lock was lost' },
  { code: EXIT.configuration, brief: 'bad configuration', meaning: 'bad configuration' },
];

/** Ends a command with a message and an exit code: a usage error, a configuration error or a negative result. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exit: number;
  constructor(message: string, exit: number) {
    super(message);
    this.exit = exit;
  }
}

export function wrongUsage(message: string): CommandError {
  return new CommandError(message, EXIT.usage);
}

export function badConfiguration(message: string): CommandError {
  return new CommandError(message, EXIT.configuration);
}

const LISTEN_ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: '; another program is using that address: stop it, or change --listen',
  EADDRNOTAVAIL: '; this machine does not have that address: change --listen',
};

export function cannotListen(address: string, error: unknown): CommandError {
  const { code = '', message } = error as NodeJS.ErrnoException;
  return new CommandError(`Cannot listen on ${address}: ${message}${LISTEN_ADVICE[code] ?? ''}`, EXIT.no);
}

/** Returns the exit code and stderr message for an error that a command threw, or null if the error is a bug. */
export function exitForError(error: unknown): { readonly exit: number; readonly message: string } | null {
  if (error instanceof CommandError) return { exit: error.exit, message: error.message };
  if (error instanceof KeyFileError) return { exit: EXIT.configuration, message: error.message };
  if (error instanceof RefusedError) return { exit: EXIT.refused, message: refusalMessage(error) };
  if (error instanceof UnknownOutcomeError) return { exit: EXIT.unknown, message: error.message };
  if (error instanceof UnreachableError) return { exit: EXIT.unreachable, message: error.message };
  if (error instanceof LockLostError) return { exit: EXIT.lockLost, message: error.message };
  if (error instanceof UsageError) return { exit: EXIT.usage, message: error.message };
  if (error instanceof BrambleError) {
    return { exit: error.definite ? EXIT.refused : EXIT.unknown, message: error.message };
  }
  return null;
}

/** Appends the machine-readable reason for scripts. The message already contains the code. */
function refusalMessage(error: RefusedError): string {
  return error.reason === 'none' ? error.message : `${error.message} [${error.reason}]`;
}

/** What --json prints on stderr for an error that ends a command with `exit`. */
export function errorJson(error: unknown, { exit, message }: { exit: number; message: string }): object {
  const { code = null, reason = 'none' } = error instanceof BrambleError ? error : {};
  return { error: message, exit, code, reason, definite: exit !== EXIT.unknown };
}
