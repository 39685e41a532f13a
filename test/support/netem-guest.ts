// Runs in user-mode Linux, whose kernel has netem. Injects tc faults between three servers, measures each, and prints
// the results as one JSON line for netem.system.ts.

import { runSequence } from '../agent/faults/sequences.ts';
import { KernelNetwork } from './kernel-network.ts';
import { eventually, type Teardown } from './processes.ts';

const undos: (() => Promise<void> | void)[] = [];
const t: Teardown = { teardown: (undo) => void undos.push(undo) };
const network = await KernelNetwork.start(t);

const qdiscs = (): string => network.inside('tc', 'qdisc', 'show', 'dev', 'eth0');
const isClean = (): boolean => !qdiscs().includes('netem');

/** The round-trip time from n1 to n2 minus that from n1 to n3. */
async function detourMs(): Promise<number> {
  const [there, other] = [await network.way(1, 2), await network.way(1, 3)];
  return Math.round(there.roundTripMs - other.roundTripMs);
}

/** Measures the detour until it is as expected, and returns it. */
async function detourOnce(isExpected: (ms: number) => boolean, what: string): Promise<number> {
  let ms = 0;
  await eventually(async () => {
    ms = await detourMs();
    return isExpected(ms);
  }, what);
  return ms;
}

const before = await detourMs();
const delay = { kind: 'delay', peer: 'n2', direction: 'out', delayMs: 400, ttlSeconds: 3_600 };
const first = await network.add(delay);
const during = await detourOnce((ms) => ms > 250, 'the link to n2 is delayed');
await network.killAgent();
await eventually(isClean, 'the guard has undone it');
const after = await detourOnce((ms) => ms < 100, 'the delay to n2 has ended');

await network.startAgent();
const loss = { kind: 'loss', peer: 'n2', direction: 'out', percent: 50, ttlSeconds: 3_600 };
const second = await network.add(loss);
await eventually(async () => ((await network.faults())[0]?.packets ?? 0) > 0, 'datagrams are lost');
const lost = (await network.faults())[0]?.packets;
await network.clear();

/** Injects a fault from n1 to n2, and returns how many more affected datagrams n2 counts than n3. */
async function felt(kind: string, how: object, by: 'lost' | 'duplicated' | 'reordered'): Promise<number> {
  const counts = async () => [(await network.way(2, 1))[by], (await network.way(3, 1))[by]] as const;
  const [here, there] = await counts();
  const fault = await network.add({ kind, ...how, peer: 'n2', direction: 'out', ttlSeconds: 3_600 });
  if (fault.hand !== 'tc') throw new Error(`${kind}: ${JSON.stringify(fault)}`);
  let more = 0;
  await eventually(async () => {
    const now = await counts();
    more = now[0] - here - (now[1] - there);
    return more >= 5;
  }, `${kind} is felt`);
  await network.clear();
  return more;
}

const counted = {
  duplicate: await felt('duplicate', { percent: 50 }, 'duplicated'),
  reorder: await felt('reorder', { percent: 50 }, 'reordered'),
  corrupt: await felt('corrupt', { percent: 50 }, 'lost'),
};
await network.add({ kind: 'rate', kilobitsPerSecond: 8, peer: 'n2', direction: 'out', ttlSeconds: 3_600 });
const narrow = await detourOnce((ms) => ms > 100, 'the link to n2 is rate-limited');
await network.clear();
const third = await network.add({ ...loss, ttlSeconds: 5 });
await eventually(isClean, 'the fault expires');
await network.add(delay);
await network.killAgentAndGuard();
if (isClean()) throw new Error('somebody has undone it already');
await network.startAgent();
const inherited = isClean();
await runSequence(t, [network], { backend: 'tc', seed: 1, steps: 8 });

network.inside('tc', 'qdisc', 'add', 'dev', 'eth0', 'root', 'handle', '5:', 'pfifo', 'limit', '100');
const foreign = await network.add(delay).catch((error: Error) => error.message);
const result = {
  counted,
  narrow,
  inherited,
  before,
  during,
  after,
  lost,
  hands: [first.hand, second.hand, third.hand],
  foreign,
  left: qdiscs().trim(),
};
process.stdout.write(`\nRESULT ${JSON.stringify(result)}\n`);
for (const undo of undos.reverse()) await undo();
