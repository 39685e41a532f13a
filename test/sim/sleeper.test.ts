// A client is suspended while it waits for a lock. The lock is granted to it, expires and goes to another client. The
// first client resumes, receives its grant and dies. The history must not show two concurrent holders.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { LockHandle } from '#core/client/options/lock-handle.ts';
import { Recorder } from '#sim/clients/recorder.ts';
import { Semaphore } from '#sim/clients/semaphore.ts';
import { checkHistory, readHistory } from '#sim/index.ts';
import { ClientProcess } from '#sim/world/client-process.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const LOCK = 'files';
const HABITS = {
  locks: 1,
  appends: 0,
  keys: 0,
  reads: 0,
  shared: 0,
  pauseMs: 10,
  holdMs: 10,
  timeoutMs: 10_000,
};

/** Records a holder of the lock, who keeps it until `isEnough`. */
function hold(cluster: Cluster, recorder: Recorder, isEnough: () => boolean) {
  const number = recorder.newClient();
  let isHeld = false;
  const running = cluster.client(async (client) => {
    const arg = { shared: false, owner: `${number}`, depth: 1 };
    const handle: LockHandle = await recorder.record(
      { client: number, op: 'acquire', key: LOCK, arg },
      () => client.lock(LOCK),
      ({ token }) => ({ token }),
    );
    isHeld = true;
    while (!isEnough()) await client.kv.get('a key');
    await recorder.record(
      { client: number, op: 'release', key: LOCK, arg: { token: handle.token } },
      () => handle.release(),
      () => null,
    );
  });
  return {
    get isHeld() {
      return isHeld;
    },
    get isDone() {
      return running.isDone;
    },
  };
}

test('simulate: a client that is suspended for its whole lease and dies on receiving its grant is not a second holder', async (t) => {
  const { heard, history } = await simulated(() => {
    const cluster = new Cluster(1, { latencyMs: [0.1, 0.5], syncMs: [0.5, 2] });
    const { events } = cluster;
    const recorder = new Recorder(events);
    const fail = (error: unknown): never => {
      throw error;
    };
    cluster.pass(() => cluster.leader !== null);
    let mayGoOn = false;
    const first = hold(cluster, recorder, () => mayGoOn);
    cluster.pass(() => first.isHeld);
    let heard = 0;
    const sleeper: ClientProcess = new ClientProcess({
      cluster,
      host: 'sleeper',
      servers: cluster.addresses,
      prng: new Prng(1),
      rate: 1,
      recorder,
      profile: HABITS,
      semaphore: new Semaphore(),
      ends: new Map(),
      onGranted: () => {
        if (first.isDone) {
          heard += 1;
          sleeper.kill();
        }
      },
      onDeadline: () => {},
      onFailure: fail,
    });
    sleeper.start();
    const { machine } = cluster.leader?.server?.inside ?? fail(new Error('there is no leader'));
    cluster.pass(() => machine.lock(LOCK)?.waiters.length === 1);
    const life = sleeper.life ?? fail(new Error('the client does not run'));
    events.sleep(life);
    mayGoOn = true;
    cluster.pass(() => first.isDone);
    const next = hold(cluster, recorder, () => heard > 0);
    cluster.pass(() => next.isHeld);
    events.resume(life);
    cluster.pass(() => next.isDone);
    return { heard, history: recorder.lines };
  });
  t.is(heard, 1);
  const { verdict, why } = checkHistory(readHistory(history));
  t.is(verdict, 'linearizable', why.join(' '));
});
