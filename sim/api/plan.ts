/**
 * The plan for one seed of the API simulation. Each seed draws a small subset of the operations, sizes and faults
 * (swarm testing: Groce et al., ISSTA 2012), which keeps it cheap and makes its few features interact often.
 */

import { CLUSTER_VERSION, CLUSTER_VERSION_MIN } from '../../core/base/cluster-version.ts';
import type { Prng } from '../../core/base/prng.ts';
import { PREVIOUS_RELEASE } from '../release-list.ts';

/** Groups of operations, each with the fraction of seeds that enable it. */
const FEATURES = {
  keys: 0.6,
  transactions: 0.45,
  'many-keys': 0.15,
  watches: 0.25,
  logs: 0.6,
  retention: 0.25,
  locks: 0.45,
  leases: 0.3,
  'many-grants': 0.06,
  'many-clients': 0.02,
  idempotency: 0.45,
  'client-ids': 0.2,
  'key-ttls': 0.2,
  bursts: 0.06,
  coursework: 0.05,
  observers: 0.12,
  'invalid-requests': 0.12,
  members: 0.08,
  'injected-faults': 0.04,
} as const;

const FAULTS = [
  'kill',
  'power-cut',
  'restart',
  'pause',
  'isolate',
  'lossy-network',
  'small-packets',
  'stalled-disk',
  'lost-response',
  'client-sleeps',
] as const;

const SIZES = ['empty', 'datagram', 'fragments', 'limit'] as const;

/** The fraction of seeds with concurrent appends. It is drawn last, so that the seeds in tests keep their plans. */
const CONCURRENT_APPENDS_FRACTION = 0.1;
/** The fraction of seeds with the real limits that end with imports. The small limits have too few client ids. */
const IMPORTS_FRACTION = 0.4;
/** The fraction of seeds that end with a cluster that grows and shrinks. */
const RESIZING_FRACTION = 0.08;
/** The fraction of seeds with logs that also have writers' times, and reverse and merged reads. */
const RECORD_TIMES_FRACTION = 0.3;

export type Feature = keyof typeof FEATURES | 'concurrent-appends' | 'record-times';
export type Fault = (typeof FAULTS)[number];
export type Size = (typeof SIZES)[number] | 'small';

export interface Plan {
  readonly servers: number;
  /** The initial cluster version. */
  readonly version: number;
  /**
   * How the servers are upgraded if `version` is not the latest. `done`: all already run the latest binary. `rolling`:
   * they are upgraded one at a time during the workload. `none`: they keep the old binary.
   */
  readonly upgrade: 'done' | 'rolling' | 'none';
  /** Whether an operator raises the cluster version during the workload. */
  readonly raisesVersion: boolean;
  readonly users: number;
  readonly callsPerUser: number;
  /** The longest pause between two calls of a user. */
  readonly pauseMs: number;
  readonly timeoutMs: number;
  readonly features: readonly Feature[];
  readonly sizes: readonly Size[];
  readonly faults: readonly Fault[];
  /** `full`: the workload fills the disks. `retention`: one log with a size limit takes most of a disk. */
  readonly disks: 'ample' | 'full' | 'retention';
  readonly syncMs: readonly [number, number];
  readonly snapshotAfterEntries: number;
  /** The number of times that the backup taken during the workload is restored. */
  readonly restores: number;
  readonly restartsAfterTrims: boolean;
  /** Whether the run ends with the bulk writer, in a new cluster (`forImports`). */
  readonly hasImports?: boolean;
  /** Whether the run ends with another cluster, which grows and shrinks under its clients (`forResizing`). */
  readonly resizes?: boolean;
}

/** `isSmall` means that the limits are scaled down (small-limits.ts), so that a run can reach them cheaply. */
export function drawPlan(prng: Prng, isSmall: boolean): Plan {
  const disks = !isSmall || prng.chance(0.86) ? 'ample' : prng.chance(0.85) ? 'full' : 'retention';
  const servers = prng.chance(disks === 'retention' ? 0.9 : 0.5) ? 1 : 3;
  const features = (Object.keys(FEATURES) as (keyof typeof FEATURES)[]).filter((name) =>
    prng.chance(FEATURES[name]),
  );
  const isOldVersion = disks !== 'retention' && prng.chance(0.3);
  const upgrade = isOldVersion ? prng.pick(['done', 'done', 'rolling', 'none'] as const) : 'done';
  const faults = prng.chance(0.45) ? [] : FAULTS.filter(() => prng.chance(0.25));
  const sizes = SIZES.filter((size) => prng.chance(size === 'limit' && !isSmall ? 0.03 : 0.4));
  if (disks === 'full') features.push('logs', 'bursts');
  if (!features.some((name) => FEATURES[name] >= 0.3 && name !== 'idempotency')) features.push('keys');
  const plan: Plan = {
    servers,
    version: isOldVersion ? CLUSTER_VERSION_MIN : CLUSTER_VERSION,
    upgrade,
    raisesVersion: isOldVersion && prng.chance(0.5),
    users: prng.between(1, 4),
    callsPerUser: prng.between(6, 24),
    pauseMs: prng.pick(servers === 1 ? [0, 20, 200, 900] : [0, 5, 20, 100]),
    timeoutMs: prng.pick([700, 2_000, 10_000]),
    features: [...new Set(features)].filter((name) => isSmall || !name.startsWith('many-')),
    sizes: ['small', ...sizes],
    faults,
    disks,
    syncMs: prng.chance(0.8) ? [0.2, 2] : [5, 30],
    snapshotAfterEntries: prng.pick([8, 30, 100_000]),
    restores: disks === 'ample' && prng.chance(0.12) ? prng.between(1, 3) : 0,
    restartsAfterTrims: disks === 'ample' && prng.chance(0.03),
  };
  const drawn = prng.chance(CONCURRENT_APPENDS_FRACTION) ? withConcurrentAppends(plan) : plan;
  const hasImports = !isSmall && prng.chance(IMPORTS_FRACTION);
  const resizes = prng.chance(RESIZING_FRACTION);
  const hasTimes = prng.chance(RECORD_TIMES_FRACTION) && drawn.features.includes('logs');
  return {
    ...drawn,
    hasImports,
    resizes,
    features: hasTimes ? [...drawn.features, 'record-times'] : drawn.features,
  };
}

/** Keeps the servers and their versions. Imports make few calls, so they get more kinds of faults. */
export function forImports(plan: Plan, prng: Prng): Plan {
  const faults = FAULTS.filter(() => prng.chance(0.3));
  return { ...plan, features: [], users: 2, callsPerUser: 4, pauseMs: 20, faults, disks: 'ample' };
}

/** Keeps the number of servers and the sizes. The users' operations open no new client, which would know too little. */
export function forResizing(plan: Plan, prng: Prng): Plan {
  const optional = (['logs', 'locks', 'watches'] as const).filter(() => prng.chance(0.5));
  const features = ['members', 'transactions', ...optional] as const;
  const latest = { version: CLUSTER_VERSION, upgrade: 'done' } as const;
  return { ...plan, ...latest, features, timeoutMs: 10_000, faults: [], disks: 'ample' };
}

function withConcurrentAppends(plan: Plan): Plan {
  return { ...plan, features: [...new Set([...plan.features, 'logs', 'concurrent-appends'] as const)] };
}

/** Restricts a plan to the calls and conditions in which earlier servers must behave exactly as today's do. */
export function forEarlierServers(plan: Plan): Plan {
  const features = plan.features.filter((name) => ['keys', 'transactions', 'locks'].includes(name));
  return withConcurrentAppends({
    ...plan,
    features,
    version: PREVIOUS_RELEASE.clusterVersion,
    raisesVersion: false,
    upgrade: 'done',
    restores: 0,
    restartsAfterTrims: false,
    resizes: false,
  });
}

/** Whether the plan is free of faults. Every call must then get a definite result from the state machine. */
export function isFaultFree({ faults, disks, upgrade, features }: Plan): boolean {
  const hasOperatorFaults = features.includes('members') || features.includes('injected-faults');
  return faults.length === 0 && disks === 'ample' && upgrade !== 'rolling' && !hasOperatorFaults;
}
