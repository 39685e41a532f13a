/** Makes writes with and without a lock, a fencing token, an idempotency key and a sequence number, and retries them. */

import type { Reason } from '../../../core/base/codes.ts';
import { CLIENT_IDS_MAX, LOGS_MAX, RECORD_BYTES_MAX, SEQUENCE_WINDOW } from '../../../core/base/limits.ts';
import type { FenceOptions, OnceOptions, WriteOptions } from '../../../core/client/options/types.ts';
import { mismatch, NEVER } from '../history.ts';
import { FENCE_REASONS, keyOf, type Model, type Result } from '../model.ts';
import type { Call, User } from '../user.ts';
import { LOGS, type Workload } from '../workload.ts';
import { createLog, drawChange, type Request, singleWrite, transaction } from './requests.ts';

const REFUSALS: readonly Reason[] = [
  ...(FENCE_REASONS as Reason[]),
  ...(['no-such-key', 'key-exists', 'value-differs', 'revision-differs', 'not-a-number'] as const),
  ...(['number-too-large', 'too-many-keys', 'values-full', 'key-of-another-request'] as const),
  ...(['no-such-log', 'log-exists', 'too-many-logs', 'bad-range'] as const),
  ...(['sequence-too-old', 'client-id-unknown'] as const),
];

/** Without faults, a key must be deleted within this time after its TTL. */
const EXPIRY_DELAY_MS_MAX = 500;

/** The requests that were sent with an idempotency key or a sequence number. Any user may retry them. */
class Retries {
  readonly sent: { readonly request: Request; readonly fence: FenceOptions; readonly once: OnceOptions }[] =
    [];
  readonly #requestIds = new Map<string, number>();

  /** Equal requests get the same number. For an ephemeral key, the fencing token is part of the request. */
  requestId({ description, fence }: Request, token: unknown): number {
    const content = JSON.stringify([description, fence === 'required' && token]);
    if (!this.#requestIds.has(content)) this.#requestIds.set(content, this.#requestIds.size);
    return this.#requestIds.get(content) as number;
  }
}

/** Performs a write and records its step. */
export async function perform(
  user: User,
  request: Request,
  options: WriteOptions = {},
): Promise<Call<unknown>> {
  const { workload } = user;
  const { lock, token, idempotencyKey, clientId, sender } = options;
  const fence = lock === undefined ? (token ?? null) : { lock: lock.name, token: lock.token };
  const isDeduplicated = (idempotencyKey ?? clientId) !== undefined;
  const description = [...request.description, { ...options, lock: lock?.token }];
  const call = await user.call(description, () => request.run(user.client, options), {
    minVersion: request.minVersion,
    refusals: REFUSALS,
    isFencedRetry: isDeduplicated && lock !== undefined,
  });
  if (call.type === 'failed') return call;
  const toMs = call.type === 'unknown' ? NEVER : call.toMs;
  const number = isDeduplicated ? workload.singleton(Retries).requestId(request, fence) : 0;
  const isUnknownId =
    clientId !== undefined &&
    !workload.issued.clientIds.some(
      (id) => id.clientId === clientId && id.sender === sender && id.workload === workload,
    );
  const apply = (model: Model): string | null => {
    const execute = (): Result => request.effect(model, fence, { fromMs: call.fromMs, toMs });
    const cachedResults = model.cachedResults.size;
    const result = isUnknownId
      ? 'client-id-unknown'
      : isDeduplicated
        ? model.once(options, number, execute)
        : execute();
    if (call.type === 'unknown')
      return typeof result === 'string' && cachedResults === model.cachedResults.size
        ? 'the write has no effect'
        : null;
    if (call.type === 'ok') return mismatch(result, call.value);
    // If a fencing token is invalid for several reasons, the server may report any of them.
    const isFenced = FENCE_REASONS.includes(result) && FENCE_REASONS.includes(call.reason);
    return isFenced ? null : mismatch(result, call.reason);
  };
  const group = call.type === 'unknown' && fence === null && !isDeduplicated ? request : undefined;
  if (call.type === 'refused' && !isDeduplicated) user.observe(call, (model) => apply(model.copy()));
  else user.change({ ...call, toMs, apply, group });
  for (const item of call.type === 'refused' ? [] : request.writes) {
    if (!('ttlMs' in item) || item.ttlMs === undefined) continue;
    recordExpiry(
      workload,
      keyOf(item),
      call.fromMs + item.ttlMs,
      workload.isFaultFree ? toMs + item.ttlMs + EXPIRY_DELAY_MS_MAX : NEVER,
    );
  }
  return call;
}

/** Records the step that deletes a key whose TTL expires no earlier than `expiresMs`. */
export function recordExpiry({ steps }: Workload, key: string, expiresMs: number, toMs: number): void {
  const apply = (model: Model): string | null => {
    if (model.keys.get(key)?.expiresMs !== expiresMs)
      return toMs === NEVER ? 'the expiry has no effect' : null;
    model.remove(key);
    return null;
  };
  // The servers count whole milliseconds.
  steps.push({ label: `the expiry of ${key}`, fromMs: expiresMs - 1, toMs, isRead: false, apply });
}

/** Makes a write with options that the seed chooses. */
export async function write(user: User, request: Request): Promise<void> {
  const fence = request.fence !== 'none' ? drawFence(user, request.fence === 'required') : {};
  const once = drawOnce(user);
  if (once !== null) user.workload.singleton(Retries).sent.push({ request, fence, once });
  const call = await perform(user, request, { ...fence, ...once });
  if (once !== null && call.type === 'unknown' && user.prng.chance(0.7))
    await perform(user, request, { ...fence, ...once });
}

function drawFence({ prng, handles, workload }: User, isRequired: boolean): FenceOptions {
  const { tokens } = workload.issued;
  if (handles.length > 0 && prng.chance(0.7)) return { lock: prng.pick(handles) };
  if (tokens.length > 0 && (isRequired || prng.chance(0.3)))
    return { token: prng.pick(prng.chance(0.7) ? tokens.slice(-2) : tokens) };
  return isRequired || prng.chance(0.02) ? { token: { lock: 'x', token: 0 } } : {};
}

function drawOnce(user: User): OnceOptions | null {
  const { workload, prng } = user;
  const { clientIds } = workload.issued;
  if (clientIds.length > 0 && prng.chance(0.5)) {
    const id = prng.pick(clientIds.slice(-2));
    id.sequence += prng.pick([1, 1, 1, SEQUENCE_WINDOW - 1, SEQUENCE_WINDOW]);
    return {
      clientId: id.clientId,
      sequence: id.sequence,
      sender: prng.chance(0.95) ? id.sender : 'a stranger',
    };
  }
  if (!workload.has('idempotency') || prng.chance(0.5)) return null;
  const idempotencyKey = workload.uniqueText(workload.plan.sizes.includes('limit') ? 255 : 0);
  return { idempotencyKey, ...user.maybe(0.2, { sender: 'an importer' }) };
}

/** Uses an idempotency key or a sequence number again: mostly for the same request, sometimes for another one. */
export async function retry(user: User): Promise<void> {
  const { prng } = user;
  const { sent } = user.workload.singleton(Retries);
  if (sent.length === 0) return;
  const { request, fence, once } = prng.pick(sent);
  if (prng.chance(0.2)) return void (await perform(user, singleWrite(user, drawChange(user, false)), once));
  const { lock, token = lock && { lock: lock.name, token: lock.token } } = fence;
  // A later holder of the lock may retry the request under its own token.
  const usesOwnFence = request.fence !== 'none' && prng.chance(0.3);
  await perform(user, request, {
    ...(usesOwnFence ? drawFence(user, request.fence === 'required') : { token }),
    ...once,
  });
}

export async function newClientId(user: User): Promise<void> {
  const { workload } = user;
  const { clientIds } = workload.issued;
  const options = user.maybe(0.4, { sender: 'an importer' });
  const call = await user.call(['newClientId', options], () => user.client.newClientId(options), {
    refusals:
      clientIds.length + workload.outcomes.unknown + workload.plan.users >= CLIENT_IDS_MAX
        ? ['too-many-client-ids']
        : [],
  });
  if (call.type !== 'ok') return;
  user.check(
    call,
    clientIds.some(({ clientId }) => clientId === call.value) ? 'the id was issued before' : null,
  );
  clientIds.push({ clientId: call.value, sender: options.sender, sequence: 0, workload });
}

/** Creates logs with the longest names, up to the limit on their number. */
export async function createManyLogs(user: User): Promise<void> {
  for (let count = 0; count < LOGS_MAX / 2; count++)
    await write(user, createLog(user.workload.uniqueText(64)));
}

/** Sends many of the largest records at once. */
export async function burst(user: User): Promise<void> {
  const { workload, prng } = user;
  // Only a slow disk lets the server's queue overflow. In a fault-free run no request may be rejected, so stay below
  // that.
  const mayOverflow = workload.plan.syncMs[0] > 1 && !workload.isFaultFree;
  const burstMax = workload.plan.disks === 'full' ? 20 : mayOverflow ? 50 : 6;
  const request = singleWrite(user, {
    append: 'bulk',
    data: workload.uniqueText(Math.min(RECORD_BYTES_MAX, 20_000)),
  });
  await Promise.all(Array.from({ length: prng.between(2, burstMax) }, () => perform(user, request)));
}

/** So many calls with short records fit one datagram, which the network cannot reorder. */
const ORDERED_CALLS_MAX = 8;
const hasGathered = new WeakSet<object>();

/**
 * Appends in one turn, so that the client gathers the calls. The model treats each as the single append that it is to
 * its caller. Some differ in their log, their fence or their kind.
 */
export async function appendConcurrently(user: User): Promise<void> {
  const { workload, prng } = user;
  let [log, fence] = [prng.pick(LOGS), drawFence(user, false)];
  const append = (data: string) => {
    if (prng.chance(0.1)) log = prng.pick(LOGS);
    if (prng.chance(0.1)) fence = drawFence(user, false);
    const write = { append: log, data };
    const call = perform(user, prng.chance(0.2) ? transaction([write]) : singleWrite(user, write), fence);
    return call.then((outcome) => ({ ...write, call: outcome }));
  };
  // The client then has a session, and knows the leader.
  await append(workload.uniqueText(0));
  // A fault may leave all their outcomes unknown, and the model must then search their orders.
  const count = prng.between(3, workload.isFaultFree ? prng.pick([1, 1, 3]) * ORDERED_CALLS_MAX : 5);
  // A leader checks a transaction again while a raise is pending, and a renewal ends a client's wait for the cluster
  // version early. In both cases a later call may overtake an earlier one.
  const mayRenewEarly = user.handles.length > 0 && !hasGathered.has(user.client);
  const isOrdered = workload.isFaultFree && count <= ORDERED_CALLS_MAX && !mayRenewEarly;
  hasGathered.add(user.client);
  const drawData = (): string => (isOrdered ? workload.uniqueText(0) : workload.drawRecord());
  const appends = await Promise.all(Array.from({ length: count }, () => append(drawData())));
  if (!isOrdered) return;
  const lastOffsets = new Map<string, number>();
  for (const { append: name, call } of appends) {
    if (call.type !== 'ok') continue;
    const [offset = 0] = call.value as number[];
    user.check(call, offset < (lastOffsets.get(name) ?? 0) ? 'it has overtaken an earlier call' : null);
    lastOffsets.set(name, offset);
  }
}
