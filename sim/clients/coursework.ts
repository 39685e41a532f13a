/**
 * A client that uses the coursework RPC API and its timing: it retransmits every 2 s and never renews its 2 s lease. It
 * tracks no deadline and often outlives its lease, so it learns of a lost lock only from a server's response.
 */

import { CODES, type Code } from '../../core/base/codes.ts';
import { BrambleError, RefusedError } from '../../core/base/errors.ts';
import { FILES_LOCK } from '../../core/base/limits.ts';
import { RpcCalls } from '../../core/client/rpc.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { decodeResponse } from '../../core/wire/client-codec.ts';
import type { ClientProcess } from '../world/client-process.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { ignoreClientError } from './outcomes.ts';
import type { Recorder } from './recorder.ts';
import { GUARDED_LOGS } from './simulated-client.ts';

/** The pauses between two calls. The longest exceeds the lease. */
const PAUSES_MS = [10, 100, 400, 2_400];
const ROUNDS_MAX = 4;

export interface CourseworkOptions {
  readonly open: () => ReturnType<ClientProcess['open']>;
  readonly recorder: Recorder;
  readonly servers: readonly ServerProcess[];
}

/** Opens one connection after another until the process ends. */
export async function useCoursework(options: CourseworkOptions): Promise<void> {
  for (;;) {
    await connectOnce(options).catch(ignoreClientError);
  }
}

async function connectOnce({ open, recorder, servers }: CourseworkOptions): Promise<void> {
  const { endpoint, clock, entropy } = open();
  const response = trackLatestResponse(endpoint);
  // The last server may never be started.
  const { address } = entropy.pick(servers.slice(0, -1));
  const calls = new RpcCalls(
    { clock, entropy, open: async () => ({ endpoint, servers: [address] }) },
    'coursework',
  );
  /** The RPCs return only a code. This also returns the token or offset from the response, for the history. */
  const call = async (result: Promise<Code>): Promise<number> => {
    const code = await result;
    if (code !== CODES.done) throw new RefusedError(calls.message, code, 'none');
    return response.value;
  };
  const pause = (): Promise<void> => clock.pause(entropy.pick(PAUSES_MS) * entropy.fraction());
  const client = recorder.newClient();
  const append = async (token: number, data: string): Promise<void> => {
    const log = entropy.pick(GUARDED_LOGS[FILES_LOCK] as readonly string[]);
    await recorder.record(
      { client, op: 'append', key: log, arg: { data, lock: FILES_LOCK, token } },
      () => call(calls.append(log, data)),
      (offset) => ({ offset }),
    );
  };
  await call(calls.init(0, 0, ''));
  try {
    for (let round = 1; round <= ROUNDS_MAX; round++) {
      const token = await recorder.record(
        { client, op: 'acquire', key: FILES_LOCK, arg: { shared: false, owner: `${client}`, depth: 1 } },
        () => call(calls.acquire()),
        (granted) => ({ token: granted }),
      );
      // The client has no deadline, so it never relies on holding the lock.
      recorder.lost({ client, key: FILES_LOCK, token, heldUntilMs: 0 });
      try {
        for (let remaining = entropy.between(1, 3); remaining > 0; remaining--) {
          await append(token, `${client}.${round}.${remaining}`);
          await pause();
        }
        await recorder.record(
          { client, op: 'release', key: FILES_LOCK, arg: { token } },
          () => call(calls.release()),
          () => null,
        );
      } catch (error) {
        // The lock was lost; the next round reacquires it.
        if (!(error instanceof BrambleError && error.code === CODES.notHolder)) throw error;
      }
      await pause();
    }
  } finally {
    await calls.close();
  }
}

/** Tracks the token or offset in the latest response. Only one call is in flight at a time. */
function trackLatestResponse(endpoint: Endpoint): { readonly value: number } {
  const newest = { value: 0 };
  const onMessage = endpoint.onMessage.bind(endpoint);
  endpoint.onMessage = (handler) =>
    onMessage((from, message) => {
      const decoded = decodeResponse(message);
      if (decoded.ok && decoded.value.body.type === 'answer') newest.value = decoded.value.body.answer.value;
      handler(from, message);
    });
  return newest;
}
