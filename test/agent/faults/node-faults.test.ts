// Which backend injects a fault, and how two agents inject one fault together.

import test, { type ExecutionContext } from 'ava';
import { RefusedError, UnknownOutcomeError } from 'bramble';
import { processMetrics } from '#host/process/own-process.ts';
import type { FaultView } from '../../../agent/api.ts';
import type { LocalServer } from '../../../agent/collectors/local-server.ts';
import type { OtherAgents } from '../../../agent/collectors/other-agents.ts';
import { describeFault } from '../../../agent/faults/describe.ts';
import type { GuardedFault } from '../../../agent/faults/guard-protocol.ts';
import type { GuardedInjector } from '../../../agent/faults/guarded-injector.ts';
import { NodeFaults } from '../../../agent/faults/node-faults.ts';
import { mergeSplits } from '../../../agent/sides.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { serve } from '../serve.ts';
import { devicesTo, OWNER, PEERS } from './plan-kit.ts';

const TOKEN = 'sixteen-letters-';

interface Bench {
  readonly nodeFaults: NodeFaults;
  readonly clock: ManualClock;
  /** The requests that the agent of n2 received. */
  readonly asked: string[];
  readonly active: FaultView[];
}

interface BenchOptions {
  readonly n2Refuses?: boolean;
  /** The error code of that refusal. */
  readonly refusalCode?: string;
  readonly leader?: string;
  readonly isStuck?: boolean;
  readonly kernelLacksNft?: boolean;
  readonly lacksKernel?: boolean;
  /** The parts of a LocalServer that the test needs. */
  readonly server?: object;
  readonly latestReports?: readonly object[];
}

async function bench(t: ExecutionContext, options: BenchOptions = {}): Promise<Bench> {
  const asked: string[] = [];
  const agent = await serve(t, (request, response) => {
    let body = '';
    request.on('data', (part) => {
      body += part;
    });
    request.on('end', () => {
      if (request.headers.authorization === undefined) {
        response.writeHead(401, { 'www-authenticate': 'Bearer, Bramble nonce="once"' });
        return void response.end();
      }
      asked.push(`${request.method} ${request.url} ${body}`.trim());
      const refusal = { error: { code: options.refusalCode ?? 'not-possible', message: 'n2 says no' } };
      response.statusCode = options.n2Refuses ? 409 : 201;
      const node = body === '' ? '' : JSON.parse(body).node;
      const parts = new URL(request.url as string, url).searchParams.get('parts')?.split(',');
      const id = parts?.find((part) => part.startsWith(node)) ?? `${node}-other`;
      response.end(JSON.stringify(options.n2Refuses ? refusal : { id }));
    });
  });
  const url: string = `http://${agent}`;
  const active: FaultView[] = [];
  const guarded: Pick<GuardedInjector, 'add' | 'end' | 'list'> = {
    add: async ({ target: _, ...fault }: Omit<GuardedFault, 'endsAt'>, ttlMs) => {
      if (fault.hand === 'nft' && options.kernelLacksNft) throw new Error('nft: Operation not supported');
      const view = { ...fault, expiresInMs: ttlMs, packets: 0 };
      active.push(view);
      return view;
    },
    end: async (id) => {
      if (options.isStuck) return 'tc timed out';
      active.splice(
        active.findIndex((one) => one.id === id),
        1,
      );
      return null;
    },
    list: async () => [...active],
  };
  const members = ['n1', 'n2', 'n3'].map((id) => ({ id }));
  const clock = new ManualClock(0);
  const nodeFaults = new NodeFaults({
    node: 'n1',
    // By default the server does not allow fault injection.
    server: (options.server ?? {
      isResponsive: false,
      status: { members },
      client: { faults: { add: () => Promise.reject(new Error('not allowed')) } },
    }) as LocalServer,
    otherAgents: {
      latestReports: options.latestReports ?? [],
      pollResponsive: async () => {},
      urlOf: (node: string) => (node === 'n2' || node === 'n3' ? url : null),
    } as unknown as OtherAgents,
    guardedInjector: guarded as GuardedInjector,
    clock,
    secret: TOKEN,
    findLeader: async () => options.leader ?? null,
    findKernelTarget: async () =>
      options.lacksKernel
        ? null
        : { type: 'network', port: 7_700, owner: OWNER, peers: PEERS, devices: devicesTo(PEERS) },
  });
  return { nodeFaults, clock, asked, active };
}

test('NodeFaults: each end of a link carries out half of a two-way delay, and both halves end together', async (t) => {
  const { nodeFaults, asked, active } = await bench(t);
  const fault = await nodeFaults.add({ kind: 'delay', peer: 'n2', delayMs: 40, ttlSeconds: 20 });
  t.like(fault, { node: 'n1', peer: 'n2', direction: 'both', hand: 'tc', expiresInMs: 20_000 });
  t.like(active, [
    { direction: 'out', requested: { node: 'n1', peer: 'n2', direction: 'both', senders: ['n1', 'n2'] } },
  ]);
  const half = { kind: 'delay', node: 'n2', peer: 'n1', direction: 'out', ttlSeconds: 20, delayMs: 40 };
  t.deepEqual(asked, [
    `POST /api/faults?parts=${fault.id},${fault.parts}&requested=n1,both,n2 ${JSON.stringify(half)}`,
  ]);
  await nodeFaults.clear(fault.id);
  t.is(active.length, 0);
  t.true(asked.includes(`DELETE /api/faults/${fault.parts}`));
});

test('NodeFaults: all other agents carry out a delay of incoming datagrams, and one id ends it everywhere', async (t) => {
  const { nodeFaults, asked, active } = await bench(t);
  const fault = await nodeFaults.add({ kind: 'delay', direction: 'in', delayMs: 40 });
  t.like(fault, { node: 'n1', peer: null, direction: 'in' });
  t.regex(fault.id, /^n2-/);
  t.deepEqual(active, [], 'there is no local fault');
  t.is(asked.length, 2);
  await nodeFaults.add({ kind: 'loss', peer: 'n2', percent: 5 });
  await nodeFaults.clear(fault.id);
  t.deepEqual(asked.slice(3), [`DELETE /api/faults/${fault.id}`], 'the first part’s agent clears the others');
});

test('NodeFaults: an agent that did not add a fault clears all its parts, even if the first one is gone', async (t) => {
  const faults = [{ id: 'n3-other', partOf: 'n1-first', expiresInMs: 60_000 }];
  const { nodeFaults, asked, active } = await bench(t, { latestReports: [{ report: { faults }, msAgo: 0 }] });
  const part = { kind: 'delay', peer: 'n2', direction: 'out', delayMs: 40 };
  t.like(await nodeFaults.add(part, { ids: ['n1-first', 'n3-other'] }), {
    id: 'n1-first',
    partOf: undefined,
  });
  await nodeFaults.clear('n1-first');
  await nodeFaults.clear('n1-first');
  t.deepEqual([active, asked], [[], Array(2).fill('DELETE /api/faults/n3-other')]);
  await t.throwsAsync(nodeFaults.add(part, { ids: ['n1-first', 'n2-a/b'] }), {
    message: /must list the ids of new faults/,
  });
});

test('NodeFaults: the first part’s agent clears the others without their reports, or names those that remain', async (t) => {
  const { nodeFaults, asked } = await bench(t);
  await nodeFaults.add(
    { kind: 'delay', direction: 'out', delayMs: 40 },
    { ids: ['n1-first', 'n3-other', 'n4-other'] },
  );
  await t.throwsAsync(nodeFaults.clear('n1-first'), { message: /agents that have n4-other; clear those/ });
  t.deepEqual(asked, ['DELETE /api/faults/n3-other']);
});

test('NodeFaults: clearing fails while the fault is still in effect', async (t) => {
  const { nodeFaults } = await bench(t, { isStuck: true });
  const { id } = await nodeFaults.add({ kind: 'partition' });
  const message = /Cannot end partition of n1: tc timed out/;
  await t.throwsAsync(nodeFaults.clear(id), { message });
  await t.throwsAsync(nodeFaults.clearAll({ here: true }), { message });
});

test('NodeFaults: a paused server gets faults from the kernel, but none that it would inject itself', async (t) => {
  const { nodeFaults, active } = await bench(t);
  active.push({ id: 'n1-pause', kind: 'pause', node: 'n1' } as FaultView);
  t.is((await nodeFaults.add({ kind: 'delay', delayMs: 40 })).hand, 'tc');
  await t.throwsAsync(nodeFaults.add({ kind: 'full-disk' }), { message: /stopped by pause/ });
});

test('NodeFaults: reports the jitter that netem can apply', async (t) => {
  const { nodeFaults } = await bench(t);
  t.is((await nodeFaults.add({ kind: 'delay', delayMs: 60_000, jitterMs: 60_000 })).jitterMs, 2_147);
});

test('NodeFaults: clearAll ends the local faults, and asks each responsive agent to end its own', async (t) => {
  const msAgo = { n2: 100, n3: 100, n4: 60_000 };
  const latestReports = Object.entries(msAgo).map(([id, ms]) => ({
    report: { node: { id }, members: [], faults: [] },
    msAgo: ms,
  }));
  const { nodeFaults, asked, active } = await bench(t, { latestReports });
  await nodeFaults.add({ kind: 'partition' });
  await nodeFaults.clearAll({ here: true });
  t.deepEqual([active, asked], [[], []]);
  await nodeFaults.clearAll({ here: false });
  t.deepEqual(asked, ['DELETE /api/faults?here=1', 'DELETE /api/faults?here=1']);
});

test('NodeFaults: if the other end refuses its half of a fault, the local half does not stay', async (t) => {
  const { nodeFaults, active } = await bench(t, { n2Refuses: true });
  const error = await t.throwsAsync(nodeFaults.add({ kind: 'loss', peer: 'n2', percent: 5 }));
  t.regex(error?.message ?? '', /the kernel also rejected it: n2 says no/);
  t.deepEqual(active, []);
});

test('NodeFaults: a conflict with a fault at the other end is reported as that conflict alone', async (t) => {
  const { nodeFaults } = await bench(t, { n2Refuses: true, refusalCode: 'cannot-be-combined' });
  await t.throwsAsync(nodeFaults.add({ kind: 'delay', direction: 'in', delayMs: 20 }), {
    code: 'cannot-be-combined',
    message: 'n2 says no',
  });
});

test('NodeFaults: nft carries out a partition in both directions at once', async (t) => {
  const { nodeFaults, asked } = await bench(t);
  t.like(await nodeFaults.add({ kind: 'partition', peer: 'n2' }), { hand: 'nft', direction: 'both' });
  t.deepEqual(asked, []);
});

test('NodeFaults: a fault in an unresponsive server counts as cleared at once, and is cleared there when it responds', async (t) => {
  const fault = { kind: 'loss', peer: null, direction: 'both', delayMs: 0, jitterMs: 0, percent: 5 };
  let active = [{ id: 'n1-a', fault: { ...fault, kilobitsPerSecond: 0 }, remainingMs: 60_000, hits: 0 }];
  const faults = {
    list: async () => active,
    clear: async (id: string) => {
      active = active.filter((one) => one.id !== id);
      return active;
    },
  };
  const server = { isResponsive: true, client: { faults } };
  const { nodeFaults } = await bench(t, { server });
  t.is((await nodeFaults.list()).length, 1);
  const paused = Object.assign(server, { isResponsive: false });
  await nodeFaults.clear('n1-a');
  t.deepEqual(await nodeFaults.list(), []);
  t.is(active.length, 1, 'it does not know yet');
  paused.isResponsive = true;
  t.deepEqual(await nodeFaults.list(), []);
  t.is(active.length, 0);
});

test('NodeFaults: the faults of an unresponsive server still expire on time', async (t) => {
  const fault = { kind: 'loss', peer: null, direction: 'both', delayMs: 0, jitterMs: 0, percent: 5 };
  const active = [{ id: 'n1-a', fault: { ...fault, kilobitsPerSecond: 0 }, remainingMs: 60_000, hits: 0 }];
  const server = { isResponsive: true, client: { faults: { list: async () => active } } };
  const { nodeFaults, clock } = await bench(t, { server });
  await nodeFaults.list();
  server.isResponsive = false;
  clock.advance(50_000);
  t.is((await nodeFaults.list())[0]?.expiresInMs, 10_000);
  clock.advance(10_000);
  t.deepEqual(await nodeFaults.list(), []);
});

test('NodeFaults: a fault that an unresponsive server may have applied is cleared when it responds', async (t) => {
  let active = [{ id: '' }];
  const faults = {
    list: async () => active,
    add: async (id: string) => {
      active = [{ id }];
      throw new UnknownOutcomeError('no answer');
    },
    clear: async () => {
      active = [];
      return active;
    },
  };
  const server = {
    isResponsive: false,
    status: { members: [] },
    client: { faults },
  };
  const { nodeFaults } = await bench(t, { server });
  await t.throwsAsync(nodeFaults.add({ kind: 'full-disk' }), { message: /its server is not responding$/ });
  t.is(active.length, 1);
  Object.assign(server, { isResponsive: true });
  t.deepEqual(await nodeFaults.list(), []);
  t.deepEqual(active, []);
});

test('NodeFaults: refuses to pause or kill if the server reports an invalid process id, such as -1 or 0', async (t) => {
  for (const pid of [-1, 0, 1.5, Number.NaN]) {
    const metrics = Object.entries({ pid, supervised: 1 }).map(([name, value]) => ({ name, value }));
    const answers = {
      poll: async () => {},
      markUnresponsive() {},
      isResponsive: true,
      address: '127.0.0.1:7700',
    };
    const faults = { list: async () => [] };
    const server = {
      ...answers,
      status: { members: [], metrics },
      client: { faults },
    };
    const { nodeFaults, active } = await bench(t, { server });
    for (const kind of ['kill', 'pause']) {
      await t.throwsAsync(nodeFaults.add({ kind }), { message: /is not a valid server PID/ });
    }
    t.deepEqual(active, []);
  }
});

test('NodeFaults: refuses to kill a server on another machine, or one that nothing would restart', async (t) => {
  const whyNot = async (address: string, supervised: number): Promise<string | undefined> => {
    const metrics = [['supervised', supervised] as const, ...processMetrics()]
      .filter(([name], index) => name !== 'supervised' || index === 0)
      .map(([name, value]) => ({ name, value }));
    const server = {
      markUnresponsive() {},
      isResponsive: true,
      address,
      status: { members: [], metrics: [] },
      // The server may have restarted with another PID since the last poll.
      poll: async () => void Object.assign(server, { status: { members: [], metrics } }),
      client: { faults: { list: async () => [] } },
    };
    const { nodeFaults, active } = await bench(t, { server });
    const error = await nodeFaults.add({ kind: 'kill' }).then(() => undefined, String);
    t.is(active.length, error === undefined ? 1 : 0);
    return error;
  };
  t.regex((await whyNot('192.0.2.1:7700', 1)) ?? '', /192\.0\.2\.1:7700 is another machine/);
  t.regex((await whyNot('127.0.0.1:7700', 0)) ?? '', /nothing would restart it/);
  t.is(await whyNot('127.0.0.1:7700', 1), undefined);
});

test('NodeFaults: the server corrupts datagrams; if it refuses, the kernel drops them and the fault is called loss', async (t) => {
  const fault = { kind: 'corrupt', peer: 'n2', direction: 'out', percent: 5 };
  const bare = { isResponsive: false, status: { members: [{ id: 'n1' }, { id: 'n2' }] } };
  const refusing = new RefusedError('Cannot inject corrupt', 4, 'faults-not-allowed');
  const refuses = { add: () => Promise.reject(refusing) };
  const { nodeFaults } = await bench(t, {
    server: { ...bare, client: { faults: refuses } },
  });
  t.like(await nodeFaults.add(fault), { kind: 'loss', percent: 5, hand: 'tc' });
  await t.throwsAsync(nodeFaults.add(fault), { message: /the same link already has one/ });
  await t.throwsAsync(nodeFaults.add({ kind: 'full-disk' }), {
    code: 'faults-not-allowed',
    message: /set bramble_fault_injection: true/,
  });

  const takes = {
    add: async (id: string, remainingMs: number, taken: object) => [
      { id, fault: taken, remainingMs, hits: 0 },
    ],
  };
  const other = await bench(t, { server: { ...bare, client: { faults: takes } } });
  t.like(await other.nodeFaults.add(fault), { kind: 'corrupt', hand: 'transport' });
});

test('NodeFaults: if the kernel lacks nft, tc carries out a partition, one half at each end', async (t) => {
  const { nodeFaults, asked, active } = await bench(t, { kernelLacksNft: true });
  t.like(await nodeFaults.add({ kind: 'partition', peer: 'n2', ttlSeconds: 20 }), {
    kind: 'partition',
    direction: 'both',
    hand: 'tc',
  });
  const half = { kind: 'partition', node: 'n2', peer: 'n1', direction: 'out', ttlSeconds: 20 };
  t.deepEqual(asked, [
    `POST /api/faults?parts=${active[0]?.id},${active[0]?.parts}&requested=n1,both,n2 ${JSON.stringify(half)}`,
  ]);
});

test('NodeFaults: a partition that neither nft nor tc can do is refused with both reasons', async (t) => {
  const { nodeFaults, active } = await bench(t, { kernelLacksNft: true, n2Refuses: true });
  const error = await t.throwsAsync(nodeFaults.add({ kind: 'partition', peer: 'n2' }));
  t.regex(error?.message ?? '', /the kernel also rejected it: nft: Operation not supported; n2 says no/);
  t.deepEqual(active, []);
});

test('NodeFaults: the error for an unknown server names it, and lists the known servers', async (t) => {
  const { nodeFaults } = await bench(t);
  const message = 'There is no server n7; there are n1, n2, n3';
  for (const where of [{ node: 'n7' }, { node: 'n1', peer: 'n7' }]) {
    await t.throwsAsync(nodeFaults.add({ kind: 'delay', delayMs: 1, ...where }), { message });
  }
});

test('NodeFaults: a split cuts every link between its sides at once, and ends by its one id', async (t) => {
  const { nodeFaults, asked, active } = await bench(t);
  const sides = [['n1'], ['n2', 'n3']] as const;
  const fault = await nodeFaults.add({ kind: 'partition', sides, ttlSeconds: 20 });
  t.like(fault, { kind: 'partition', expiresInMs: 20_000, split: { id: fault.id, sides } });
  t.deepEqual(
    active.map(({ node, peer, split }) => [node, peer, split?.id]),
    [
      ['n1', 'n2', fault.id],
      ['n1', 'n3', fault.id],
    ],
  );
  t.is(mergeSplits(active).length, 1);
  t.is(describeFault(mergeSplits(active)[0]!), 'n1 cut off from n2, n3');
  await nodeFaults.clear(fault.id);
  t.deepEqual([active, asked], [[], []]);
  await t.throwsAsync(nodeFaults.clear(fault.id), { message: `There is no fault ${fault.id}` });
});

test('NodeFaults: a split asks other nodes for their cuts, and leaves no cut if one node refuses', async (t) => {
  const { nodeFaults, asked } = await bench(t);
  const request = { kind: 'partition', sides: [['n1', 'n2'], ['n3']], ttlSeconds: 20 };
  const { split } = await nodeFaults.add(request);
  const cut = { kind: 'partition', node: 'n2', peer: 'n3', direction: 'both', ttlSeconds: 20, split };
  t.deepEqual(asked, [`POST /api/faults ${JSON.stringify(cut)}`]);
  const other = await bench(t, { n2Refuses: true });
  await t.throwsAsync(other.nodeFaults.add(request), { message: 'n2 says no' });
  t.deepEqual(other.active, []);
});

const LOST_RESPONSES = { kind: 'loss', percent: 30, clients: true };

test('NodeFaults: a fault for clients goes to the leader unless it names a node', async (t) => {
  const { nodeFaults, asked } = await bench(t, { leader: 'n2' });
  await nodeFaults.add(LOST_RESPONSES);
  t.deepEqual(asked, [`POST /api/faults ${JSON.stringify({ ...LOST_RESPONSES, node: 'n2' })}`]);
  const fault = await nodeFaults.add({ ...LOST_RESPONSES, node: 'n1' });
  t.like(fault, { node: 'n1', clients: true, direction: 'out', hand: 'tc' });
  t.is(describeFault(fault), 'n1 → its clients loses 30 %');
  await t.throwsAsync((await bench(t)).nodeFaults.add(LOST_RESPONSES), { code: 'no-leader' });
});

test('NodeFaults: a fault for clients conflicts with another for clients, but not with one for all peers', async (t) => {
  const { nodeFaults, active } = await bench(t, { leader: 'n1' });
  await nodeFaults.add({ kind: 'loss', percent: 5, direction: 'out' });
  await nodeFaults.add(LOST_RESPONSES);
  await t.throwsAsync(nodeFaults.add(LOST_RESPONSES), { code: 'cannot-be-combined' });
  t.is(active.length, 2);
});

const NOT_SIDES: readonly (readonly [string, object, RegExp])[] = [
  ['one side', { sides: [['n1']] }, /two lists of nodes/],
  ['an empty side', { sides: [['n1'], []] }, /two lists of nodes/],
  ['a node on both sides', { sides: [['n1', 'n2'], ['n2']] }, /n2 can be on one side only/],
  ['an unknown node', { sides: [['n1'], ['n7']] }, /There is no server n7/],
  ['a "node" field as well', { node: 'n1', sides: [['n1'], ['n2']] }, /omit "node"/],
  [
    'a kind other than partition',
    { kind: 'loss', percent: 5, sides: [['n1'], ['n2']] },
    /belongs to a partition/,
  ],
];

for (const [what, body, message] of NOT_SIDES) {
  test(`NodeFaults: a split with ${what} is refused with a reason`, async (t) => {
    const { nodeFaults, active } = await bench(t);
    await t.throwsAsync(nodeFaults.add({ kind: 'partition', ...body }), { message });
    t.deepEqual(active, []);
  });
}
