// Mutations of membership changes and cluster version raises.

import { type Mutation, script } from './mutation.ts';

export const MEMBERS: readonly Mutation[] = [
  {
    title: 'a leader changes membership before it commits an entry of its term',
    file: 'core/raft/leadership.ts',
    from: "if (!this.serving) return 'not-serving';",
    to: '',
    within: 40,
    scenarios: ['shared-client'],
  },
  {
    title: 'two membership changes are in flight at once',
    file: 'core/raft/leadership.ts',
    from: "if (log.configurationIndex > local.commitIndex) return 'change-under-way';",
    to: '',
    within: 1_000,
    first: 25,
  },
  {
    title: 'a configuration stays in effect after its entry is overwritten',
    file: 'core/raft/log.ts',
    from: 'this.#configurations = this.#configurations.filter((item) => item.index < index);',
    to: '',
    ...script('overwritten-change'),
  },
  {
    title: 'a learner is promoted too early',
    file: 'core/raft/leadership.ts',
    from: 'if (progress.member.voter || progress.matchIndex < progress.roundTarget) continue;',
    to: 'if (progress.member.voter) continue;',
    within: 1_000,
    kinds: ['flipped-bit', 'client-cut'],
  },
  {
    title: 'a learner is promoted although its disk is full or stalled',
    file: 'core/raft/leadership.ts',
    from: 'if (!isCaughtUp || !isResponsive || !isHealthy) continue;',
    to: 'if (!isCaughtUp || !isResponsive) continue;',
    within: 1_000,
    kinds: ['wiped-disk', 'full-disk', 'stalled-disk'],
  },
  {
    title: 'a leader does not step down after its own removal',
    file: 'core/raft/leadership.ts',
    from: 'if (log.configurationIndex <= index && !isVoter(log.configuration, self)) stepDown(now);',
    to: '',
    within: 1_000,
  },
  {
    title: 'a command is written that the cluster version does not support',
    file: 'core/server/replica/proposals.ts',
    from: 'if (requiredClusterVersion(command) > this.version)',
    to: 'if (requiredClusterVersion(command) > this.version + 1)',
    within: 400,
    scenarios: ['upgrade'],
  },
  {
    title: 'a key is changed under a stale fencing token',
    file: 'core/state-machine/writes.ts',
    from: ': this.#checkFence(null, fence, draft);',
    to: ': null;',
    within: 100,
  },
  {
    title: 'the cluster version is raised above what an unresponsive member supports',
    file: 'core/server/replica/peers/membership.ts',
    from: 'isResponsiveInRealTime(node) ? (raft.progress(node)?.versionMax ?? 0) : 0,',
    to: '(raft.progress(node)?.versionMax ?? 0),',
    within: 1_000,
    scenarios: ['upgrade'],
  },
  {
    title: 'a retried membership change is executed again',
    file: 'core/server/service/writes/operations.ts',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the source has the placeholder
    from: 'this.#options.administration.respondToRetry(`${session}/${sequence}`, caller)',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the source has the placeholder
    to: '(this.#options.administration.applied(`${session}/${sequence}`, caller, operation.change), true)',
    within: 100,
    scenarios: ['upgrade'],
  },
  {
    title: 'a command uses the new format before the version raise is committed',
    file: 'core/server/replica/proposals.ts',
    from: 'log.configurationAt(commitIndex).version',
    to: 'log.configurationAt(Math.max(commitIndex, log.lastIndex)).version',
    within: 1_000,
    scenarios: ['upgrade'],
    kinds: ['slow-disk', 'delay'],
  },
  {
    title: 'a membership change is acknowledged before it is committed',
    file: 'core/server/replica/peers/membership.ts',
    from: 'const committed = this.#uncommittedChanges.filter((change) => change.index <= raft.commitIndex);',
    to: 'const committed = this.#uncommittedChanges.filter((change) => change.index <= raft.log.lastIndex);',
    within: 1_000,
  },
];
