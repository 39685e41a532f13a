/**
 * Chooses a row's level, state and remedy. The rules only report what they find, and the first line of RANKING that
 * applies decides. docs/reference/states.md is generated from the table. No IO.
 */

import type { Advice } from './facts.ts';
import type { RowState, ServiceRow } from './row.ts';

/** This many crashes within an hour are a problem. */
export const CRASHES_MIN = 3;
/** A service counts as failing after this many failed starts, and a single node after the smaller number. */
export const FAILED_STARTS_MIN = 3;
export const FAILED_STARTS_OF_NODE_MIN = 2;

/** The findings that decide no state, and only contribute a text or a remedy. */
type Remark =
  | 'note'
  | 'dead-holder'
  | 'address-advice'
  | 'lost-folder'
  | 'no-folder'
  | 'check-of-service'
  | 'absent-dependent'
  | 'needs-rescue';

export type Code = (typeof SERVICES | typeof RECIPES)[number]['code'] | Remark;

export interface Finding {
  readonly code: Code;
  readonly problem?: string;
  readonly detail?: string;
  readonly remedy?: string;
  /** The word for a state that only a later release knows. It ranks like `code`, so that it is never taken for `ok`. */
  readonly unknownState?: string;
}

export const note = (detail: string): Finding => ({ code: 'note', detail });
export const advised = (code: Code, { text, remedy }: Advice): Finding => ({ code, problem: text, remedy });

export interface Line extends Pick<ServiceRow, 'level' | 'state'> {
  readonly code: Code;
  /** The line applies only if one of these was found too. */
  readonly along?: readonly Code[];
  /**
   * A stop or a rescue explains most other findings. Its line does not apply, and its finding is not shown, if the row
   * would have one of these codes without such lines. `failure` stands for every line of that level.
   */
  readonly yieldsTo?: readonly (Code | 'failure')[];
  /** The findings that may supply the remedy, in this order. By default, only the line's own does. */
  readonly remedies?: readonly Code[];
  /** When a rule reports the code, in the words of the manual. */
  readonly when: string;
}

/** The remedies of holder-findings.ts. */
const OF_HOLDER = ['conflict', 'pinned', 'address-advice', 'dead-holder'] as const;
const OF_FILES_OR_HOLDER = [
  'lost-folder',
  'no-folder',
  'absent-dependent',
  ...OF_HOLDER,
  'newer-files',
] as const;

const DEGRADED = {
  level: 'warning',
  state: 'degraded',
  remedies: ['held-back', ...OF_HOLDER, 'fails-on-standbys'],
} as const;

/** The service runs, but it may not survive the next failure. Each other warning says more than these. */
const WEAKNESSES = [
  {
    code: 'no-standby',
    ...DEGRADED,
    state: 'no standby',
    when: 'No other node waits for the lock. An election needs a standby only if a node has a unit for it.',
  },
  {
    code: 'node-trouble',
    ...DEGRADED,
    when: 'A node with the service’s unit is down or unhealthy, or its unit has failed, is stopped or keeps restarting.',
  },
  {
    code: 'candidate-trouble',
    ...DEGRADED,
    when: 'A node is not ready, is backing off, or waits for the first files or for the last holder.',
  },
  {
    code: 'candidate-warning',
    ...DEGRADED,
    when: 'A node warns of its service or its saves, as when the saves skip a file or a container’s own health check fails.',
  },
  {
    code: 'fails-on-node',
    ...DEGRADED,
    when: `The service has recently failed at ${FAILED_STARTS_OF_NODE_MIN} or more starts on one node.`,
  },
  {
    code: 'fails-on-standbys',
    ...DEGRADED,
    when: 'The last start has failed on every standby, and not merely because the probe timed out.',
  },
  {
    code: 'follows-failed-start',
    ...DEGRADED,
    when: 'The previous start has failed on a node that is now a standby, and the holder’s start has yet to succeed.',
  },
  {
    code: 'apart',
    ...DEGRADED,
    when: 'A service with --with runs on another node than its primary.',
  },
  {
    code: 'held-back',
    ...DEGRADED,
    when: 'The service has failed after several returns to its preferred node, so --prefer leaves it elsewhere for now.',
  },
] as const;

/** These need the owner even while the service is stopped. The last two leave open whether the stop matters. */
const OUTLAST_STOP = [
  'conflict',
  'pinned',
  'not-saved',
  'newer-files',
  'holder-disk',
  'standby-disk',
  'unknown',
  'disabled',
] as const;

/** Addresses and elections. */
export const SERVICES = [
  {
    code: 'rescue-failed',
    level: 'failure',
    state: 'rescued',
    yieldsTo: ['conflict'],
    when: 'The service is rescued on several nodes, or it does not run although it is rescued and the cluster has no leader.',
  },
  {
    code: 'rescued',
    level: 'warning',
    state: 'rescued',
    yieldsTo: ['conflict'],
    when: 'The owner has rescued the service, so it has no saves and no failover.',
  },
  {
    code: 'run-by-hand',
    level: 'warning',
    state: 'run by hand',
    yieldsTo: ['failure', 'unknown'],
    when: 'The owner has stopped the service, and has run it by hand for over an hour.',
  },
  {
    code: 'stop-absent',
    level: 'warning',
    state: 'stopped',
    yieldsTo: OUTLAST_STOP,
    when: 'The owner has stopped the service, but the node of that stop does not hold it.',
  },
  {
    code: 'stopped',
    level: 'ok',
    state: 'stopped',
    yieldsTo: OUTLAST_STOP,
    when: 'The owner has stopped the service, and the node of that stop holds it.',
  },

  {
    code: 'holder-incomplete',
    level: 'failure',
    state: 'incomplete',
    when: 'The holder lacks the unit or container that another node has.',
  },
  {
    code: 'holder-disk',
    level: 'failure',
    state: 'disk failing',
    when: 'The disk with the holder’s folder is read-only or returns I/O errors.',
  },
  {
    code: 'failing',
    level: 'failure',
    state: 'failing',
    when: `The service has recently failed at ${FAILED_STARTS_MIN} or more starts, and does not run on a node without such a failure.`,
  },
  {
    code: 'waiting',
    along: ['conflict', 'no-holder', 'no-leader'],
    level: 'failure',
    state: 'waiting',
    when: 'The service runs nowhere, because the nodes wait for its last holder, which may have newer files.',
  },
  {
    code: 'waiting',
    along: ['disabled'],
    level: 'ok',
    state: 'waiting',
    when: 'The same, but every node has disabled the service.',
  },
  {
    code: 'waiting',
    level: 'warning',
    state: 'waiting',
    when: 'The same, but the locks cannot be read, or the service may no longer be in use.',
  },
  {
    code: 'broken-group',
    level: 'failure',
    state: 'waiting',
    when: 'The service runs nowhere, because its --with names no service, or one that in turn waits for it.',
  },
  {
    code: 'final-save-failed',
    level: 'failure',
    state: 'not saved',
    remedies: ['lost-folder', ...OF_HOLDER],
    when: 'The holder has stopped the service, and keeps the lock because its final save fails.',
  },
  {
    code: 'conflict',
    level: 'failure',
    state: 'conflict',
    remedies: OF_FILES_OR_HOLDER,
    when: 'Another machine also has the address.',
  },
  {
    code: 'no-holder',
    level: 'failure',
    state: 'no holder',
    remedies: OF_FILES_OR_HOLDER,
    when: 'No node has the address, or its holder is down.',
  },
  {
    code: 'no-leader',
    level: 'failure',
    state: 'no leader',
    remedies: OF_FILES_OR_HOLDER,
    when: 'No node holds the election, or its holder is down.',
  },
  {
    code: 'unsaved-hang',
    level: 'failure',
    state: 'probe failing',
    remedies: ['lost-folder', 'unsaved-hang'],
    when: 'The probe fails while the holder’s saves fail, so a move would lose changes.',
  },
  {
    code: 'unproven',
    level: 'failure',
    state: 'probe failing',
    when: 'The probe has not passed within its start timeout, and no other node is left to try.',
  },

  {
    code: 'not-saved',
    level: 'warning',
    state: 'not saved',
    remedies: OF_FILES_OR_HOLDER,
    when: 'The holder’s saves fail, or it runs without --folder.',
  },
  {
    code: 'newer-files',
    level: 'warning',
    state: 'newer files',
    when: 'The service has continued without a node’s newer files, or a power cut has emptied a file.',
  },
  {
    code: 'pinned',
    level: 'warning',
    state: 'pinned',
    when: 'A node has the address permanently, so bramble cannot move it.',
  },
  {
    code: 'unknown',
    level: 'warning',
    state: 'unknown',
    remedies: OF_HOLDER,
    when: 'The locks cannot be read, as without a majority of the servers.',
  },
  {
    code: 'primary-down',
    level: 'warning',
    state: 'waiting',
    when: 'The service waits for the one that its --with names, which runs nowhere.',
  },
  {
    code: 'awaits-primary',
    along: WEAKNESSES.map(({ code }) => code),
    ...DEGRADED,
    state: 'waiting',
    when: 'The same, but that one is starting, moving or stopped, and this one would otherwise be `degraded`.',
  },
  {
    code: 'former-address',
    level: 'warning',
    state: 'no holder',
    remedies: OF_HOLDER,
    when: 'The address once had a holder, and no agent says whether a node still has a unit for it.',
  },
  {
    code: 'last-resort',
    level: 'warning',
    state: 'last resort',
    remedies: OF_HOLDER,
    when: 'The holder of the address fails its health check.',
  },
  {
    code: 'crashing',
    level: 'warning',
    state: 'crashing',
    when: `The service has crashed or hung at least ${CRASHES_MIN} times within an hour.`,
  },
  {
    code: 'faltering',
    level: 'warning',
    state: 'probe failing',
    when: 'The probe has passed before, and now fails.',
  },
  {
    code: 'starting',
    along: WEAKNESSES.map(({ code }) => code),
    ...DEGRADED,
    state: 'starting',
    when: 'The service is starting, and would otherwise be `no standby` or `degraded`.',
  },
  {
    code: 'standby-disk',
    level: 'warning',
    state: 'disk failing',
    when: 'The disk with a standby’s folder is read-only or returns I/O errors, and the service is not starting.',
  },
  {
    code: 'incomplete',
    level: 'warning',
    state: 'incomplete',
    when: 'A node lacks the unit, container, command or folder that another has.',
  },
  ...WEAKNESSES,

  {
    code: 'awaits-primary',
    level: 'ok',
    state: 'waiting',
    when: 'The service waits for the one that its --with names, which is starting, moving or stopped.',
  },
  {
    code: 'starting',
    level: 'ok',
    state: 'starting',
    when: 'The unit or container has yet to start, or the probe has yet to pass.',
  },
  {
    code: 'holder-starting',
    level: 'ok',
    state: 'starting',
    when: 'The holder is restoring the folder, adding the address or launching the service.',
  },
  { code: 'holder-stopping', level: 'ok', state: 'stopping', when: 'The holder is stopping the service.' },
  { code: 'holder-saving', level: 'ok', state: 'saving', when: 'The holder is making its final save.' },
  {
    code: 'disabled',
    level: 'ok',
    state: 'stopped',
    when: 'The service has left files behind, but no node runs it or has a unit for it.',
  },
] as const;

const OF_QUEUE = ['too-many-delayed', 'stalled', 'parked-jobs'] as const;

/** Periodic jobs, consumers and queues. */
export const RECIPES = [
  { code: 'overdue', level: 'failure', state: 'overdue', when: 'A periodic job has not succeeded in time.' },
  {
    code: 'trimmed',
    level: 'failure',
    state: 'trimmed',
    remedies: OF_QUEUE,
    when: 'The log no longer has the records at the position of a consumer or a queue.',
  },
  {
    code: 'log-replaced',
    level: 'failure',
    state: 'log replaced',
    remedies: OF_QUEUE,
    when: 'The log of a consumer or a queue was deleted and created again.',
  },
  {
    code: 'log-deleted',
    level: 'failure',
    state: 'log deleted',
    remedies: OF_QUEUE,
    when: 'The log of a consumer or a queue was deleted.',
  },
  {
    code: 'failed',
    level: 'warning',
    state: 'failed',
    when: 'The last run of a periodic job has failed.',
  },
  {
    code: 'lost',
    level: 'warning',
    state: 'lost',
    when: 'The last run of a periodic job has ended without a result, as when its node died.',
  },
  { code: 'consumer-unknown', level: 'warning', state: 'unknown', when: 'A consumer’s lock cannot be read.' },
  {
    code: 'not-running',
    level: 'warning',
    state: 'not running',
    when: 'Records wait for a consumer that does not run.',
  },
  {
    code: 'no-workers',
    level: 'warning',
    state: 'no workers',
    when: 'Jobs wait in a queue that has no worker.',
  },
  {
    code: 'too-many-delayed',
    level: 'warning',
    state: 'too many delayed',
    when: 'A queue starts no new job until fewer failed ones wait for their retry.',
  },
  { code: 'stalled', level: 'warning', state: 'stalled', when: 'Jobs wait, but a free worker takes none.' },
  { code: 'parked-jobs', level: 'warning', state: 'parked jobs', when: 'A queue has parked jobs.' },
  {
    code: 'worker-fails',
    level: 'warning',
    state: 'worker fails',
    when: 'A worker’s unit has failed or keeps restarting.',
  },
  {
    code: 'idle',
    level: 'ok',
    state: 'idle',
    when: 'A consumer does not run and has nothing to read, or a queue has no waiting or running job.',
  },
] as const;

const RANKING: readonly Line[] = [...SERVICES, ...RECIPES];
const OTHERWISE: Line = { code: 'note', level: 'ok', state: 'ok', remedies: [], when: 'No line applies.' };

/** A health check that tests the service itself would explain these, so the remedy first suggests a probe. */
const EXPLAINED_BY_CHECK: readonly RowState[] = [
  'no holder',
  'no leader',
  'no standby',
  'degraded',
  'last resort',
];

type Verdict = Pick<ServiceRow, 'level' | 'state' | 'details' | 'problems' | 'remedy'>;

function chooseRemedy(
  { code, state, remedies = [code] }: Line,
  findings: readonly Finding[],
): string | undefined {
  const remedyOf = (wanted: Code): string | undefined =>
    findings.find((finding) => finding.code === wanted && finding.remedy !== undefined)?.remedy;
  const own = remedies.map(remedyOf).find(Boolean);
  const hint = EXPLAINED_BY_CHECK.includes(state) ? remedyOf('check-of-service') : undefined;
  // Without a majority, nothing but a rescue starts the service.
  return remedyOf('needs-rescue') ?? (hint && own ? `${hint}. Otherwise, ${own}` : (hint ?? own));
}

export function judge(reported: readonly Finding[]): Verdict {
  const found = new Set(reported.map(({ code }) => code));
  const lines = RANKING.filter(
    ({ code, along = [code] }) => found.has(code) && along.some((other) => found.has(other)),
  );
  const otherwise = lines.find(({ yieldsTo }) => yieldsTo === undefined) ?? OTHERWISE;
  const yielding = lines.filter(({ yieldsTo }) =>
    yieldsTo?.some((other) => other === otherwise.code || other === otherwise.level),
  );
  const line = lines.find((each) => !yielding.includes(each)) ?? OTHERWISE;
  const findings = reported.filter(({ code }) => !yielding.some((each) => each.code === code));
  const remedy = chooseRemedy(line, findings);
  const state = findings.find(({ code }) => code === line.code)?.unknownState ?? line.state;
  return {
    level: line.level,
    state: state as RowState,
    details: findings.flatMap(({ detail }) => detail ?? []),
    problems: findings.flatMap(({ problem }) => problem ?? []),
    ...(remedy !== undefined && { remedy }),
  };
}
