/** Derives the state of a cluster's backups from those of its nodes, for `status`, `doctor` and the console. No IO. */

/** A backup or a copy, and the node that has made it. */
export interface Made {
  readonly node: string;
  readonly ageMs: number;
}

/** What an agent reports to anyone. It therefore names no folder or destination. */
export interface BackupFacts {
  readonly isEnabled: boolean;
  /** Whether the node is set up to copy its backups to another machine. */
  readonly copies: boolean;
  readonly ageMs: number | null;
  readonly ageMsMax: number;
  /** Present if its newest backup or copy is dated in the future. That one has no age. */
  readonly isMisdated?: true;
  /** The step at which the last run has failed. */
  readonly failed: 'local' | 'remote' | null;
  /** The age of this node's own newest copy. */
  readonly copyAgeMs: number | null;
  /** The newest copy that this agent has seen on any node, even if that node is gone. */
  readonly knownCopy: Made | null;
  /** The time since the owner has explicitly configured this node without copies. */
  readonly declinedMsAgo: number | null;
}

export interface ClusterBackups {
  readonly newest: Made | null;
  /** Present if no backup is known while some members have not reported, which may have one. */
  readonly isIncomplete?: true;
  /** The nodes whose backups are dated in the future, if there are any. */
  readonly misdated?: readonly string[];
  readonly newestCopy: Made | null;
  /** True if a node has made copies, and none is set up to make the next. */
  readonly haveCopiesEnded: boolean;
  /** `local` if the newest backup is older than the maximum age, and `remote` if the newest copy is. */
  readonly overdue: readonly ('local' | 'remote')[];
  readonly failures: readonly { readonly node: string; readonly step: 'local' | 'remote' }[];
}

/** `facts` is undefined if the member's agent does not respond. */
export type MemberBackups = readonly { readonly node: string; readonly facts: BackupFacts | undefined }[];

const newestOf = (all: readonly Made[]): Made | null => all.toSorted((a, b) => a.ageMs - b.ageMs)[0] ?? null;

/** The newest of the members' own copies and of `known`. Null if the owner has declined copies since. */
export function newestCopy(members: MemberBackups, known: readonly Made[]): Made | null {
  const own = members.flatMap(({ node, facts }) =>
    facts?.copyAgeMs == null ? [] : { node, ageMs: facts.copyAgeMs },
  );
  const isWanted = ({ ageMs }: Made): boolean =>
    members.every(({ facts }) => (facts?.declinedMsAgo ?? Infinity) > ageMs);
  return newestOf([...own, ...known.filter(isWanted)]);
}

/** Null if no member is known to take backups. */
export function clusterBackups(members: MemberBackups): ClusterBackups | null {
  const all = members.flatMap(({ node, facts }) => (facts === undefined ? [] : { node, ...facts }));
  const enabled = all.filter(({ isEnabled }) => isEnabled);
  if (enabled.length === 0) return null;
  const newest = newestOf(all.flatMap(({ node, ageMs }) => (ageMs === null ? [] : { node, ageMs })));
  const copy = newestCopy(
    members,
    all.flatMap(({ knownCopy }) => knownCopy ?? []),
  );
  // A member that is only down continues its copies when it returns.
  const mayCopy =
    enabled.some(({ copies }) => copies) ||
    members.some(({ node, facts }) => node === copy?.node && facts === undefined);
  const ageMsMax = Math.min(...enabled.map((each) => each.ageMsMax));
  const isOverdue = (made: Made | null): boolean => made !== null && made.ageMs > ageMsMax;
  const misdated = enabled.flatMap(({ node, isMisdated }) => (isMisdated ? node : []));
  return {
    newest,
    ...(misdated.length > 0 && { misdated }),
    ...(newest === null && all.length < members.length ? { isIncomplete: true } : {}),
    newestCopy: copy,
    haveCopiesEnded: copy !== null && !mayCopy,
    overdue: [
      ...(isOverdue(newest) ? (['local'] as const) : []),
      ...(mayCopy && isOverdue(copy) ? (['remote'] as const) : []),
    ],
    failures: enabled.flatMap(({ node, failed }) => (failed === null ? [] : { node, step: failed })),
  };
}

type FormatSpan = (ms: number) => string;

export function describeClusterBackups(backups: ClusterBackups, span: FormatSpan): string {
  const { newest, newestCopy, isIncomplete, misdated } = backups;
  if (newest === null && misdated) return 'the age of the cluster’s newest backup is unknown';
  const none =
    isIncomplete || newestCopy ? 'no node that has reported has a backup' : 'the cluster has no backup yet';
  const backup = newest
    ? `the cluster’s newest backup is ${span(newest.ageMs)} old, on ${newest.node}`
    : none;
  const copy = newestCopy
    ? `its newest copy on another machine is ${span(newestCopy.ageMs)} old, from ${newestCopy.node}`
    : 'none has been copied to another machine';
  return newest === null && newestCopy === null ? backup : `${backup}; ${copy}`;
}
