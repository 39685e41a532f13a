/**
 * Scenario: the leader acknowledges a deferred release, and is killed, paused or partitioned before it writes it.
 *
 * The lock must still be freed. Its lease is so long that only the client's retry of the release can free it in time.
 * The client must also not be blocked by its own old grant at the next leader.
 */

import { CODES } from '../../core/base/codes.ts';
import { BrambleError, RefusedError } from '../../core/base/errors.ts';
import { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { ServerProcess } from '../world/server-process.ts';
import type { ScenarioContext, Steps } from './context.ts';

const TTL_MS = 600_000;
const TIMEOUT_MS = 30_000;
const LEADER_FAULTS = ['kill', 'pause', 'cut'] as const;

export function* loseReleases(seed: number, context: ScenarioContext): Steps {
  const prng = new Prng(seed);
  for (const fault of LEADER_FAULTS) yield* loseRelease(context, { prng, fault });
}

interface Round {
  readonly prng: Prng;
  readonly fault: (typeof LEADER_FAULTS)[number];
}

function* loseRelease(context: ScenarioContext, { prng, fault }: Round): Steps {
  const { leader, startClient, advance, fail } = context;
  if ((yield* context.awaitRoles(TIMEOUT_MS)) === null) return;
  const lock = `let-go-${fault}`;
  const followUp = prng.pick([reacquire, appendWithReleasedToken, async () => {}]);
  const pauseMs = prng.pick([0, 1, 50, 400]) * prng.fraction();
  const first = { handle: null as LockHandle | null, hasReleased: false };
  const firstLife = startClient(async ({ client, clock }) => {
    first.handle = await acquireWithRetry(client, lock);
    const isAcknowledged = await first.handle.release().then(() => true, ignoreTimeout);
    first.hasReleased = true;
    await clock.pause(pauseMs);
    if (isAcknowledged) await followUp(client, first.handle).catch(ignoreTimeout);
  });
  if (!(yield* advance(TIMEOUT_MS, () => first.hasReleased)))
    return fail(`no client gets lock ${lock} on a healthy cluster`);

  const victim = leader();
  const revert = victim === null ? () => {} : inject(context, victim, fault);
  yield* advance(prng.pick([100, 700, 2_000]) * prng.fraction());
  revert();
  if (!(yield* advance(TIMEOUT_MS, () => firstLife.isDone)))
    fail(`the client of lock ${lock} gets no response`);

  const secondLife = startClient(async ({ client }) => {
    const { token } = await acquireWithRetry(client, lock);
    if (token <= (first.handle?.token ?? 0))
      throw new Error(`lock ${lock} is granted again with token ${token}`);
    await client.close();
  });
  if (!(yield* advance(TIMEOUT_MS, () => secondLife.isDone)))
    fail(`lock ${lock} is still held by a client that released it`);
  firstLife.dead = true;
  secondLife.dead = true;
}

/** Injects the fault and returns a function that reverts it. */
function inject(
  { events, network, servers }: ScenarioContext,
  victim: ServerProcess,
  fault: Round['fault'],
): () => void {
  const { life } = victim;
  if (fault === 'kill') {
    victim.kill();
    return () => victim.start();
  }
  if (fault === 'pause' && life !== null) {
    life.paused = true;
    return () => events.resume(life);
  }
  return network.partition([victim], servers);
}

async function acquireWithRetry(client: Client, lock: string): Promise<LockHandle> {
  for (;;) {
    const handle = await client.lock(lock, { ttlMs: TTL_MS }).catch(ignoreTimeout);
    if (handle !== undefined) return handle;
  }
}

async function reacquire(client: Client, { name, token }: LockHandle): Promise<void> {
  const handle = await client.lock(name, { try: true, ttlMs: TTL_MS }).catch((error: unknown) => {
    if (isRefusal(error, 'lock-is-held'))
      throw new Error(`lock ${name} is refused for token ${token}, which was released`);
    throw error;
  });
  await handle.release();
}

async function appendWithReleasedToken(client: Client, { name: lock, token }: LockHandle): Promise<void> {
  try {
    await client.append('open', 'too late', { token: { lock, token } });
  } catch (error) {
    if (isRefusal(error, 'token-not-current')) return;
    throw error;
  }
  throw new Error(`a record is appended under token ${token} of lock ${lock}, which was released`);
}

const isRefusal = (error: unknown, reason: string): boolean =>
  error instanceof RefusedError && error.reason === reason;

/** Ignores timeouts, which are expected before a new leader is elected. Rethrows all other errors. */
function ignoreTimeout(error: unknown): undefined {
  if (
    error instanceof BrambleError &&
    (!error.definite || error.code === null || error.code === CODES.unavailable)
  )
    return;
  throw error;
}
