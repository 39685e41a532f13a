/** The scenes that run the program with one line put wrong. */

import type { Glance } from '../world/record.ts';
import { BEGINS_AT_MS, countOf, isTold, leaderOf, type Scene, valueIn } from './scene.ts';

const NO_SYNC: Scene = {
  name: 'no-fsync',
  title: 'Promised, but on no disk',
  setting: {
    seed: 7,
    servers: 3,
    clients: ['A'],
    script: ['n1', 'n2', 'n3'].map((at) => ({ atMs: 900, verb: 'slow-disk', at, to: '' })),
  },
  beginsAtMs: BEGINS_AT_MS,
  mistake: { name: 'fsync', words: 'A follower says “on my disk” before its disk has it.' },
  words: [
    'These disks are slow: a third of a second for each write. The changed line makes the cluster much faster. What does it cost?',
  ],
  tasks: [
    {
      words:
        'Let A write a value, and press play. The run stops when A has its answer. Dashed cells are on no disk yet.',
      stopsThere: true,
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      words: 'Cut the power of all servers, at once: “All” is beside the buttons.',
      isDone: (now) => countOf(now, ({ state }) => state === 'down') === now.servers.size,
    },
    {
      words: 'Start them all, and let A read the value.',
      isDone: (now, before) => isTold({ now, before, name: 'A' }, true, /has no value/),
      missed: (now, before) =>
        isTold({ now, before, name: 'A' }, true, /^read x/)
          ? 'The value is there: the disks had it before you cut the power. Cut it as soon as A has its answer.'
          : null,
    },
  ],
  end: 'A was told that its value is safe, and it is gone. Do the same with the right line: A waits longer for its answer, and then the value outlives the power cut.',
};

const TWO_VOTES: Scene = {
  name: 'two-votes',
  title: 'Two votes in one term',
  setting: {
    seed: 1,
    servers: 3,
    clients: ['A'],
    isEven: true,
    // The followers stand still after the last heartbeat has reached them, and before their patience ends.
    script: [
      { atMs: 960, verb: 'kill', at: 'leader', to: '' },
      { atMs: 990, verb: 'pause', at: 'followers', to: '' },
    ],
  },
  beginsAtMs: 2 * BEGINS_AT_MS,
  mistake: { name: 'votes', words: 'A server gives its vote to everybody who asks, also twice in a term.' },
  words: [
    'Each server has one vote in a term, so two candidates cannot both have a majority. Here no server counts. Mostly that does no harm, since two seldom ask at once.',
    'But now the leader is dead, and the two others have stood still for so long that both have no patience left.',
  ],
  tasks: [
    {
      words: 'Press “Start all”, so that they go on at the same moment.',
      isDone: (now) => countOf(now, ({ state }) => state === 'paused') === 0,
    },
    {
      words: 'Play slowly, and watch who leads.',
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
          ? 'One server asked before the other. Let both go on at once, with “Start all”.'
          : null;
      },
    },
  ],
  end: 'Two leaders in one term: each could put another entry in the same place of the log. When they hear of each other, a check in the program finds it, and the server ends itself rather than go on. With the right line each candidate keeps its vote for itself, so at most one of them gets a majority.',
};

const isReadByB = (now: Glance, before: Glance): boolean =>
  isTold({ now, before, name: 'B' }, true, /^read x/);

/** Whether B was told an older value than A. */
const isOld = ({ clients }: Glance): boolean =>
  valueIn(clients.get('B')?.told?.words) < valueIn(clients.get('A')?.told?.words);

const STALE_READ: Scene = {
  name: 'stale-read',
  title: 'A leader that does not ask',
  setting: {
    seed: 9,
    servers: 3,
    clients: ['A', 'B'],
    script: [
      { atMs: 700, verb: 'write', at: 'A', to: '' },
      { atMs: 1_200, verb: 'read', at: 'B', to: '' },
      // A leader that is only isolated gives up. One that only stands still finds the next leader's messages when it goes on.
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
    words: 'The leader answers reads without asking a majority whether it still leads.',
  },
  words: [
    'A has written x = A1. A leader knows the newest value, if it still leads.',
    'Now the leader stands still, and the network has split. B is on the leader’s side. The leader will go on in the belief that nothing has changed.',
  ],
  tasks: [
    {
      words: 'Let A write another value, and press play. The two others elect a leader, which answers.',
      isDone: (now, before) => leaderOf(now) !== null && isTold({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      words: 'Let B read the value. Its question waits at the old leader.',
      isDone: (now) => now.clients.get('B')?.asks.length !== 0,
    },
    {
      words: 'Let the old leader go on.',
      isDone: (now, before) => isReadByB(now, before) && isOld(now),
      missed: (now, before) =>
        (isReadByB(now, before) && !isOld(now)) || countOf(now, ({ role }) => role === 'leader') < 2
          ? 'The old leader has given up, or B has reached the new one. Let B ask while the old leader stands still.'
          : null,
    },
  ],
  end: 'A was told that x is A2, and after that B read A1. With the right line the old leader asks a majority first, and hears nothing. B then waits until you mend its links, and reads A2.',
};

const OLD_TOKEN: Scene = {
  name: 'old-token',
  title: 'A token that is not checked',
  setting: {
    seed: 3,
    servers: 3,
    clients: ['A', 'B'],
    script: [{ atMs: 800, verb: 'lock', at: 'A', to: '' }],
  },
  beginsAtMs: BEGINS_AT_MS,
  mistake: {
    name: 'token',
    words: 'A token need not be the newest one. It is enough that it was valid once.',
  },
  words: ['A holds the lock “files”, which guards the log. Only its holder may append.'],
  tasks: [
    { words: 'Let A fall asleep.', isDone: (now) => now.clients.get('A')?.isAsleep === true },
    {
      words: 'Let B take the lock. B waits until A’s lease is over: play faster.',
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
  end: 'Both have written, and each believed that it was alone. The lock has protected nothing. With the right line, A’s record is refused.',
};

export const BROKEN: readonly Scene[] = [NO_SYNC, TWO_VOTES, STALE_READ, OLD_TOKEN];
