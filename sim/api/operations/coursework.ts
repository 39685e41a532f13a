/** The coursework RPCs in both profiles. They expose no fencing token, so the model checks only the file. */

import { CODES, type Code } from '../../../core/base/codes.ts';
import { RpcCalls } from '../../../core/client/rpc.ts';
import { NEVER } from '../history.ts';
import type { Model } from '../model.ts';
import type { User } from '../user.ts';

export const FILE = 'file_0';

export async function useCoursework(user: User): Promise<void> {
  const { workload, prng } = user;
  const { cluster, runner } = workload;
  const { clock, entropy, ...transport } = cluster.ports(user.life);
  const rpc = new RpcCalls(
    { clock, entropy, open: async () => transport },
    prng.pick(['coursework', 'default']),
  );
  runner.observer.onApi?.('rpc', rpc);
  const isDone = async (name: string, run: () => Promise<Code>): Promise<boolean> => {
    const call = await user.call([`rpc.${name}`], run);
    return call.type === 'ok' && call.value === CODES.done;
  };
  if (!(await isDone('init', () => rpc.init(0, 0, '')))) return;
  let depth = 0;
  for (let count = prng.between(2, 7); count > 0; count--) {
    const action = prng.pick(['acquire', 'append', 'append', 'release'] as const);
    if (action === 'acquire') depth += (await isDone(action, () => rpc.acquire())) ? 1 : 0;
    else if (action === 'release') depth -= (await isDone(action, () => rpc.release())) ? 1 : 0;
    else await append(user, rpc, depth > 0);
  }
  await isDone('close', () => rpc.close());
}

async function append(user: User, rpc: RpcCalls, isHolder: boolean): Promise<void> {
  const text = user.workload.drawRecord();
  const call = await user.call(['rpc.append', text], () => rpc.append(FILE, text));
  const isDone = call.type === 'ok' && call.value === CODES.done;
  if (isDone && !isHolder && user.workload.isFaultFree)
    user.check(call, 'the append succeeded without the lock');
  if (!isDone && call.type !== 'unknown') return;
  const apply = ({ logs }: Model): string | null => {
    const log = logs.get(FILE);
    if (log === undefined) return 'there is no such file';
    logs.set(FILE, { ...log, records: [...log.records, { text, atMs: call.fromMs }] });
    return null;
  };
  user.change({ ...call, toMs: isDone ? call.toMs : NEVER, apply });
}
