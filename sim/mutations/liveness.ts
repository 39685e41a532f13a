// Mutations of the mechanisms that keep a slow cluster serving, and that carry time across leader changes.

import { type Edit, type Mutation, script } from './mutation.ts';

const ANY = script('lasting-faults', 300);
const STALLS = script('stalls', 20);
const LEADER_CHANGES = script('leader-changes', 200);

/** The servers measure neither links nor disks. This is no bug: progress must not depend on measurements. */
const UNMEASURED: Edit = {
  file: 'core/server/replica/housekeeping.ts',
  from: 'linkMs: peers.linkMs, lagMs: health.lagMs(now), syncP99Ms, syncMs }',
  to: 'linkMs: 0, lagMs: 0, syncP99Ms: 0, syncMs: 0 }',
};

/** No seed may detect this. Otherwise the mutations that include it would prove nothing. */
export const CONTROL: Mutation = {
  title: 'the servers measure nothing',
  ...UNMEASURED,
  ...script('lasting-faults', 20),
};

export const LIVENESS: readonly Mutation[] = [
  {
    title: 'the election timeout does not back off',
    file: 'core/raft/raft.ts',
    from: 'this.#timer.termsWithoutCommit += 1;',
    to: '',
    also: [UNMEASURED],
    ...ANY,
  },
  {
    title: 'the election timeout does not shrink again',
    file: 'core/raft/raft.ts',
    from: 'if (this.hasServingLeader) this.#timer.termsWithoutCommit = 0;',
    to: '',
    ...script('fast-again'),
  },
  {
    title: 'a slow vote is neither awaited nor counted',
    file: 'core/raft/raft.ts',
    from: "this.#role = 'pre-candidate';",
    to: "this.#role = 'pre-candidate'; this.#election = null; this.#timer.termsWithoutCommit = 0;",
    also: [UNMEASURED],
    ...script('slow-votes'),
  },
  {
    title: 'the quorum check counts the round trip as silence',
    file: 'core/raft/health.ts',
    from: '    this.heardAt = now;\n    this.followedAt',
    to: '    this.heardAt = sentAt;\n    this.followedAt',
    also: [UNMEASURED],
    ...ANY,
  },
  {
    title: 'repeated stalls do not raise the election timeout',
    file: 'core/raft/health.ts',
    from: 'return STALL_TIMEOUT_FACTOR * (',
    to: 'return 0 * (',
    ...STALLS,
  },
  {
    title: 'leadership keeps moving between equally slow disks',
    file: 'core/server/replica/succession-rules.ts',
    from: 'stalledMs > FASTER_DISK_FACTOR * Math.max(',
    to: 'stalledMs > 0 * Math.max(',
    also: [{ file: 'core/server/replica/succession-rules.ts', from: '2 ** leader.stallHandOvers', to: '1' }],
    ...script('equally-slow-disks'),
  },
  {
    title: 'fragments time out before a slow link can acknowledge them',
    file: 'core/transport/fragment-sender.ts',
    from: 'sinceMs + TRANSFER_STALL_MS <= nowMs',
    to: 'sinceMs + RESEND_START_MS <= nowMs',
    ...script('distant-client'),
  },
  {
    title: 'a client ignores the redirects of a distant server',
    file: 'core/client/request/retry-policy.ts',
    from: ' && !isSlowServer',
    to: '',
    // The search for the leader follows the redirects too.
    also: [
      {
        file: 'core/client/request/leader-search.ts',
        from: 'if (waiting.length === 0) return;',
        to: 'return;',
      },
    ],
    ...script('distant-client'),
  },
  {
    title: 'a new leader continues from the last time in the log',
    file: 'core/server/service/service.ts',
    from: 'this.serving.begin(index);',
    to: 'this.#time.begin(machine.timeMs); this.serving.begin(index);',
    ...LEADER_CHANGES,
  },
  {
    title: 'a leader change does not record the time',
    file: 'core/base/timeouts.ts',
    from: 'const UNRECORDED_MS_MIN = 250;',
    to: 'const UNRECORDED_MS_MIN = Infinity;',
    ...script('restarts-in-turn'),
  },
  {
    title: 'a new leader restarts every lease',
    file: 'core/server/service/leases/lease-keeper.ts',
    from: 'this.leases.inherit(session, now - renewedAgoMs);',
    to: '',
    ...LEADER_CHANGES,
  },
  {
    title: 'a new leader restarts every session',
    file: 'core/server/service/leases/lease-keeper.ts',
    from: 'memory.inherit(session, now - contactAgoMs + CONTACT_RESOLUTION_MS);',
    to: '',
    ...LEADER_CHANGES,
  },
  {
    title: 'renewals are not replicated',
    file: 'core/server/service/sessions/session-memory.ts',
    from: 'this.#activity?.recordRenewal(session);',
    to: '',
    ...LEADER_CHANGES,
  },
  {
    title: 'a new leader trusts its own replica of the renewals',
    file: 'core/server/replica/time/handover.ts',
    from: 'witnesses.length >= majority(votersOf(configuration).length)',
    to: 'witnesses.length >= 1',
    ...script('missed-renewal'),
  },
  {
    title: 'the transport delivers a message to the next process of its receiver',
    file: 'core/transport/destinations.ts',
    from: "this.#drop(before.cancel(address), 'unreachable');",
    to: 'for (const outgoing of before.cancel(address)) this.#forward(channel, outgoing);',
    ...script('delayed-activity'),
  },
  {
    title: 'stalls raise the election timeout beyond the failover bound',
    file: 'core/server/replica/timing.ts',
    from: 'Math.min(STALL_TIMEOUT_MS_MAX + ',
    to: 'Math.min(2 * STALL_TIMEOUT_MS_MAX + ',
    ...script('failover-after-stalls'),
  },
];
