/** The scenes that show how the cluster works when all is right with the program. */

import { BEGINS_AT_MS, countOf, isAlone, isTold, isWriting, leaderOf, type Scene } from './scene.ts';

const isUp = ({ state }: { readonly state: string }): boolean => state === 'up';

const ELECTION: Scene = {
  name: 'election',
  title: 'An election',
  setting: { seed: 11, servers: 3, clients: ['A'] },
  beginsAtMs: BEGINS_AT_MS,
  words: [
    'Three servers keep one log together. One leads, the others follow it.',
    'The ring around a follower is its patience. It runs down, and each heartbeat of the leader fills it again.',
  ],
  tasks: [
    {
      words: 'Choose the leader in the picture, and kill it.',
      isDone: (now) => leaderOf(now) === null && countOf(now, ({ state }) => state === 'down') > 0,
    },
    {
      words: 'Press play and wait: a ring runs out, and that server asks for votes.',
      isDone: (now) => leaderOf(now) !== null,
    },
    {
      words: 'Start the dead server again.',
      isDone: (now) => {
        const leader = leaderOf(now);
        return (
          leader !== null && countOf(now, (one) => isUp(one) && one.term === leader.term) === now.servers.size
        );
      },
    },
  ],
  end: 'Two of three votes made a new leader, in a new term. The old one comes back as a follower. Chance decides whose patience ends first, so that two rarely ask at once.',
};

const PARTITION: Scene = {
  name: 'partition',
  title: 'A partition, and its healing',
  setting: { seed: 2, servers: 5, clients: ['A'] },
  beginsAtMs: BEGINS_AT_MS,
  words: [
    'The network breaks, and each side may think that the other is dead. Only a side with a majority, three of five here, may go on.',
  ],
  tasks: [
    {
      words: 'Choose the leader, and isolate it from the other servers.',
      isDone: (now) => [...now.servers].some(([node, { role }]) => role === 'leader' && isAlone(now, node)),
    },
    {
      words:
        'Play on until the others have a new leader. The old one gives up by itself when it hears no majority.',
      isDone: (now, before) => {
        const leader = leaderOf(now);
        return (
          leader !== null &&
          leader.term >
            (leaderOf(before)?.term ?? Math.max(...[...before.servers.values()].map(({ term }) => term)))
        );
      },
    },
    {
      words: 'Choose client A, and let it write a value.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      words: 'Mend all links. The isolated server lacks an entry, and gets it.',
      isDone: (now) => {
        const leader = leaderOf(now);
        return (
          now.cuts.size === 0 &&
          leader !== null &&
          countOf(now, ({ commitIndex }) => commitIndex === leader.commitIndex) === 5
        );
      },
    },
  ],
  end: 'There was never more than one leader that could commit. The lonely server could neither win an election nor harm the others when it came back: before it asks for real votes, it asks whether it would get them.',
};

const LATE_HOLDER: Scene = {
  name: 'late-holder',
  title: 'The holder that comes too late',
  setting: { seed: 3, servers: 3, clients: ['A', 'B'] },
  beginsAtMs: BEGINS_AT_MS,
  words: [
    'The lock “files” guards a log. Its holder has a lease, and renews it. But a machine can sleep, and then it does not notice that its lease ends.',
    'So each grant has a token, a number that only grows. A client that appends shows its token.',
  ],
  tasks: [
    { words: 'Let client A take the lock.', isDone: (now) => now.clients.get('A')?.held?.isHeld === true },
    {
      words: 'Let A append a record.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /is record/),
    },
    { words: 'Let A fall asleep.', isDone: (now) => now.clients.get('A')?.isAsleep === true },
    {
      words: 'Let client B take the lock. B waits until A’s lease is over: play faster.',
      isDone: (now) => now.clients.get('B')?.held?.isHeld === true,
    },
    {
      words: 'Wake A, and let it append once more.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, false, /no longer the holder/),
    },
  ],
  end: 'A came with token 1, and the lock’s token is 2 by now. The servers refused the record, whatever A believed. No clock could have promised that.',
};

const LOST_REPLY: Scene = {
  name: 'lost-reply',
  title: 'The answer that is lost',
  setting: { seed: 4, servers: 3, clients: ['A'], script: [{ atMs: 700, verb: 'write', at: 'A', to: '' }] },
  beginsAtMs: BEGINS_AT_MS,
  words: [
    'A client asks, and hears nothing. Was the request lost, or only the answer? The client cannot know, so it asks again.',
  ],
  tasks: [
    {
      words: 'Choose the link between the leader and A. Cut only the way to A.',
      isDone: (now) => now.cuts.has(`${leaderOf(now)?.node}>A`) && !now.cuts.has(`A>${leaderOf(now)?.node}`),
    },
    {
      words: 'Let A write a value, and watch the log: the entry is there, but A does not hear of it.',
      isDone: (now, before) => now.locks?.value !== before.locks?.value && isWriting(now, 'A'),
    },
    {
      words: 'Watch A ask again. Then mend the link.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /^x is/),
    },
  ],
  end: 'A asked several times, and the log has its entry once. The request has a number: the servers know it again, and give the answer that they gave before.',
};

const MAJORITY: Scene = {
  name: 'majority',
  title: 'Two of five are gone',
  setting: { seed: 5, servers: 5, clients: ['A'] },
  beginsAtMs: BEGINS_AT_MS,
  words: [
    'Five servers can do without any two. Each entry is on the disks of at least three before anybody is told “done”.',
  ],
  tasks: [
    { words: 'Kill two servers.', isDone: (now) => countOf(now, ({ state }) => state === 'down') >= 2 },
    {
      words: 'Let A write a value. It is answered: three are left.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /^x is/),
    },
    { words: 'Kill a third one.', isDone: (now) => countOf(now, ({ state }) => state === 'down') >= 3 },
    {
      words: 'Let A write again. No server can answer.',
      isDone: (now) => isWriting(now, 'A'),
    },
    {
      words: 'Start any one of the dead servers.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /^x is/),
    },
  ],
  end: 'With two servers the cluster waited, and promised nothing. Any majority shares a server with any other one. So the next leader has a voter that knows each entry that was promised.',
};

const FULL_DISK: Scene = {
  name: 'full-disk',
  title: 'A full disk',
  setting: { seed: 6, servers: 3, clients: ['A'], script: [{ atMs: 800, verb: 'lock', at: 'A', to: '' }] },
  beginsAtMs: BEGINS_AT_MS,
  words: [
    'Disks fill up. A server whose disk is full cannot promise anything, so it should not lead. Client A holds the lock.',
  ],
  tasks: [
    {
      words: 'Fill the leader’s disk. It hands the lead over.',
      isDone: (now) => {
        const leader = leaderOf(now);
        return leader !== null && !leader.isDiskFull && countOf(now, ({ isDiskFull }) => isDiskFull) >= 1;
      },
    },
    {
      words: 'Let A append a record: two disks have room.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /is record/),
    },
    {
      words: 'Fill a second disk. Play on until the leader hears of it.',
      isDone: (now) => (leaderOf(now)?.fullFollowers ?? 0) >= 2,
    },
    {
      words: 'Let A append again.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, false, /disk/),
    },
    {
      words: 'Let A release the lock.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /released/),
    },
  ],
  end: 'Without room on a majority, nothing new is taken. But locks can still be released: the servers keep a reserve for what makes room and for what others wait for.',
};

export const STORIES: readonly Scene[] = [ELECTION, PARTITION, LATE_HOLDER, LOST_REPLY, MAJORITY, FULL_DISK];
