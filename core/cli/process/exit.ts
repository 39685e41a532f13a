/**
 * How a command ends: the table of exit codes, and the exit code for each error of the library.
 *
 * Invariant: if the outcome is not certain, the command ends with 3 and with no other code. So a script that sees
 * another code knows what happened.
 */

import {
  BrambleError,
  LockLostError,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
} from '../../base/errors.ts';
import { KeyFileError } from '../../node/keys-file.ts';

export const EXIT = {
  fine: 0,
  no: 1,
  usage: 2,
  unknown: 3,
  refused: 4,
  unreachable: 5,
  lockLost: 75,
  configuration: 78,
  notExecutable: 126,
  notFound: 127,
  signalBase: 128,
} as const;

export const EXIT_MEANINGS: readonly {
  readonly code: number;
  readonly brief: string;
  readonly meaning: string;
}[] = [
  { code: EXIT.fine, brief: 'fine', meaning: 'fine' },
  {
    code: EXIT.no,
    brief: 'not obtained',
    meaning: 'the answer is no: for example, the lock is held or the key does not exist',
  },
  { code: EXIT.usage, brief: 'wrong usage', meaning: 'wrong usage' },
  {
    code: EXIT.unknown,
    brief: 'outcome unknown',
    meaning: 'unknown: no answer came in time; it may or may not have happened',
  },
  { code: EXIT.refused, brief: 'refused', meaning: 'refused; stderr has the code and the reason' },
  {
    code: EXIT.unreachable,
    brief: 'unreachable',
    meaning: 'no server or no leader can be reached; nothing has happened',
  },
  { code: EXIT.lockLost, brief: 'lock lost', meaning: 'the lock was lost' },
  { code: EXIT.configuration, brief: 'bad configuration', meaning: 'bad configuration' },
];

/** An error that ends a command with its own message: wrong usage, bad configuration, or a negative answer. */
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
  EADDRINUSE: '; another program does: stop it, or give another --listen',
  EADDRNOTAVAIL: '; this machine does not have that address: give another --listen',
};

export function cannotListen(address: string, error: unknown): CommandError {
  const { code = '', message } = error as NodeJS.ErrnoException;
  return new CommandError(`Cannot listen on ${address}: ${message}${LISTEN_ADVICE[code] ?? ''}`, EXIT.no);
}

/**
 * Returns the exit code and the message on stderr for an error that a command threw. Null means that the program itself
 * has a fault.
 */
export function ending(error: unknown): { readonly exit: number; readonly message: string } | null {
  if (error instanceof CommandError) return { exit: error.exit, message: error.message };
  if (error instanceof KeyFileError) return { exit: EXIT.configuration, message: error.message };
  if (error instanceof RefusedError) return { exit: EXIT.refused, message: refusal(error) };
  if (error instanceof UnknownOutcomeError) return { exit: EXIT.unknown, message: error.message };
  if (error instanceof UnreachableError) return { exit: EXIT.unreachable, message: error.message };
  if (error instanceof LockLostError) return { exit: EXIT.lockLost, message: error.message };
  if (error instanceof UsageError) return { exit: EXIT.usage, message: error.message };
  if (error instanceof BrambleError) {
    return { exit: error.definite ? EXIT.refused : EXIT.unknown, message: error.message };
  }
  return null;
}

/** Adds the word for the reason, which a script can look for. The message already has the code. */
function refusal(error: RefusedError): string {
  return error.reason === 'none' ? error.message : `${error.message} [${error.reason}]`;
}
