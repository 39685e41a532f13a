// Mutations of log replication and snapshot transfer.

import { type Mutation, script } from './mutation.ts';

export const REPLICATION: readonly Mutation[] = [
  {
    title: 'an entry of an earlier term is committed by counting replicas',
    file: 'core/raft/leadership.ts',
    from: 'if (index <= local.commitIndex || log.term(index) !== term()) return;',
    to: 'if (index <= local.commitIndex) return;',
    ...script('inherited-entries'),
  },
  {
    title: 'the log is not truncated on conflict',
    file: 'core/raft/local-log.ts',
    from: 'if (entry.index <= this.#commitIndex || this.#log.term(entry.index) === entry.term) continue;',
    to: 'if (entry.index <= this.#log.lastIndex) continue;',
    within: 100,
  },
  {
    title: 'a message from a former leader is accepted',
    file: 'core/raft/raft.ts',
    from: 'if (message.term < this.#term) return this.#stepOlderTerm(message);',
    to: "if (message.term < this.#term && body.type !== 'append') return this.#stepOlderTerm(message);",
    within: 1_000,
  },
  {
    title: 'a follower attributes the entries of a former leader to the next leader',
    file: 'core/raft/local-log.ts',
    from: 'this.#receivedIndex = this.#commitIndex;\n    this.#stash.clear();',
    to: 'this.#stash.clear();',
    within: 1_000,
    kinds: ['partition', 'delay'],
  },
  {
    title: 'a follower commits an entry that is not known to match the leader',
    file: 'core/raft/local-log.ts',
    from: 'this.commit(Math.min(index, this.#receivedIndex));',
    to: 'this.commit(Math.min(index, this.#log.lastIndex));',
    within: 100,
  },
  {
    title: 'an acknowledgement from a different storage id is accepted',
    file: 'core/raft/replication.ts',
    from: 'progress === undefined || progress.member.storageId !== from.storageId ? null : progress',
    to: 'progress === undefined ? null : progress',
    within: 100,
  },
  {
    title: 'a snapshot rolls back the records of entries that arrived during its transfer',
    file: 'core/server/replica/snapshots/snapshot-receiver.ts',
    from: 'if (this.#isAlreadyApplied(fetching.index)) {',
    to: 'if (false) {',
    within: 100,
    scenarios: ['stuck-entries'],
    kinds: ['backlog'],
  },
  {
    title: 'a follower rejects a snapshot without reporting its commit index',
    file: 'core/server/replica/snapshots/snapshot-receiver.ts',
    from: '        this.#reportCommitted(fetching.from);\n',
    to: '',
    within: 100,
    scenarios: ['coursework'],
  },
  {
    title: 'the log is compacted past a member that has just installed a snapshot',
    file: 'core/raft/raft.ts',
    from: 'Math.max(neededFrom, this.log.fittingFrom(index, RETAINED_BYTES_MAX))',
    to: 'Math.max(neededFrom, index)',
    within: 100,
    scenarios: ['rare-operations'],
  },
  {
    title: 'entries are applied while a snapshot is being installed',
    file: 'core/raft/local-log.ts',
    from: 'if (this.installing || (',
    to: 'if ((',
    within: 100,
    scenarios: ['unapplied-entries'],
    kinds: ['backlog'],
  },
];
