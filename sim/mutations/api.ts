// Mutations that bring back bugs where two features meet. The API simulation must find each.

import type { Mistake } from './mutation.ts';

const MUTATIONS: readonly Mistake[] = [
  {
    title: 'a large request that is freed before its refusal is confirmed',
    file: 'core/server/server.ts',
    from: 'this.#service.receive(remote, message));',
    to: '{ this.#service.receive(remote, message); if (message.length > 0 && message.length === message.buffer.byteLength) message.buffer.transfer(0); });',
    within: 1_000,
  },
  {
    title: 'a full disk that refuses the session of a client that wants to delete',
    file: 'core/server/service/session-opens.ts',
    from: 'propose({ ...open, hasTable: true }, false)',
    to: 'propose({ ...open, hasTable: true }, true)',
    within: 500,
  },
  {
    title: 'a burst of records that uses up the reserve',
    file: 'core/server/replica/disk-admission.ts',
    from: 'const cost = costOf(dataBytes);',
    to: "if (this.#options.storage.space === 'ok') return true; const cost = costOf(dataBytes);",
    within: 500,
  },
  {
    title: 'a full follower that waits for a snapshot whose log was deleted',
    file: 'core/server/replica/snapshots.ts',
    from: 'if (bytes <= roomBytes) return true;',
    to: 'return true;',
    within: 1_000,
  },
  {
    title: 'retention that frees no space, because a log has no segments',
    file: 'core/storage/records/layout.ts',
    from: 'const SEGMENTS_VERSION = 5;',
    to: 'const SEGMENTS_VERSION = Number.POSITIVE_INFINITY;',
    within: 500,
  },
  {
    title: 'a lease that answers an exclusive acquire with its shared grant',
    file: 'core/server/service/lease-sessions.ts',
    from: "return claim.mode === asked.mode && claim.slots === asked.slots ? null : 'lease-of-another-mode';",
    to: 'return null;',
    also: [
      {
        file: 'core/client/lock/leases.ts',
        from: 'if (sharing.mode !== asked.mode || sharing.slots !== asked.slots)',
        to: 'if (false)',
      },
    ],
    within: 200,
  },
  {
    title: 'a lease that cannot take its lock again after it has lost it',
    file: 'core/server/service/lease-sessions.ts',
    from: 'return (machine.session(session)?.requests.length ?? 0) > 0;',
    to: 'return false;',
    within: 200,
  },
  {
    title: 'leases that use up all sessions',
    file: 'core/server/service/session-opens.ts',
    from: "version() >= 5 ? 'named-lease' : 'lease';",
    to: "'lease';",
    also: [
      {
        file: 'core/server/service/session-opens.ts',
        from: 'SESSIONS_MAX - SESSIONS_RESERVED',
        to: 'Infinity',
      },
    ],
    within: 500,
  },
  {
    title: 'a keyed write that forgets its doubt in a new session',
    file: 'core/client/session/sessions.ts',
    from: 'isInDoubt ||= outcome.inDoubt;',
    to: '',
    within: 1_000,
  },
  {
    title: 'a listing whose pages are of different moments',
    file: 'core/client/data/listing.ts',
    from: '{ listing: number }',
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
    title: 'two restores of one backup that issue the same numbers',
    file: 'core/state-machine/restore.ts',
    from: 'const bound = new Set(',
    to: 'floor = highestIssued(image) + 2 ** 32; const bound = new Set(',
    within: 300,
  },
];

export const API: readonly Mistake[] = MUTATIONS.map((mutation) => ({ ...mutation, isApi: true }));
