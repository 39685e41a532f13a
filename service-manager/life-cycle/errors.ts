/** Tells the errors that a life cycle must outlast from bugs, which production logs and a simulation fails on. */

import { BrambleError, isLateUse, UsageError } from '../../core/base/errors.ts';
import { CommandError } from '../../host/process/exit.ts';
import type { Site } from './resource.ts';

/** A refusal, an outage, or a request that was cancelled, also by the end of its term or of the process. */
function isRequestError(error: unknown): boolean {
  if (error instanceof UsageError) return isLateUse(error);
  return error instanceof BrambleError || (error instanceof Error && error.name === 'AbortError');
}

/** Those of system calls, of a pause and of the code for folders. A TypeError or a failed assertion has another name. */
const FOLDER_ERRORS = ['Error', 'DamageError', 'LimitError', 'ChangedError'];

const isFolderError = (error: unknown): boolean =>
  error instanceof CommandError || (error instanceof Error && FOLDER_ERRORS.includes(error.name));

/** Handles the rejection of a request on which nothing depends, or which is retried later. */
export const tolerate =
  (site: Site) =>
  (error: unknown): undefined => {
    if (!isRequestError(error)) site.onDefect(error);
  };

/** The same for work that also uses the folder. */
export const tolerateFolder =
  (site: Site) =>
  (error: unknown): undefined =>
    isFolderError(error) ? undefined : tolerate(site)(error);

/** For a command, which a bug should end. */
export function ignoreRequestError(error: unknown): undefined {
  if (!isRequestError(error)) throw error;
}
