// The API simulation reaches every request handler, every operation of the state machine, and every refusal.

import test from 'ava';
import { REASONS, type Reason } from '#core/base/codes.ts';
import { Prng } from '#core/base/prng.ts';
import { RESPONSE_TYPES } from '#core/client/request/response-types.ts';
import type { Operation } from '#core/state-machine/commands.ts';
import { drawPlan, type Plan } from '#sim/api/plan.ts';
import { hasSmallLimits } from '#sim/cli/run-seed.ts';
import { Coverage } from './reach.ts';

/** The reasons that the generator cannot be relied on to reach, each with the cause. */
const UNREACHED: Readonly<Partial<Record<Reason, string>>> = {
  'internal-error': 'only a bug causes it, so the simulation fails on it',
  damaged: 'the generator corrupts no disk, so the simulation fails on it',
  'records-lost': 'the generator corrupts no disk',
  'shutting-down':
    'a server reports it only to a request whose confirmation is pending at the instant it stops',
  'below-window': 'a server drops such a request without a response',
  'bad-keep': 'the library refuses a limit of 0, and the wire format has no way to send one',
  'lease-of-another-lock': 'the library refuses it first, unless two clients use one name at the same moment',
  'release-pending': 'it needs a leader change right after a release; deferred-releases.sim.ts has one',
};

/**
 * The library sends a change of the cluster without a sequence number only to a pinned server, or if it gets no session.
 * Otherwise the change is an `administer` operation. membership.test.ts has the plain requests.
 */
const UNSEQUENCED = ['member-add', 'transfer-leader', 'raise-version'];

/** The rarest reasons, each with the plans that can reach it. Once only these are missing, other seeds are skipped. */
const RARE: Readonly<Record<string, (plan: Plan) => boolean>> = {
  'reason change-under-way': ({ features }) => features.includes('members'),
  'reason too-few-left': ({ features, servers }) => features.includes('members') && servers === 3,
  'reason values-full': ({ features, sizes }) => features.includes('many-keys') && sizes.includes('limit'),
};

/** Whether the generator can reach the operation. */
const OPERATIONS: Readonly<Record<Operation['type'], boolean>> = {
  acquire: true,
  // Only the coursework client sends it, after a call that has stopped waiting. The library sends `cancel-acquire`.
  cancel: false,
  'cancel-acquire': true,
  release: true,
  'force-release': true,
  append: true,
  'create-log': true,
  'keep-log': true,
  'delete-log': true,
  'trim-log': true,
  'kv-put': true,
  'kv-delete': true,
  'kv-cas': true,
  batch: true,
  fenced: true,
  // Only the commands send it. client/outer-tokens.test.ts has it.
  'if-held': false,
  once: true,
  'new-client-id': true,
  administer: true,
  'close-session': true,
};

test('api simulation: seeds reach every request, every operation and every reason for a refusal', async (t) => {
  const wanted = [
    ...Object.keys(RESPONSE_TYPES)
      .filter((type) => !UNSEQUENCED.includes(type))
      .map((type) => `request ${type}`),
    ...Object.entries(OPERATIONS).flatMap(([type, isReachable]) => (isReachable ? `operation ${type}` : [])),
    ...REASONS.filter((reason) => !(reason in UNREACHED)).map((reason) => `reason ${reason}`),
  ];
  const reach = new Coverage();
  const missing = (): string[] => wanted.filter((name) => !reach.reached.has(name));
  const isUseful = (seed: number): boolean => {
    const plan = drawPlan(new Prng(seed).fork(), hasSmallLimits(seed));
    return missing().some((name) => RARE[name]?.(plan) ?? true);
  };
  const seeds = await reach.run(missing, { seedsMin: 1, seedsMax: 10_000, isUseful });
  t.deepEqual(missing(), []);
  t.log(`${wanted.length} requests, operations and reasons in ${seeds} seeds`);
});
