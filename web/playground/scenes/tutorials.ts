/** The scenes that show how a correct cluster works. */

import {
  BEGINS_AT_MS,
  countServers,
  currentLeader,
  hasNewResult,
  isIsolated,
  isWriting,
  type Scene,
} from './scene.ts';

const isUp = ({ state }: { readonly state: string }): boolean => state === 'up';

const ELECTION: Scene = {
  name: 'election',
  title: 'An election',
  setting: { seed: 11, servers: 3, clients: ['A'] },
  beginsAtMs: BEGINS_AT_MS,
  intro: [
    'Three servers replicate one log. One is the leader, and the others are followers.',
    'The ring around a follower is its election timeout. It counts down, and each heartbeat from the leader resets it.',
  ],
  tasks: [
    {
      text: 'Select the leader in the diagram, and kill it.',
      isDone: (now) => currentLeader(now) === null && countServers(now, ({ state }) => state === 'down') > 0,
    },
    {
      text: 'Press Play and wait: a timeout expires, and that server requests votes.',
      isDone: (now) => currentLeader(now) !== null,
    },
    {
      text: 'Restart the killed server.',
      isDone: (now) => {
        const leader = currentLeader(now);
        return (
          leader !== null &&
          countServers(now, (item) => isUp(item) && item.term === leader.term) === now.servers.size
        );
      },
    },
  ],
  end: 'Two of three votes elected a leader for a new term. The old leader rejoins as a follower. Election timeouts are randomized, so two servers rarely campaign at once.',
};

const PARTITION: Scene = {
  name: 'partition',
  title: 'A network partition',
  setting: { seed: 2, servers: 5, clients: ['A'] },
  beginsAtMs: BEGINS_AT_MS,
  intro: [
    'When the network is partitioned, each side may think that the other has failed. Only a side with a majority, here three of five, can make progress.',
  ],
  tasks: [
    {
      text: 'Select the leader, and isolate it from the other servers.',
      isDone: (now) =>
        [...now.servers].some(([node, { role }]) => role === 'leader' && isIsolated(now, node)),
    },
    {
      text: 'Play until the others elect a new leader. The old one steps down when it cannot reach a majority.',
      isDone: (now, before) => {
        const leader = currentLeader(now);
        return (
          leader !== null &&
          leader.term >
            (currentLeader(before)?.term ?? Math.max(...[...before.servers.values()].map(({ term }) => term)))
        );
      },
    },
    {
      text: 'Select client A, and let it write a value.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      text: 'Heal all links. The isolated server is missing an entry, and catches up.',
      isDone: (now) => {
        const leader = currentLeader(now);
        return (
          now.cuts.size === 0 &&
          leader !== null &&
          countServers(now, ({ commitIndex }) => commitIndex === leader.commitIndex) === 5
        );
      },
    },
  ],
  end: 'At no time could two leaders commit. The isolated server could neither win an election nor disrupt the others when it rejoined: it holds a pre-vote before it starts a real election.',
};

const LATE_HOLDER: Scene = {
  name: 'late-holder',
  title: 'A stale lock holder',
  setting: { seed: 3, servers: 3, clients: ['A', 'B'] },
  beginsAtMs: BEGINS_AT_MS,
  intro: [
    'The lock “files” guards a log. Its holder has a lease and renews it. But a machine can be suspended, and then it does not notice that its lease expires.',
    'So each grant has a fencing token, a number that only increases. A client sends its token with each append.',
  ],
  tasks: [
    { text: 'Let client A acquire the lock.', isDone: (now) => now.clients.get('A')?.held?.isHeld === true },
    {
      text: 'Let A append a record.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /is record/),
    },
    { text: 'Put A to sleep.', isDone: (now) => now.clients.get('A')?.isAsleep === true },
    {
      text: 'Let client B acquire the lock. B waits until A’s lease expires: play faster.',
      isDone: (now) => now.clients.get('B')?.held?.isHeld === true,
    },
    {
      text: 'Wake A, and let it append once more.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, false, /no longer the holder/),
    },
  ],
  end: 'A sent token 1, but the lock’s token is now 2. The servers rejected the record, whatever A believed. No clock could guarantee that.',
};

const LOST_REPLY: Scene = {
  name: 'lost-reply',
  title: 'A lost response',
  setting: { seed: 4, servers: 3, clients: ['A'], script: [{ atMs: 700, verb: 'write', at: 'A', to: '' }] },
  beginsAtMs: BEGINS_AT_MS,
  intro: [
    'A client sends a request and gets no response. Was the request lost, or only the response? The client cannot know, so it retries.',
  ],
  tasks: [
    {
      text: 'Select the link between the leader and A. Cut only the direction towards A.',
      isDone: (now) =>
        now.cuts.has(`${currentLeader(now)?.node}>A`) && !now.cuts.has(`A>${currentLeader(now)?.node}`),
    },
    {
      text: 'Let A write a value, and watch the log: the entry is there, but A gets no response.',
      isDone: (now, before) => now.locks?.value !== before.locks?.value && isWriting(now, 'A'),
    },
    {
      text: 'Watch A retry. Then heal the link.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /^x is/),
    },
  ],
  end: 'A sent its request several times, but the log has one entry for it. Each request has a sequence number, so the servers detect the duplicate and return the cached result.',
};

const MAJORITY: Scene = {
  name: 'majority',
  title: 'Two of five servers fail',
  setting: { seed: 5, servers: 5, clients: ['A'] },
  beginsAtMs: BEGINS_AT_MS,
  intro: [
    'Five servers tolerate any two failures. Each entry is on at least three disks before it is acknowledged.',
  ],
  tasks: [
    { text: 'Kill two servers.', isDone: (now) => countServers(now, ({ state }) => state === 'down') >= 2 },
    {
      text: 'Let A write a value. It succeeds: three servers are left.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /^x is/),
    },
    { text: 'Kill a third one.', isDone: (now) => countServers(now, ({ state }) => state === 'down') >= 3 },
    {
      text: 'Let A write again. No server can commit it.',
      isDone: (now) => isWriting(now, 'A'),
    },
    {
      text: 'Start any one of the dead servers.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /^x is/),
    },
  ],
  end: 'With two servers, the cluster waited and acknowledged nothing. Any two majorities overlap, so every election includes a voter that has each committed entry.',
};

const FULL_DISK: Scene = {
  name: 'full-disk',
  title: 'A full disk',
  setting: { seed: 6, servers: 3, clients: ['A'], script: [{ atMs: 800, verb: 'lock', at: 'A', to: '' }] },
  beginsAtMs: BEGINS_AT_MS,
  intro: [
    'A server whose disk is full cannot make entries durable, so it should not be the leader. Client A holds the lock.',
  ],
  tasks: [
    {
      text: 'Fill the leader’s disk. It transfers leadership.',
      isDone: (now) => {
        const leader = currentLeader(now);
        return (
          leader !== null && !leader.isDiskFull && countServers(now, ({ isDiskFull }) => isDiskFull) >= 1
        );
      },
    },
    {
      text: 'Let A append a record: two disks have free space.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /is record/),
    },
    {
      text: 'Fill a second disk. Play until the leader learns of it.',
      isDone: (now) => (currentLeader(now)?.fullFollowers ?? 0) >= 2,
    },
    {
      text: 'Let A append again.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, false, /disk/),
    },
    {
      text: 'Let A release the lock.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /released/),
    },
  ],
  end: 'Without free space on a majority, the cluster rejects new data. Locks can still be released: the servers reserve space for operations that free space or unblock other clients.',
};

export const TUTORIAL_SCENES: readonly Scene[] = [
  ELECTION,
  PARTITION,
  LATE_HOLDER,
  LOST_REPLY,
  MAJORITY,
  FULL_DISK,
];
