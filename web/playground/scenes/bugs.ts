/** The scenes that run the server with a one-line bug injected. */

import type { ClusterState } from '../world/recording.ts';
import { BEGINS_AT_MS, countServers, currentLeader, hasNewResult, type Scene, valueNumber } from './scene.ts';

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
  mutation: { name: 'fsync', text: 'A follower acknowledges an entry before it is on disk.' },
  intro: [
    'These disks are slow: each fsync takes a third of a second. The bug makes the cluster much faster. What does it cost?',
  ],
  tasks: [
    {
      text: 'Let A write a value, and press Play. The run pauses when A gets its response. Dashed cells are not on disk yet.',
      pausesWhenDone: true,
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      text: 'Cut the power to all servers at once: “All” is beside the buttons.',
      isDone: (now) => countServers(now, ({ state }) => state === 'down') === now.servers.size,
    },
    {
      text: 'Start them all, and let A read the value.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /has no value/),
      missed: (now, before) =>
        hasNewResult({ now, before, name: 'A' }, true, /^read x/)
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
    hasConstantLatency: true,
    // The followers are paused after the last heartbeat arrives and before their election timeouts expire.
    script: [
      { atMs: 960, verb: 'kill', at: 'leader', to: '' },
      { atMs: 990, verb: 'pause', at: 'followers', to: '' },
      // When two pre-votes cross, one server yields, but only once per term. A round whose replies are lost uses that up.
      { atMs: 2_000, verb: 'resume', at: 'followers', to: '' },
      { atMs: 2_005, verb: 'cut', at: 'followers', to: 'followers' },
      { atMs: 2_030, verb: 'pause', at: 'followers', to: '' },
      { atMs: 2_060, verb: 'heal', at: 'followers', to: 'followers' },
    ],
  },
  beginsAtMs: 3 * BEGINS_AT_MS,
  mutation: { name: 'votes', text: 'A server grants every vote request, even twice in a term.' },
  intro: [
    'Each server has one vote per term, so two candidates cannot both win a majority. Here that rule is not enforced. It rarely matters, because two servers seldom campaign at once.',
    'But now the leader is down, one attempt to replace it has failed, and the other two have been paused for so long that both election timeouts have expired.',
  ],
  tasks: [
    {
      text: 'Press “Start all”, so that they resume at the same moment.',
      isDone: (now) => countServers(now, ({ state }) => state === 'paused') === 0,
    },
    {
      text: 'Play slowly, and watch who becomes leader.',
      pausesWhenDone: true,
      isDone: (now) => {
        const leaders = [...now.servers.values()]
          .filter(({ role }) => role === 'leader')
          .map(({ term }) => term);
        return new Set(leaders).size < leaders.length;
      },
      missed: (now) => {
        const leader = currentLeader(now);
        const hasFollower = leader !== null && countServers(now, (item) => item.leader === leader.node) > 1;
        return hasFollower
          ? 'One server campaigned before the other. Resume both at once with “Start all”.'
          : null;
      },
    },
  ],
  end: 'Two leaders in one term could write different entries at the same log index. When they contact each other, an assertion fails and the server exits. Without the bug, each candidate votes only for itself, so at most one wins a majority.',
};

const isReadByB = (now: ClusterState, before: ClusterState): boolean =>
  hasNewResult({ now, before, name: 'B' }, true, /^read x/);

/** Whether B's last result has an older value than A's. */
const isStale = ({ clients }: ClusterState): boolean =>
  valueNumber(clients.get('B')?.lastResult?.text) < valueNumber(clients.get('A')?.lastResult?.text);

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
  mutation: {
    name: 'reads',
    text: 'The leader serves reads without confirming its leadership with a majority.',
  },
  intro: [
    'A has written x = A1. A leader has the latest value, provided that it is still the leader.',
    'Now the leader is paused and the network is partitioned. B is on the leader’s side. The leader will resume unaware of any change.',
  ],
  tasks: [
    {
      text: 'Let A write another value, and press Play. The other two elect a leader, which responds.',
      isDone: (now, before) =>
        currentLeader(now) !== null && hasNewResult({ now, before, name: 'A' }, true, /^x is/),
    },
    {
      text: 'Let B read the value. Its request waits at the old leader.',
      isDone: (now) => now.clients.get('B')?.pending.length !== 0,
    },
    {
      text: 'Resume the old leader.',
      isDone: (now, before) => isReadByB(now, before) && isStale(now),
      missed: (now, before) =>
        (isReadByB(now, before) && !isStale(now)) || countServers(now, ({ role }) => role === 'leader') < 2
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
  mutation: {
    name: 'token',
    text: 'The servers accept any fencing token that was once valid, not only the current one.',
  },
  intro: ['A holds the lock “files”, which guards the log. Only its holder may append.'],
  tasks: [
    { text: 'Put A to sleep.', isDone: (now) => now.clients.get('A')?.isAsleep === true },
    {
      text: 'Let B acquire the lock. B waits until A’s lease expires: play faster.',
      isDone: (now) => now.clients.get('B')?.held?.isHeld === true,
    },
    {
      text: 'Let B append a record.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'B' }, true, /is record/),
    },
    {
      text: 'Wake A, and let it append, too.',
      isDone: (now, before) => hasNewResult({ now, before, name: 'A' }, true, /is record/),
    },
  ],
  end: 'Both clients wrote, and each believed it was the only holder. The lock protected nothing. Without the bug, A’s record is rejected.',
};

export const BUG_SCENES: readonly Scene[] = [NO_SYNC, TWO_VOTES, STALE_READ, OLD_TOKEN];
