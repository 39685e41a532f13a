/** The result of one `bramble doctor` check, with a remedy if it did not pass. */

import { LateToolError } from '../../host/process/system-tool.ts';

export interface Finding {
  /** The subject of the check, in a word or two. */
  readonly about: string;
  /** `wrong`: this server cannot work, or the cluster has a failure. `warning`: it is degraded or at risk. */
  readonly state: 'ok' | 'warning' | 'wrong';
  readonly text: string;
  /** Null if and only if the state is ok. */
  readonly remedy: string | null;
  /** Only of a problem of the cluster: its code in problems/table.ts, and its place. */
  readonly code?: string;
  readonly where?: string;
}

export function ok(about: string, text: string): Finding {
  return { about, state: 'ok', text, remedy: null };
}

export function warning(about: string, text: string, remedy: string): Finding {
  return { about, state: 'warning', text, remedy };
}

export function wrong(about: string, text: string, remedy: string): Finding {
  return { about, state: 'wrong', text, remedy };
}

/** A check that had no result in time has not passed. */
export function notChecked(about: string, why: string): Finding {
  return warning(
    about,
    `not checked, because ${why}`,
    'run the command again; if this remains, look for an overloaded node',
  );
}

/** The findings of `check`, or one that names the program which did not respond. */
export function unlessLate(about: string, check: Promise<readonly Finding[]>): Promise<readonly Finding[]> {
  return check.catch((error: unknown) => {
    if (error instanceof LateToolError) return [notChecked(about, error.message)];
    throw error;
  });
}
