// Mutations that reintroduce bugs in the interaction of two features. The API simulation must detect each.

import type { Mutation } from './mutation.ts';

const API_MUTATIONS: readonly Mutation[] = [
  {
    title: 'a full disk blocks the session of a client that wants to delete data',
    file: 'core/wire/traits.ts',
    from: "'open-session': { version: 6, grows: false",
    to: "'open-session': { version: 6, grows: true",
    within: 500,
  },
  {
    title: 'a burst of appends exhausts the disk reserve',
    file: 'core/server/replica/disk-admission.ts',
    from: 'const cost = diskCostBytes(dataBytes);',
    to: "if (this.#options.storage.space === 'ok') return true; const cost = diskCostBytes(dataBytes);",
    within: 500,
  },
  {
    title: 'a follower with a full disk waits for a snapshot of a deleted log',
    file: 'core/server/replica/snapshots/snapshots.ts',
    from: 'if (bytes <= availableBytes) return true;',
    to: 'return true;',
    within: 1_000,
  },
  {
    title: 'retention frees no space because a log has no segments',
    file: 'core/storage/records/splitter.ts',
    from: 'return trimmed.bytes >= this.#pieceBytes(log, trimmed) / 4;',
    to: 'return false;',
    within: 500,
  },
  {
    title: 'an exclusive acquire returns the shared grant of its lease',
    file: 'core/server/service/leases/lease-sessions.ts',
    from: "return claim.mode === request.mode && claim.slots === request.slots ? null : 'lease-of-another-mode';",
    to: 'return null;',
    also: [
      {
        file: 'core/client/lock/leases.ts',
        from: 'if (sharing.mode !== requested.mode || sharing.slots !== requested.slots)',
        to: 'if (false)',
      },
    ],
    within: 200,
  },
  {
    title: 'a lease cannot reacquire a lock that it lost',
    file: 'core/server/service/leases/lease-sessions.ts',
    from: 'return (machine.session(session)?.requests.length ?? 0) > 0;',
    to: 'return false;',
    within: 200,
  },
  {
    title: 'leases exhaust the session table',
    file: 'core/server/service/writes/session-opens.ts',
    from: "? 'named-lease' :",
    to: "? 'lease' :",
    within: 500,
  },
  {
    title: 'an idempotent write forgets its indefinite outcome in a new session',
    file: 'core/client/session/sessions.ts',
    from: 'isIndefinite ||= outcome.isIndefinite;',
    to: '',
    within: 1_000,
  },
  {
    title: 'the pages of a listing come from different revisions',
    file: 'core/client/data/listing.ts',
    from: '{ listing: listingId }',
    to: '{}',
    also: [
      {
        file: 'core/client/data/listing.ts',
        from: 'const since = Math.min(revision ?? page.revision, page.revision);',
        to: 'const since = page.revision;',
      },
    ],
    within: 500,
  },
  {
    title: 'two restores of one backup issue the same tokens and revisions',
    file: 'core/state-machine/restore.ts',
    from: 'const ephemeralKeys = new Set(',
    to: 'floor = highestIssued(image) + 2 ** 32; const ephemeralKeys = new Set(',
    within: 300,
  },
  {
    title: 'a former holder trims or deletes a log',
    file: 'core/state-machine/writes.ts',
    from: "'log' in operation && this.#isGranted(fence)",
    to: "'log' in operation",
    within: 1_000,
  },
  {
    title: 'the bulk writer retries a batch under a new sequence number',
    file: 'core/client/bulk/numbered-writes.ts',
    from: '() => this.#attempt(steps, fence, number)',
    to: 'async () => this.#attempt(steps, fence, this.#isIndefinite ? await this.reserve() : number)',
    within: 5_000,
  },
  {
    title: 'a server does not notify its clients of a new member',
    file: 'core/server/service/service.ts',
    from: 'this.#memberNotices.observe(raft.configuration);',
    to: '',
    within: 500,
  },
];

export const API: readonly Mutation[] = API_MUTATIONS.map((mutation) => ({ ...mutation, isApi: true }));
