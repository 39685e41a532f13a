/** Starts one of each thing that time ends, and checks that none ends early. Each promise resolves when it has ended. */

import { SESSION_TIMEOUT_MS } from '../../core/base/limits.ts';
import type { Machine } from '../../core/state-machine/machine.ts';
import type { Stage } from './stage.ts';

/** The waiter's own TTL, which suffices on the slowest cluster. */
const LONG_TTL_MS = 60_000;

/** The lock's holder renews for `aliveMs`, and then dies. */
export async function startTimers(
  stage: Stage,
  ttlMs: number,
  aliveMs: number,
): Promise<Record<string, Promise<void>>> {
  const { cluster, runner } = stage;
  const notBefore = (what: string, at: number): void => {
    if (stage.now < at) runner.fail(`${what} ends ${Math.round(at - stage.now)} ms early`);
  };
  const startedAt = stage.now;
  const ends = async (
    what: string,
    afterMs: number,
    isGone: (machine: Machine) => boolean,
  ): Promise<void> => {
    await stage.until(() => cluster.leader !== null && isGone(cluster.leader.server!.inside.machine));
    notBefore(what, startedAt + afterMs);
  };
  const [writer, holder, waiter] = [
    stage.connect(),
    stage.connect(),
    stage.connect({ timeoutMs: LONG_TTL_MS }),
  ];
  await writer.client.kv.put('expiring', 'value', { ttlMs });
  await writer.client.logs.create('aging', { keep: { ageMs: ttlMs } });
  await writer.client.append('aging', 'record');
  const abandoned = await writer.client.lock('abandoned');
  writer.life.dead = true;
  const lock = await holder.client.lock('wanted', { ttlMs });
  cluster.clock.after(aliveMs, () => (holder.life.dead = true));
  return {
    'a key expires': ends('a key', ttlMs, ({ kv }) => kv.get('expiring') === null),
    'an old record is trimmed': ends('a record', ttlMs, (machine) => machine.log('aging')?.start === 1),
    'the session of a dead client ends': ends(
      'a session',
      SESSION_TIMEOUT_MS,
      (machine) => machine.grant(abandoned.token) === null,
    ),
    'a waiter gets the lock of a dead holder': stage
      .retry(() => waiter.client.lock('wanted', { ttlMs: LONG_TTL_MS }))
      .then(() => notBefore('a lease', lock.deadline)),
  };
}
