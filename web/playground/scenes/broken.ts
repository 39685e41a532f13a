/** The scenes that run the server with a one-line bug injected. */

import type { Glance } from '../world/record.ts';
import { BEGINS_AT_MS, countOf, isTold, leaderOf, type Scene, valueIn } from './scene.ts';

const NO_SYNC: Scene = {
  name: 'no-fsync',
  title: 'Acknowledged before fsync',
  setting: {
    seed: 7,
    servers: 3,
    clients: ['A'],
    script: ['n1', 'n2', 'n3'].map((at) => ({ atMs: 900, verb: 'slow-disk', at, to: '' })),
  },
  beginsAtMs: BEGINS_AT_MS,
  mistake: { name: 'fsync', words: 'A follower acknowledges an entry before it is on disk.' },
  words: [
    'These disks are slow: each fsync takes a third of a second. The bug makes the cluster much faster. What does it cost?',
  ],
  tasks: [
    {
      words:
        'Let A write a value, and press Play. The run pauses when A gets its response. Dashed cells are not on disk yet.',
      stopsThere: true,
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      words: 'Cut the power to all servers at once: “All” is beside the buttons.',
      isDone: (now) => countOf(now, ({ state }) => state === 'down') === now.servers.size,
    },
    {
      words: 'Start them all, and let A read the value.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /has no value/),
      missed: (now, before) =>
        isTold({ now, before, name: 'A' }, true, /^read x/)
          ? 'The value survived: it reached the disks before you cut the power. Cut it as soon as A gets its response.'
          : null,
    },
  ],
  end: 'A’s write was acknowledged, and then lost. Repeat this without the bug: A waits longer for its response, and the value survives the power cut.',
};

const TWO_VOTES: Scene = {
  name: 'two-votes',
  title: 'Two votes in one term',
  setting: {
    seed: 1,
    servers: 3,
    clients: ['A'],
    isEven: true,
    // The followers are paused after the last heartbeat arrives and before their election timeouts expire.
    script: [
      { atMs: 960, verb: 'kill', at: 'leader', to: '' },
      { atMs: 990, verb: 'pause', at: 'followers', to: '' },
    ],
  },
  beginsAtMs: 2 * BEGINS_AT_MS,
  mistake: { name: 'votes', words: 'A server grants every vote request, even twice in a term.' },
  words: [
    'Each server has one vote per term, so two candidates cannot both win a majority. Here that rule is not enforced. It rarely matters, because two servers seldom campaign at once.',
    'But now the leader is down, and the other two have been paused for so long that both election timeouts have expired.',
  ],
  tasks: [
    {
      words: 'Press “Start all”, so that they resume at the same moment.',
      isDone: (now) => countOf(now, ({ state }) => state === 'paused') === 0,
    },
    {
      words: 'Play slowly, and watch who becomes leader.',
      stopsThere: true,
      isDone: (now) => {
        const leaders = [...now.servers.values()]
          .filter(({ role }) => role === 'leader')
          .map(({ term }) => term);
        return new Set(leaders).size < leaders.length;
      },
      missed: (now) => {
        const leader = leaderOf(now);
        const hasFollower = leader !== null && countOf(now, (one) => one.leader === leader.node) > 1;
        return hasFollower
          ? 'One server campaigned before the other. Resume both at once with “Start all”.'
          : null;
      },
    },
  ],
  end: 'Two leaders in one term could write different entries at the same log index. When they contact each other, an assertion fails and the server exits. Without the bug, each candidate votes only for itself, so at most one wins a majority.',
};

const isReadByB = (now: Glance, before: Glance): boolean =>
  isTold({ now, before, name: 'B' }, true, /^read x/);

/** Whether B's last result has an older value than A's. */
const isOld = ({ clients }: Glance): boolean =>
  valueIn(clients.get('B')?.told?.words) < valueIn(clients.get('A')?.told?.words);

const STALE_READ: Scene = {
  name: 'stale-read',
  title: 'A stale read',
  setting: {
    seed: 9,
    servers: 3,
    clients: ['A', 'B'],
    script: [
      { atMs: 700, verb: 'write', at: 'A', to: '' },
      { atMs: 1_200, verb: 'read', at: 'B', to: '' },
      // An isolated leader steps down, and a paused one receives its successor's messages on resuming. So do both.
      { atMs: 1_500, verb: 'pause', at: 'leader', to: '' },
      ...['leader', 'B'].flatMap((host) => [
        { atMs: 1_500, verb: 'cut', at: host, to: 'followers' } as const,
        { atMs: 1_500, verb: 'cut', at: 'followers', to: host } as const,
      ]),
    ],
  },
  beginsAtMs: 1_510,
  mistake: {
    name: 'reads',
    words: 'The leader serves reads without confirming its leadership with a majority.',
  },
  words: [
    'A has written x = A1. A leader has the latest value, provided that it is still the leader.',
    'Now the leader is paused and the network is partitioned. B is on the leader’s side. The leader will resume unaware of any change.',
  ],
  tasks: [
    {
      words: 'Let A write another value, and press Play. The other two elect a leader, which responds.',
      isDone: (now, before) => leaderOf(now) !== null && isTold({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      words: 'Let B read the value. Its request waits at the old leader.',
      isDone: (now) => now.clients.get('B')?.asks.length !== 0,
    },
    {
      words: 'Resume the old leader.',
      isDone: (now, before) => isReadByB(now, before) && isOld(now),
      missed: (now, before) =>
        (isReadByB(now, before) && !isOld(now)) || countOf(now, ({ role }) => role === 'leader') < 2
          ? 'The old leader has stepped down, or B has reached the new one. Let B read while the old leader is paused.'
          : null,
    },
  ],
  end: 'A’s write of A2 was acknowledged, and B then read A1. Without the bug, the old leader first contacts a majority and gets no reply. B waits until you heal its links, and then reads A2.',
};

const OLD_TOKEN: Scene = {
  name: 'old-token',
  title: 'An unchecked fencing token',
  setting: {
    seed: 3,
    servers: 3,
    clients: ['A', 'B'],
    script: [{ atMs: 800, verb: 'lock', at: 'A', to: '' }],
  },
  beginsAtMs: BEGINS_AT_MS,
  mistake: {
    name: 'token',
    words: 'The servers accept any fencing token that was once valid, not only the current one.',
  },
  words: ['A holds the lock “files”, which guards the log. Only its holder may append.'],
  tasks: [
    { words: 'Put A to sleep.', isDone: (now) => now.clients.get('A')?.isAsleep === true },
    {
      words: 'Let B acquire the lock. B waits until A’s lease expires: play faster.',
      isDone: (now) => now.clients.get('B')?.held?.isHeld === true,
    },
    {
      words: 'Let B append a record.',
      isDone: (now, before) => isTold({ now, before, name: 'B' }, true, /is record/),
    },
    {
      words: 'Wake A, and let it append, too.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /is record/),
    },
  ],
  end: 'Both clients wrote, and each believed it was the only holder. The lock protected nothing. Without the bug, A’s record is rejected.',
};

export const BROKEN: readonly Scene[] = [NO_SYNC, TWO_VOTES, STALE_READ, OLD_TOKEN];
