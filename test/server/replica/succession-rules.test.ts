import test from 'ava';
import { UNREACHABLE_MS } from '#core/base/timeouts.ts';
import { decide, type Leader, rank, type Voter } from '#core/server/replica/succession-rules.ts';

const LEADER: Leader = {
  request: null,
  commitMs: 2,
  isLoaded: false,
  isNamed: false,
  space: 'ok',
  stalledMs: 0,
  waitedMs: 0,
  stallHandOvers: 0,
  slowHandOvers: 0,
};
const DISK = { roomy: true, stalledMs: 0, syncP99Ms: 1 };
const VOTER = {
  commitMs: 2,
  reachesOthers: true,
  isResponsive: true,
  outages: 0,
  loss: 0,
  disk: DISK,
  syncMs: 1,
  roundTripMs: 1,
  matchIndex: 9,
};

/** The voters n2, n3 and so on, which are healthy except as stated. */
const voters = (...changes: Partial<Voter>[]): Voter[] =>
  changes.map((change, at) => ({ ...VOTER, node: `n${at + 2}`, ...change }));

const FULL = { disk: { ...DISK, roomy: false } };
const stalled = (stalledMs: number) => ({ disk: { ...DISK, stalledMs } });
const SLOW = { commitMs: 100, waitedMs: 10_000 };
const BLOCKED = { commitMs: UNREACHABLE_MS, waitedMs: 10_000 };
const SLOW_REASON = 'a commit takes 100 ms here, and would take 2 ms there';
const BLOCKED_REASON = 'a commit takes 20000 ms here, and would take 2 ms there';
const NONE_BETTER = 'stay: no other voter is better off';
const WAIT = 'wait: another voter would be faster, but that may pass';

// biome-ignore format: one row for each situation
const DECISIONS: readonly [string, Partial<Leader>, Partial<Voter>[], string][] = [
  ['a healthy leader', {}, [{}, {}], 'stay: null'],
  ['the only voter, stopping', { request: { type: 'shutdown' } }, [], 'stay: no other voter can take over'],
  ['stopping, with a late voter', { request: { type: 'shutdown' } }, [{ isResponsive: false }, {}], 'n3: this server is stopping'],
  ['stopping, with a longer log', { request: { type: 'shutdown' } }, [{}, { matchIndex: 10 }], 'n3: this server is stopping'],
  ['stopping, with a longer log after an outage', { request: { type: 'shutdown' } }, [{}, { matchIndex: 10, outages: 1 }], 'n2: this server is stopping'],
  ['a request without a name', { request: { type: 'operator', to: null } }, [stalled(1_500), FULL], 'n3: an operator requested it'],
  ['a request for a slow voter', { request: { type: 'operator', to: 'n3' } }, [{}, { commitMs: 900 }], 'n3: an operator requested it'],
  ['a lost quorum', { request: { type: 'quorum-loss' } }, [{ outages: 1 }, { isResponsive: false }], 'n3: no majority responds'],
  ['a lost quorum, with a longer log', { request: { type: 'quorum-loss' } }, [{}, { matchIndex: 10, commitMs: 900 }], 'n3: no majority responds'],
  ['a short stall', { stalledMs: 999 }, [{}], 'stay: null'],
  ['a stall', { stalledMs: 1_000 }, [FULL, {}], 'n2: disk stalled for 1000 ms'],
  ['a stall of a named, loaded leader', { stalledMs: 1_000, isNamed: true, isLoaded: true }, [{}, {}], 'n2: disk stalled for 1000 ms'],
  ['a stall, and no disk twice as fast', { stalledMs: 1_500 }, [{ syncMs: 800 }, stalled(800)], NONE_BETTER],
  ['a stall while a voter is off', { stalledMs: 3_000 }, [{}, { isResponsive: false }], NONE_BETTER],
  ['a stall while one of four voters is off', { stalledMs: 1_000 }, [{}, {}, {}, { isResponsive: false }], 'n2: disk stalled for 1000 ms'],
  ['a stall with a single other voter', { stalledMs: 3_000 }, [{}], NONE_BETTER],
  ['a stall of two disks', { stalledMs: 1_000 }, [{}, stalled(900)], NONE_BETTER],
  ['a stall, and voters that reach only the leader', { stalledMs: 3_000 }, [{ reachesOthers: false }, { reachesOthers: false }], NONE_BETTER],
  ['no room for a vote while a voter is off', { space: 'full' }, [{}, { isResponsive: false }], NONE_BETTER],
  ['a nearly full disk while a voter is off', { space: 'low' }, [{}, { isResponsive: false }], 'n2: disk low'],
  ['a nearly full disk, and a voter without a majority', { space: 'low' }, [{ commitMs: UNREACHABLE_MS }, FULL], NONE_BETTER],
  ['a slow, stalled leader while a voter is off', { ...SLOW, stalledMs: 1_000 }, [{}, { isResponsive: false }], NONE_BETTER],
  ['a second stall', { stalledMs: 1_999, stallHandOvers: 1 }, [{}], 'stay: null'],
  ['a tenth stall', { stalledMs: 6_000, stallHandOvers: 9 }, [{}, {}], 'n2: disk stalled for 6000 ms'],
  ['a full disk', { space: 'low' }, [FULL, {}], 'n3: disk low'],
  ['full disks everywhere', { space: 'full' }, [FULL, FULL], NONE_BETTER],
  ['a slow leader at first', { ...SLOW, waitedMs: 9_999 }, [{}], WAIT],
  ['a slow leader', SLOW, [{}], `n2: ${SLOW_REASON}`],
  ['a slow leader for the second time', { ...SLOW, slowHandOvers: 1 }, [{}], WAIT],
  ['a slow leader, and no voter much faster', SLOW, [{ commitMs: 13 }], 'stay: null'],
  ['a slow leader, and a fast voter that keeps freezing', SLOW, [{ outages: 2 }], 'stay: null'],
  ['a slow leader, and a fast voter with a full disk', SLOW, [FULL], 'stay: null'],
  ['a slow, named leader', { ...SLOW, isNamed: true }, [{}], 'stay: an operator named this slow leader'],
  ['a slow, loaded leader', { ...SLOW, isLoaded: true }, [{}], 'stay: its own load would slow any leader'],
  ['a named, loaded leader that cannot commit', { ...BLOCKED, isNamed: true, isLoaded: true }, [{}], `n2: ${BLOCKED_REASON}`],
  ['no voter can commit', BLOCKED, [{ commitMs: UNREACHABLE_MS }], NONE_BETTER],
];

for (const [situation, leader, others, expected] of DECISIONS)
  test(`decide: ${situation} → ${expected}`, (t) => {
    const decision = decide({ ...LEADER, ...leader }, voters(...others));
    t.is(`${decision.type === 'hand-over' ? decision.to : decision.type}: ${decision.because}`, expected);
  });

const ORDERS: readonly [string, Partial<Voter>[], string][] = [
  ['noise changes no order', [{ commitMs: 12, loss: 0.005 }, {}], 'n2 n3'],
  ['a faster voter comes first', [{ commitMs: 14 }, {}], 'n3 n2'],
  ['fewer outages decide a tie', [{ outages: 3 }, { outages: 2 }, { outages: 1 }, {}], 'n5 n4 n3 n2'],
  ['one restart does not favour a slower voter', [{ commitMs: 30 }, { outages: 1 }], 'n3 n2'],
  ['repeated outages favour a slower voter', [{ outages: 2 }, { commitMs: 80 }], 'n3 n2'],
  ['no outages favour a distant voter', [{ commitMs: 400 }, { outages: 50 }], 'n3 n2'],
  ['packet loss counts', [{ loss: 0.1 }, {}], 'n3 n2'],
];

for (const [rule, others, expected] of ORDERS)
  test(`rank: ${rule}`, (t) => {
    t.deepEqual(
      rank(voters(...others)).map(({ node }) => node),
      expected.split(' '),
    );
  });
