/**
 * Requests just beyond each limit. The library refuses them before it sends anything. The servers refuse them too, if a
 * client without those checks sends them. Neither may change the state.
 */

import { CODES, type Reason } from '../../../core/base/codes.ts';
import {
  BATCH_WRITES_MAX,
  RECORD_BYTES_MAX,
  REQUEST_TIMEOUT_MS,
  SLOTS_MAX,
  TTL_MAX_MS,
  VALUE_BYTES_MAX,
} from '../../../core/base/limits.ts';
import type { Client } from '../../../core/client/client.ts';
import { adaptiveBackoff } from '../../../core/client/request/backoff.ts';
import { Channel } from '../../../core/client/request/channel.ts';
import { LeaderTracker } from '../../../core/client/request/leader-tracker.ts';

import { failure, refusal } from '../../../core/client/request/outcome.ts';
import { Sessions } from '../../../core/client/session/sessions.ts';
import type { Operation } from '../../../core/state-machine/commands.ts';
import type { RequestBody } from '../../../core/wire/client-messages.ts';
import type { User } from '../user.ts';

const LONG_NAME = 'n'.repeat(65);
const LONG_KEY = 'k'.repeat(129);
const longValue = (): string => 'v'.repeat(VALUE_BYTES_MAX + 1);

const INVALID_CALLS: readonly (readonly [Reason, (client: Client) => Promise<unknown>])[] = [
  ['bad-name', (client) => client.append('../events', 'record')],
  ['bad-name', (client) => client.lock(LONG_NAME)],
  ['bad-name', (client) => client.logs.create('')],
  ['bad-name', (client) => client.members.remove('N 1')],
  ['bad-size', (client) => client.append('events', '')],
  ['bad-size', (client) => client.append('events', new Uint8Array(RECORD_BYTES_MAX + 1))],
  ['bad-size', (client) => client.write([])],
  [
    'bad-size',
    (client) => client.write(Array.from({ length: BATCH_WRITES_MAX + 1 }, () => ({ add: 'count' }))),
  ],
  ['bad-key', (client) => client.kv.get('')],
  ['bad-key', (client) => client.kv.put(LONG_KEY, '')],
  ['bad-value', (client) => client.kv.put('a', longValue())],
  ['bad-value', (client) => client.kv.cas('a', '\ud800', '')],
  ['bad-value', (client) => client.append('events', '\ud800')],
  ['bad-range', (client) => client.logs.trim('events', -1)],
  ['bad-range', (client) => client.lock('x', { waitMs: -1 })],
  ['bad-ttl', (client) => client.lock('x', { ttlMs: TTL_MAX_MS + 1 })],
  ['bad-slots', (client) => client.lock('x', { slots: SLOTS_MAX + 1 })],
  ['bad-slots', (client) => client.leases.acquire('x', { slots: 2, shared: true })],
  ['bad-keep', (client) => client.logs.keep('events', { bytes: 0 })],
  ['bad-idempotency-key', (client) => client.kv.put('a', '', { idempotencyKey: 'k'.repeat(256) })],
  ['number-too-large', (client) => client.kv.add('count', 2 ** 53)],
  ['malformed', (client) => client.kv.put('a', '', { bound: true })],
  ['malformed', (client) => client.read('events', { from: 0, last: 1 })],
  ['malformed', (client) => client.leases.renew('no lease')],
];

const ACQUIRE = {
  type: 'acquire',
  lock: 'x',
  owner: 1,
  mode: 'shared',
  ttlMs: 2_000,
  resendMs: 500,
  wait: false,
} as const;
const PUT = { type: 'kv-put', key: 'a', value: '' } as const;
const operationRequest = (operation: Operation): RequestBody => ({ type: 'operation', operation });

const INVALID_REQUESTS: readonly (readonly [Reason, () => RequestBody])[] = [
  ['bad-name', () => operationRequest({ ...ACQUIRE, lock: LONG_NAME })],
  ['bad-name', () => operationRequest({ type: 'create-log', log: '../x', guard: null })],
  ['bad-name', () => ({ type: 'read-log', log: '.', from: 0, limit: 1, waitMs: 0, stale: false })],
  ['bad-name', () => ({ type: 'member-remove', node: 'N 1' })],
  [
    'bad-size',
    () => operationRequest({ type: 'append', log: 'events', data: new Uint8Array(), fence: null }),
  ],
  [
    'bad-size',
    () => operationRequest({ type: 'batch', fence: null, writes: Array(BATCH_WRITES_MAX + 1).fill(PUT) }),
  ],
  ['bad-key', () => operationRequest({ ...PUT, key: LONG_KEY })],
  ['bad-key', () => ({ type: 'kv-get', key: '[', stale: false })],
  ['bad-value', () => operationRequest({ ...PUT, value: longValue() })],
  ['bad-ttl', () => operationRequest({ ...ACQUIRE, ttlMs: TTL_MAX_MS + 1 })],
  ['bad-slots', () => operationRequest({ ...ACQUIRE, slots: SLOTS_MAX + 1 })],
  ['bad-idempotency-key', () => operationRequest({ type: 'once', key: '\n', digest: '', operation: PUT })],
  ['malformed', () => operationRequest({ ...ACQUIRE, owner: 0 })],
];

export async function makeInvalidCall(user: User): Promise<void> {
  const [reason, run] = user.prng.pick(INVALID_CALLS);
  const call = await user.call([`${run}`], () => run(user.client), { refusals: [reason] });
  user.check(call, call.type === 'refused' ? null : `the call was not refused with ${reason}`);
}

const ERROR_CONTEXT = { action: 'Cannot send an invalid request' };

/** Runs `send` on a channel without the library's checks. It must be refused with `reason`. */
async function expectRefusal(
  user: User,
  description: unknown,
  reason: Reason,
  send: (channel: Channel) => Promise<unknown>,
): Promise<void> {
  const { servers, ...ports } = user.workload.cluster.ports(user.life);
  const channel = new Channel({ ...ports, tracker: new LeaderTracker(servers) });
  const call = await user.call(['request', description], () => send(channel), { refusals: [reason] });
  user.check(call, call.type === 'ok' ? `the request was not refused with ${reason}` : null);
  await channel.close();
}

async function request(
  channel: Channel,
  body: RequestBody,
  session: number,
  sequence: number,
): Promise<void> {
  const sessionFields = body.type === 'operation' ? { session, sequence } : {};
  const backoff = adaptiveBackoff(channel.entropy);
  const outcome = await channel.start({ body, ...sessionFields, backoff, timeoutMs: REQUEST_TIMEOUT_MS })
    .outcome;
  if (outcome.type !== 'response') throw failure(ERROR_CONTEXT, outcome, REQUEST_TIMEOUT_MS);
}

export function sendInvalidRequest(user: User): Promise<void> {
  const [reason, makeBody] = user.prng.pick(INVALID_REQUESTS);
  const body = makeBody();
  return expectRefusal(user, body, reason, (channel) => request(channel, body, 1, 1));
}

/** Breaks a rule of the session protocol. A fault could end the session first, so this needs a fault-free run. */
export async function misuseSession(user: User): Promise<void> {
  const { workload, prng } = user;
  if (!workload.isFaultFree) return;
  const reason = prng.pick(['not-this-owner', 'already-waiting', 'above-window'] as const);
  const acquire = { ...ACQUIRE, lock: workload.uniqueText(0), mode: 'exclusive' } as const;
  await expectRefusal(user, reason, reason, async (channel) => {
    const sessions = new Sessions(channel, { timeoutMs: REQUEST_TIMEOUT_MS, profile: 'default' });
    const perform = async (operation: Operation): Promise<number> => {
      const result = await sessions.perform(ERROR_CONTEXT, operation);
      if (result.code !== CODES.done) throw refusal(ERROR_CONTEXT, result.code, result.reason);
      return result.value;
    };
    const token = await perform(acquire);
    const release = { type: 'release', lock: acquire.lock, owner: 1, token } as const;
    try {
      if (reason === 'not-this-owner') await perform({ ...release, owner: 2 });
      else if (reason === 'already-waiting')
        await Promise.race([2, 2].map((owner) => perform({ ...acquire, owner, wait: true })));
      else {
        const session = await sessions.admit(
          { kind: 'ordinary', largeUnits: 0, session: null, errorContext: ERROR_CONTEXT },
          ({ id }) => id,
        );
        await request(channel, operationRequest(PUT), session, 1_000_000);
      }
    } finally {
      await perform(release);
      await sessions.close();
    }
  });
}
