// Mutations of leader election and leadership transfer.

import { type Mutation, script } from './mutation.ts';

export const ELECTIONS: readonly Mutation[] = [
  {
    title: 'two votes in a term',
    file: 'core/raft/raft.ts',
    from: 'const canVote = this.#votedFor === null || this.#votedFor === key;',
    to: 'const canVote = true;',
    within: 1_000,
    first: 17,
    kinds: ['partition', 'delay'],
  },
  {
    title: 'a vote is granted to a candidate with an outdated log',
    file: 'core/raft/raft.ts',
    from: 'const granted = canVote && this.#leader === null && this.log.isUpToDate(body.lastIndex, body.lastTerm);',
    to: 'const granted = canVote && this.#leader === null;',
    within: 1_000,
  },
  {
    title: 'the quorum is one too small',
    file: 'core/raft/quorum.ts',
    from: 'return Math.floor(voters / 2) + 1;',
    to: 'return Math.max(1, Math.floor(voters / 2));',
    within: 100,
  },
  {
    title: 'a voter with a wiped disk votes',
    file: 'core/raft/configuration.ts',
    from: 'return member?.voter === true && member.storageId === server.storageId;',
    to: 'return member?.voter === true;',
    within: 1_000,
    first: 16,
    kinds: ['wiped-disk', 'partition'],
  },
  {
    title: 'a pre-vote is granted despite a live leader',
    file: 'core/raft/raft.ts',
    from: '!this.#leaderIsAlive(now) &&\n      this.log.isUpToDate',
    to: 'this.log.isUpToDate',
    within: 1_000,
  },
  {
    title: 'a pre-vote is granted to a candidate with an outdated log',
    file: 'core/raft/raft.ts',
    from: '!this.#leaderIsAlive(now) &&\n      this.log.isUpToDate(body.lastIndex, body.lastTerm);',
    to: '!this.#leaderIsAlive(now);',
    ...script('outdated-candidate'),
  },
  {
    title: 'a leader without a quorum does not step down',
    file: 'core/raft/leadership.ts',
    from: 'if (silenceMs > limitMs) return this.#resign(now);',
    to: '',
    within: 100,
  },
  {
    title: 'an aborted leadership transfer still deposes the leader',
    file: 'core/raft/transfer.ts',
    from: '    this.current = null;\n    this.#abortedUpTo = this.#lastNumber;',
    to: '    this.current = null;',
    within: 1_000,
    kinds: ['transfer'],
  },
  {
    title: 'a leadership transfer never times out',
    file: 'core/raft/leadership.ts',
    from: 'if (current !== null && now > current.deadline) transfers.cancel();',
    to: '',
    within: 1_000,
    kinds: ['transfer', 'stalled-disk'],
  },
  {
    title: 'a removed voter does not campaign although no other server can win',
    file: 'core/raft/raft.ts',
    from: 'return isVoter(this.log.configurationAt(configurationIndex - 1), this.self);',
    to: 'return false;',
    within: 100,
    scenarios: ['stale-reader'],
  },
];
