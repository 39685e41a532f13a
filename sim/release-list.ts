/**
 * The releases, oldest first. The table in docs/operations/upgrade.md follows from this list. Tests and the simulator
 * run only the programs of the last one.
 */

export const RELEASES = [
  {
    version: '0.1.0',
    commit: 'a7961ef',
    clusterVersion: 2,
    formatAdds: 'locks, logs, keys and fenced writes',
  },
  {
    version: '0.2.0',
    commit: 'f2b6ee89',
    clusterVersion: 4,
    formatAdds:
      'from version 3: 10,000 locks per client, deferred releases, at-most-once membership changes; from version 4: idempotency keys, counters, transactions, leases, ephemeral keys, UTF-8 keys, 64 KiB values, semaphores, retention',
  },
  {
    version: '0.9.0',
    commit: 'c07638f2',
    clusterVersion: 5,
    formatAdds:
      'client ids, key TTLs, a separate quota for leases, segmented logs, `/` and `:` in lock names, conditional force-release, one renewal request per client',
  },
  { version: '0.10.0', commit: 'ba92ad20', clusterVersion: 5, formatAdds: 'nothing' },
  { version: '0.11.0', commit: '3d35284f', clusterVersion: 5, formatAdds: 'nothing' },
  { version: '0.12.0', commit: 'b2578a75', clusterVersion: 5, formatAdds: 'nothing' },
  { version: '0.13.0', commit: '588afec6', clusterVersion: 5, formatAdds: 'nothing' },
  { version: '0.14.0', commit: '15d88021', clusterVersion: 5, formatAdds: 'nothing' },
  { version: '0.15.0', commit: '5311f4bf', clusterVersion: 5, formatAdds: 'nothing' },
  {
    version: '0.16.0',
    commit: '5fdec83a',
    clusterVersion: 6,
    formatAdds:
      'the time of each record, fenced trims and deletions of logs, a change of one retention limit, writes that keep a key’s lifetime, 1,024 appends in a transaction',
  },
] as const;

export type ListedRelease = (typeof RELEASES)[number];
export type ReleaseCommit = ListedRelease['commit'];

/** The release that this checkout follows. */
export const PREVIOUS_RELEASE = RELEASES.at(-1) as ListedRelease;
