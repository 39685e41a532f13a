// What `elect` and `vip` do at signals, exits and faults. Scripts and service managers rely on it.

/** A pattern waits for one more line of output that matches it. A signal goes to the process that the user started. */
export type Step =
  | RegExp
  | NodeJS.Signals
  | `${NodeJS.Signals} to all`
  | 'rival holds'
  | 'is queued'
  | `lock is ${'held' | 'free' | 'revoked'}`
  | 'first files'
  | `check ${'fails' | 'passes'}`
  | `saves ${'fail' | 'work'}`
  | 'preferred node starts'
  | 'CMD exits';

interface Outcome {
  readonly exit: number | NodeJS.Signals;
  /** All lines. CMD prints `started`, and the name of each signal that it receives. */
  readonly stdout?: readonly string[];
  readonly stderr?: readonly string[];
}

export interface Case extends Outcome {
  readonly given?: readonly Step[];
  /** The command line without the name or address. CMD takes its exit code, and the signals at which it exits. */
  readonly run: string;
  readonly inUnit?: true;
  readonly steps?: readonly Step[];
}

const EACH_SIGNAL: readonly Step[] = [
  /^started/,
  ...(['SIGHUP', 'SIGUSR1', 'SIGINT', 'SIGTERM', 'SIGTERM'] as const).flatMap((signal) => [
    signal,
    new RegExp(`^${signal}`),
  ]),
  'lock is held',
  'CMD exits',
];

const STOPPED_WAITING = 'Stopped waiting for lock "NAME": SIGTERM';
const UNHEALTHY = 'This node is unhealthy: the check exited with 1';
const HEALTHY = 'This node is healthy: the check passed';
const MISSING = 'Cannot run missing: the program or its #! interpreter was not found';
const NO_CHECK = 'No health check is set (--check or BRAMBLE_CHECK), so this node always counts as healthy.';
const FIRST = 'The files in DIR are the first of "NAME".';
const UNSAVED = 'Warning: DIR is not being saved: it has more than 128 MiB';
const KEEPING = 'Keeping the lock until the final save has committed. Another signal gives it up.';
const GIVING_UP = 'Releasing the lock without a final save. This node keeps the unsaved files.';
const CHECK = 'Health check: test ! -e broken';
const NO_CHECK_JSON =
  '{"message":"No health check is set (--check or BRAMBLE_CHECK), so this node always counts as healthy."}';
const HOLDING = 'Holding NAME on eth0.';
const RELEASED = 'Released NAME.';
const VIP_FIRST = 'The files in DIR are the first of "vip-NAME".';
const IS_LOST =
  '(token TOKEN) is lost: a renewal was refused, because its lease had expired or the lock was force-released';

export const CASES: Readonly<Record<string, Case>> = {
  'elect: SIGTERM ends a standby': {
    given: ['rival holds'],
    run: 'elect --value v',
    steps: ['is queued', 'SIGTERM'],
    exit: 143,
    stderr: [STOPPED_WAITING],
  },
  'elect: SIGUSR1 ends a standby, with an error in JSON': {
    given: ['rival holds'],
    run: 'elect --value v --json',
    steps: ['is queued', 'SIGUSR1'],
    exit: 138,
    stderr: [
      '{"error":"Stopped waiting for lock \\"NAME\\": SIGUSR1","exit":138,"code":null,"reason":"none","definite":true}',
    ],
  },
  'elect: a leader resigns at SIGINT': {
    run: 'elect --value v',
    steps: [/TOKEN/, 'SIGINT'],
    exit: 0,
    stdout: ['TOKEN'],
  },
  'elect: a leader resigns at SIGHUP': {
    run: 'elect --value v --json',
    steps: [/TOKEN/, 'SIGHUP'],
    exit: 0,
    stdout: ['{"lock":"NAME","token":TOKEN}'],
  },
  'elect: a lost lock ends a leader': {
    run: 'elect --value v --ttl 8s',
    steps: [/TOKEN/, 'lock is revoked'],
    exit: 75,
    stdout: ['TOKEN'],
    stderr: [`lock "NAME" ${IS_LOST}`],
  },
  'elect: a leader resigns while it is unhealthy': {
    run: 'elect --value v --check CHECK',
    steps: [/TOKEN/, 'check fails', 'lock is free', 'check passes', /TOKEN/, 'SIGTERM'],
    exit: 0,
    stdout: ['TOKEN', 'TOKEN'],
    stderr: [UNHEALTHY, HEALTHY],
  },
  'elect: a leader stands by for the preferred node': {
    run: 'elect --value v --prefer best',
    steps: [/TOKEN/, 'preferred node starts', 'is queued', 'SIGTERM'],
    exit: 143,
    stdout: ['TOKEN'],
    stderr: ['Preferred node: best (this is HOST)', 'Handing over to the preferred node.', STOPPED_WAITING],
  },
  'elect CMD: SIGTERM to all ends a standby': {
    given: ['rival holds'],
    run: 'elect -- CMD 0',
    steps: ['is queued', 'SIGTERM to all'],
    exit: 143,
    stderr: [STOPPED_WAITING],
  },
  'elect CMD: SIGINT to all ends a standby': {
    given: ['rival holds'],
    run: 'elect -- CMD 0',
    steps: ['is queued', 'SIGINT to all'],
    exit: 'SIGINT',
    stderr: ['Stopped waiting for lock "NAME": SIGINT'],
  },
  'elect CMD: SIGINT ends a standby': {
    given: ['rival holds'],
    run: 'elect -- CMD 0',
    steps: ['is queued', 'SIGINT'],
    exit: 130,
    stderr: ['Stopped waiting for lock "NAME": SIGINT'],
  },
  'elect CMD: SIGHUP ends a standby': {
    given: ['rival holds'],
    run: 'elect -- CMD 0',
    steps: ['is queued', 'SIGHUP'],
    exit: 129,
    stderr: ['Stopped waiting for lock "NAME": SIGHUP'],
  },
  'elect CMD: SIGUSR1 ends a standby': {
    given: ['rival holds'],
    run: 'elect -- CMD 0',
    steps: ['is queued', 'SIGUSR1'],
    exit: 138,
    stderr: ['Stopped waiting for lock "NAME": SIGUSR1'],
  },
  'elect CMD: --wait ends a standby': {
    given: ['rival holds'],
    run: 'elect --wait 3s -- CMD 0',
    exit: 1,
    stderr: [
      'Cannot acquire lock "NAME": timed out waiting for it (code 2: not, or no longer, the lock holder)',
    ],
  },
  'elect CMD: --wait ends an unhealthy node': {
    given: ['check fails'],
    run: 'elect --wait 5s --check CHECK -- CMD 0',
    exit: 1,
    stderr: [UNHEALTHY, 'Cannot acquire lock "NAME": this node is unhealthy'],
  },
  'elect CMD: SIGTERM ends an unhealthy node': {
    given: ['check fails'],
    run: 'elect --check CHECK -- CMD 0',
    steps: [/nhealthy/, 'SIGTERM'],
    exit: 143,
    stderr: [UNHEALTHY, STOPPED_WAITING],
  },
  'elect CMD: each signal only reaches CMD, also a second one': {
    run: 'elect -- CMD 3',
    steps: EACH_SIGNAL,
    exit: 3,
    stdout: ['started', 'SIGHUP', 'SIGUSR1', 'SIGINT', 'SIGTERM', 'SIGTERM'],
  },
  'elect CMD: a missing program': { run: 'elect -- missing', exit: 127, stderr: [MISSING] },
  'elect CMD: a lost lock stops CMD': {
    run: 'elect --ttl 12s --grace 3s -- CMD 0 SIGTERM',
    steps: [/^started/, 'lock is revoked'],
    exit: 75,
    stdout: ['started', 'SIGTERM'],
    stderr: [`lock "NAME" ${IS_LOST}; python3 was stopped`],
  },
  'elect CMD: CMD is stopped while the node is unhealthy': {
    run: 'elect --check CHECK -- CMD 3 SIGTERM',
    steps: [/^started/, 'check fails', 'lock is free', 'check passes', /^started/, 'SIGTERM'],
    exit: 3,
    stdout: ['started', 'SIGTERM', 'started', 'SIGTERM'],
    stderr: [UNHEALTHY, HEALTHY],
  },
  'elect CMD: CMD’s own exit code is passed on': {
    run: 'elect --json -- CMD 78',
    steps: [/^started/, 'CMD exits'],
    exit: 78,
    stdout: ['{"lock":"NAME","token":TOKEN}', 'started'],
  },
  'elect CMD: in a unit, CMD’s exit code 2 becomes 1': {
    run: 'elect -- CMD 2',
    inUnit: true,
    steps: [/^started/, 'CMD exits'],
    exit: 1,
    stdout: ['started'],
    stderr: [NO_CHECK, 'python3 exited with 2'],
  },
  'elect CMD: SIGTERM during a stop for the check ends the campaign': {
    run: 'elect --check CHECK --grace 10s -- CMD 3',
    steps: [/^started/, 'check fails', /^SIGTERM/, 'SIGTERM', /^SIGTERM/, 'CMD exits'],
    exit: 143,
    stdout: ['started', 'SIGTERM', 'SIGTERM'],
    stderr: [UNHEALTHY, 'bramble elect: interrupted by SIGTERM'],
  },
  'elect CMD: a signal to all reaches CMD once': {
    run: 'elect -- CMD 0',
    steps: [/^started/, 'SIGTERM to all', /^SIGTERM/, 'SIGUSR1', /^SIGUSR1/, 'CMD exits'],
    exit: 0,
    stdout: ['started', 'SIGTERM', 'SIGUSR1'],
  },
  'elect CMD: a signal that kills CMD becomes the exit code': {
    run: 'elect -- CMD 0',
    steps: [/^started/, 'SIGUSR2'],
    exit: 140,
    stdout: ['started'],
  },
  'elect CMD: a missing program in a unit': {
    run: 'elect -- missing',
    inUnit: true,
    exit: 127,
    stderr: [NO_CHECK, MISSING],
  },
  'elect CMD: a lost lock kills a CMD that ignores SIGTERM': {
    run: 'elect --ttl 12s --grace 3s --json -- CMD 0',
    steps: [/^started/, 'lock is revoked'],
    exit: 75,
    stdout: ['{"lock":"NAME","token":TOKEN}', 'started', 'SIGTERM'],
    stderr: [
      '{"message":"Warning: python3 did not stop in time, so it was killed. --stop-signal and --stop-timeout set how it is stopped, and --grace its time when the lease ends."}',
      `{"message":"lock \\"NAME\\" ${IS_LOST}; python3 was stopped"}`,
    ],
  },
  'elect CMD: CMD is stopped for the preferred node': {
    run: 'elect --prefer best -- CMD 3 SIGTERM',
    steps: [/^started/, 'preferred node starts', 'is queued', 'SIGTERM'],
    exit: 143,
    stdout: ['started', 'SIGTERM'],
    stderr: ['Preferred node: best (this is HOST)', 'Handing over to the preferred node.', STOPPED_WAITING],
  },
  'elect --folder: each signal only reaches CMD, also a second one': {
    given: ['first files'],
    run: 'elect --folder DIR -- CMD 3',
    steps: EACH_SIGNAL,
    exit: 3,
    stdout: ['started', 'SIGHUP', 'SIGUSR1', 'SIGINT', 'SIGTERM', 'SIGTERM'],
    stderr: [FIRST],
  },
  'elect --folder: a missing program': {
    given: ['first files'],
    run: 'elect --folder DIR -- missing',
    exit: 127,
    stderr: [FIRST, MISSING],
  },
  'elect --folder: a lost lock stops CMD': {
    given: ['first files'],
    run: 'elect --folder DIR --ttl 12s --grace 3s -- CMD 0 SIGTERM',
    steps: [/^started/, 'lock is revoked'],
    exit: 75,
    stdout: ['started', 'SIGTERM'],
    stderr: [FIRST, `lock "NAME" ${IS_LOST}; python3 was stopped`],
  },
  'elect --folder: CMD is stopped while the node is unhealthy': {
    given: ['first files'],
    run: 'elect --folder DIR --check CHECK -- CMD 3 SIGTERM',
    steps: [/^started/, 'check fails', 'lock is free', 'check passes', /^started/, 'SIGTERM'],
    exit: 3,
    stdout: ['started', 'SIGTERM', 'started', 'SIGTERM'],
    stderr: [
      FIRST,
      UNHEALTHY,
      HEALTHY,
      'Keeping the files in DIR, because they continue the last save, of TIME ago.',
    ],
  },
  'elect --folder: SIGTERM ends the wait for the first files': {
    run: 'elect --folder DIR -- CMD 0',
    steps: [/^Waiting for the first/, 'SIGTERM'],
    exit: 143,
    stderr: [
      'Waiting for the first files of "NAME". On the node that has them, run: bramble folder init NAME DIR',
      STOPPED_WAITING,
    ],
  },
  'elect --folder: a unit that is stopped keeps the lock until its final save works': {
    given: ['first files'],
    run: 'elect --folder DIR -- CMD 0 SIGTERM',
    inUnit: true,
    steps: [/^started/, 'saves fail', 'SIGTERM to all', /^Keeping/, 'lock is held', 'saves work'],
    exit: 0,
    stdout: ['started', 'SIGTERM'],
    stderr: [NO_CHECK, FIRST, UNSAVED, KEEPING, 'DIR is saved again.'],
  },
  'elect --folder: a second signal gives a failing final save up': {
    given: ['first files'],
    run: 'elect --folder DIR -- CMD 0 SIGINT',
    steps: [/^started/, 'saves fail', 'SIGINT', /^Keeping/, 'SIGHUP'],
    exit: 1,
    stdout: ['started', 'SIGINT'],
    stderr: [FIRST, UNSAVED, KEEPING, GIVING_UP],
  },
  'elect --folder: --wait ends the wait for the first files': {
    run: 'elect --folder DIR --wait 5s -- CMD 0',
    exit: 1,
    stderr: [
      'Waiting for the first files of "NAME". On the node that has them, run: bramble folder init NAME DIR',
      'Cannot acquire lock "NAME": found no first files for its folder',
    ],
  },
  'elect --folder: after CMD’s own exit, a failing final save is given up': {
    given: ['first files'],
    run: 'elect --folder DIR --ttl 6s --grace 1s -- CMD 3',
    steps: [/^started/, 'saves fail', 'CMD exits'],
    exit: 1,
    stdout: ['started'],
    stderr: [FIRST, UNSAVED, GIVING_UP],
  },
  'elect --folder: a lost lock ends a failing final save': {
    given: ['first files'],
    run: 'elect --folder DIR --ttl 8s --grace 1s -- CMD 0 SIGTERM',
    steps: [/^started/, 'saves fail', 'SIGTERM', /^Keeping/, 'lock is revoked'],
    exit: 75,
    stdout: ['started', 'SIGTERM'],
    stderr: [FIRST, UNSAVED, KEEPING, `lock "NAME" ${IS_LOST}; python3 had already exited`],
  },
  'vip: SIGTERM ends a standby': {
    given: ['rival holds'],
    run: 'vip',
    steps: [/^Standing by/, 'SIGTERM'],
    exit: 0,
    stderr: [NO_CHECK, 'Standing by for NAME.'],
  },
  'vip: SIGUSR1 ends an unhealthy node': {
    given: ['check fails'],
    run: 'vip --check CHECK',
    steps: [/nhealthy/, 'SIGUSR1'],
    exit: 0,
    stderr: [CHECK, UNHEALTHY],
  },
  'vip: a holder resigns at SIGHUP': {
    run: 'vip --json',
    steps: [/holding/, 'SIGHUP'],
    exit: 0,
    stdout: ['{"address":"NAME","state":"holding"}', '{"address":"NAME","state":"released"}'],
    stderr: [NO_CHECK_JSON],
  },
  'vip: a holder campaigns again after a lost lock': {
    run: 'vip --ttl 8s',
    steps: [/^Holding/, 'lock is revoked', /^Holding/, 'SIGINT'],
    exit: 0,
    stderr: [NO_CHECK, HOLDING, RELEASED, `Cannot hold NAME: lock "vip-NAME" ${IS_LOST}`, HOLDING, RELEASED],
  },
  'vip: a holder resigns while it is unhealthy': {
    run: 'vip --check CHECK',
    steps: [/^Holding/, 'check fails', 'lock is free', 'check passes', /^Holding/, 'SIGTERM'],
    exit: 0,
    stderr: [CHECK, HOLDING, UNHEALTHY, RELEASED, HEALTHY, HOLDING, RELEASED],
  },
  'vip CMD: SIGTERM to all ends a standby': {
    given: ['rival holds'],
    run: 'vip -- CMD 0',
    steps: [/^Standing by/, 'SIGTERM to all'],
    exit: 143,
    stderr: [NO_CHECK, 'Standing by for NAME.', 'Stopped waiting for lock "vip-NAME": SIGTERM'],
  },
  'vip CMD: SIGHUP ends a standby': {
    given: ['rival holds'],
    run: 'vip --json -- CMD 0',
    steps: [/standby/, 'SIGHUP'],
    exit: 129,
    stdout: ['{"address":"NAME","state":"standby"}'],
    stderr: [
      NO_CHECK_JSON,
      '{"error":"Stopped waiting for lock \\"vip-NAME\\": SIGHUP","exit":129,"code":null,"reason":"none","definite":true}',
    ],
  },
  'vip CMD: each signal only reaches CMD, also a second one': {
    run: 'vip -- CMD 3',
    steps: EACH_SIGNAL,
    exit: 3,
    stdout: ['started', 'SIGHUP', 'SIGUSR1', 'SIGINT', 'SIGTERM', 'SIGTERM'],
    stderr: [NO_CHECK, HOLDING, RELEASED],
  },
  'vip CMD: a missing program': {
    run: 'vip -- missing',
    exit: 127,
    stderr: [NO_CHECK, HOLDING, MISSING, RELEASED],
  },
  'vip CMD: a lost lock stops CMD': {
    run: 'vip --ttl 12s --grace 3s -- CMD 0 SIGTERM',
    steps: [/^started/, 'lock is revoked'],
    exit: 75,
    stdout: ['started', 'SIGTERM'],
    stderr: [NO_CHECK, HOLDING, `lock "vip-NAME" ${IS_LOST}; python3 was stopped`, RELEASED],
  },
  'vip CMD: CMD is stopped while the node is unhealthy': {
    run: 'vip --check CHECK -- CMD 3 SIGTERM',
    steps: [/^started/, 'check fails', 'lock is free', 'check passes', /^started/, 'SIGTERM'],
    exit: 3,
    stdout: ['started', 'SIGTERM', 'started', 'SIGTERM'],
    stderr: [CHECK, HOLDING, UNHEALTHY, RELEASED, HEALTHY, HOLDING, RELEASED],
  },
  'vip CMD: CMD’s own exit code is passed on': {
    run: 'vip --json -- CMD 78',
    steps: [/^started/, 'CMD exits'],
    exit: 78,
    stdout: ['{"address":"NAME","state":"holding"}', 'started', '{"address":"NAME","state":"released"}'],
    stderr: [NO_CHECK_JSON],
  },
  'vip CMD: in a unit, CMD’s exit code 2 becomes 1': {
    run: 'vip -- CMD 2',
    inUnit: true,
    steps: [/^started/, 'CMD exits'],
    exit: 1,
    stdout: ['started'],
    stderr: [NO_CHECK, HOLDING, RELEASED, 'python3 exited with 2'],
  },
  'vip CMD: SIGTERM during a stop for the check ends the campaign': {
    run: 'vip --check CHECK --grace 10s -- CMD 3',
    steps: [/^started/, 'check fails', /^SIGTERM/, 'SIGTERM', /^SIGTERM/, 'CMD exits'],
    exit: 143,
    stdout: ['started', 'SIGTERM', 'SIGTERM'],
    stderr: [CHECK, HOLDING, UNHEALTHY, RELEASED, 'bramble vip: interrupted by SIGTERM'],
  },
  'vip --folder: each signal only reaches CMD, also a second one': {
    given: ['first files'],
    run: 'vip --folder DIR -- CMD 3',
    steps: EACH_SIGNAL,
    exit: 3,
    stdout: ['started', 'SIGHUP', 'SIGUSR1', 'SIGINT', 'SIGTERM', 'SIGTERM'],
    stderr: [NO_CHECK, VIP_FIRST, HOLDING, RELEASED],
  },
  'vip --folder: a missing program': {
    given: ['first files'],
    run: 'vip --folder DIR -- missing',
    exit: 127,
    stderr: [NO_CHECK, VIP_FIRST, HOLDING, MISSING, RELEASED],
  },
  'vip --folder: a lost lock stops CMD': {
    given: ['first files'],
    run: 'vip --folder DIR --ttl 12s --grace 3s -- CMD 0 SIGTERM',
    steps: [/^started/, 'lock is revoked'],
    exit: 75,
    stdout: ['started', 'SIGTERM'],
    stderr: [NO_CHECK, VIP_FIRST, HOLDING, `lock "vip-NAME" ${IS_LOST}; python3 was stopped`, RELEASED],
  },
  'vip --folder: SIGTERM ends the wait for the first files': {
    run: 'vip --folder DIR -- CMD 0',
    steps: [/^Waiting for the first/, 'SIGTERM'],
    exit: 143,
    stderr: [
      NO_CHECK,
      'Waiting for the first files of "vip-NAME". On the node that has them, run: bramble folder init vip-NAME DIR',
      'Stopped waiting for lock "vip-NAME": SIGTERM',
    ],
  },
  'vip --folder: a unit that is stopped keeps the lock until its final save works': {
    given: ['first files'],
    run: 'vip --folder DIR -- CMD 0 SIGTERM',
    inUnit: true,
    steps: [/^started/, 'saves fail', 'SIGTERM to all', /^Keeping/, 'lock is held', 'saves work'],
    exit: 0,
    stdout: ['started', 'SIGTERM'],
    stderr: [NO_CHECK, VIP_FIRST, HOLDING, UNSAVED, KEEPING, 'DIR is saved again.', RELEASED],
  },
  'vip --folder: a second signal gives a failing final save up': {
    given: ['first files'],
    run: 'vip --folder DIR -- CMD 0 SIGINT',
    steps: [/^started/, 'saves fail', 'SIGINT', /^Keeping/, 'SIGINT'],
    exit: 1,
    stdout: ['started', 'SIGINT'],
    stderr: [NO_CHECK, VIP_FIRST, HOLDING, UNSAVED, KEEPING, GIVING_UP, RELEASED],
  },
};
