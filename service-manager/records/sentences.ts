/**
 * The sentences that other releases write or read in the place of a code. Nothing else may parse them, and their
 * writers must keep the words that are matched here, for as long as nodes up to release 0.14.0 are supported. No IO.
 */

/** Releases up to 0.14.0 match the beginning of this reason, which a node gives for the state `deferring`. */
export const describeAwaitedHolder = (node: string, wait: string): string =>
  `${node} may have newer files than the last save, and gets ${wait} to return`;

/** Whether a node waits for the last holder although it is that holder, because its folder no longer has its files. */
export const awaitsItself = (state: {
  readonly node: string;
  readonly reason: string | null;
  readonly awaitedNode?: string | undefined;
}): boolean =>
  state.awaitedNode === undefined
    ? state.reason?.startsWith(`${state.node} may have`) === true
    : state.awaitedNode === state.node;

/** Releases up to 0.14.0 match the end of this problem of a save, and those up to 0.13.0 begin it with other words. */
export const LOST_FOLDER = 'the folder is missing, or was unmounted, emptied or replaced';

export const isLostFolder = ({
  problem,
  isLost,
}: {
  readonly problem: string | null;
  readonly isLost?: boolean | undefined;
}): boolean => isLost ?? problem?.endsWith('unmounted, emptied or replaced') === true;

/**
 * Whether a unit's journal says what health-file.ts reads from its files. An upgrade restarts no unit, and those files
 * are missing for an address up to release 0.11.0, and for a folder up to release 0.14.0.
 */
export const saysSettled = (template: 'vip' | 'failover', message: string): boolean =>
  (template === 'vip'
    ? /^(Holding|Standing by|This node is)/
    : /^(Restored|Keeping|The files|Waiting for the first)/
  ).test(message);

/** The servers of every release report their health only as a sentence (core/server/status.ts). */
export function diskTroubleOf(health: string): 'read-only' | 'full' | null {
  if (health.startsWith('disk read-only')) return 'read-only';
  return /^disk (nearly )?full/.test(health) ? 'full' : null;
}
