/** The result of one `bramble doctor` check, with a remedy if it did not pass. */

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
