// A scenario injects faults through the agents' HTTP API, waits for their end, and clears the rest when it stops.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import type { ServerStatus } from '#core/index.ts';
import { Prng } from '#sim/index.ts';
import { AgentsClient } from '../../../agent/faults/agents-client.ts';
import { Agents } from '../../../lab/chaos/agents.ts';
import { EventLog } from '../../../lab/chaos/event-log.ts';
import { Stage, type StageOptions } from '../../../lab/chaos/stage.ts';
import { Tally } from '../../../lab/clients/tally.ts';
import { Watcher } from '../../../lab/clients/watch.ts';

/** A fake agent of n1 that needs `injectMs` to inject a fault, and records its requests. */
async function agent(t: ExecutionContext, injectMs: number) {
  const asked: string[] = [];
  const standing = new Set<string>();
  const server = createServer((request, response) => {
    const { method, url = '' } = request;
    const answer = (status: number, body: unknown): void => {
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    };
    if (url === '/api/node') return answer(200, { node: { id: 'n1' } });
    asked.push(`${method} ${url}`);
    if (method === 'POST') {
      setTimeout(() => {
        standing.add('n1-a');
        answer(201, { id: 'n1-a', node: 'n1', hand: 'process', kind: 'kill' });
      }, injectMs);
      return;
    }
    const id = url.split('/')[3];
    if (method === 'DELETE' && !standing.delete(id ?? '')) {
      return answer(404, { error: { code: 'not-found', message: `There is no fault ${id}` } });
    }
    answer(200, { faults: [...standing].map((each) => ({ id: each })) });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => {
    server.closeAllConnections();
    server.close();
  });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    asked,
    standing,
    agents: new Agents(new AgentsClient([address], 'token')),
  };
}

function stageWith(agents: Agents, signal: AbortSignal): { stage: Stage; eventLog: EventLog } {
  const eventLog = new EventLog();
  const options: Partial<StageOptions> = {
    agents,
    signal,
    eventLog: eventLog,
    nodes: ['n1', 'n2', 'n3'],
    durationMs: 0,
    tally: new Tally(),
    random: new Prng(1),
    emit: () => {},
  };
  // These tests do not use the options for clients and servers.
  return { eventLog, stage: new Stage(options as StageOptions) };
}

test('Stage: a fault is over when its agent does not see it any more', async (t) => {
  const { agents, standing } = await agent(t, 0);
  const { stage, eventLog } = stageWith(agents, new AbortController().signal);
  await stage.inject({ kind: 'kill', node: 'n1', ttlSeconds: 60 });
  t.like(eventLog.faults[0], { what: 'n1 killed', node: 'n1', hand: 'process', toMs: null });
  let over = false;
  const waiting = stage.waitUntilEnded().then(() => {
    over = true;
  });
  await new Promise((resolve) => setTimeout(resolve, 150));
  t.false(over);
  standing.clear();
  await waiting;
  t.true((eventLog.faults[0]?.toMs ?? 0) > 0);
});

test('Stage: when it is stopped while it injects a fault, it clears that fault too', async (t) => {
  const { agents, standing, asked } = await agent(t, 100);
  const stop = new AbortController();
  const { stage } = stageWith(agents, stop.signal);
  const injected = stage.inject({ kind: 'pause', node: 'n1', ttlSeconds: 60 });
  stop.abort();
  await stage.clear();
  await injected;
  t.is(standing.size, 0);
  t.deepEqual(asked, ['POST /api/faults', 'DELETE /api/faults/n1-a']);
  await t.throwsAsync(stage.inject({ kind: 'pause', node: 'n1', ttlSeconds: 60 }), { name: 'AbortError' });
});

test('Stage: clearing a fault that has ended by itself is fine', async (t) => {
  const { agents, standing } = await agent(t, 0);
  const { stage } = stageWith(agents, new AbortController().signal);
  await stage.inject({ kind: 'pause', node: 'n1', ttlSeconds: 1 });
  standing.clear();
  await t.notThrowsAsync(stage.clear());
});

test('Stage: the cluster has recovered once it has a leader, all servers respond and a later write succeeds', async (t) => {
  const { agents, standing } = await agent(t, 0);
  const messages: string[] = [];
  const watcher = new Watcher(() => {});
  const tally = new Tally();
  const options = {
    agents,
    watcher,
    tally,
    signal: new AbortController().signal,
    eventLog: new EventLog(),
    emit: (_: string, text: string) => void messages.push(text),
  };
  const stage = new Stage({ ...options, durationMs: 0 } as unknown as StageOptions);
  await stage.inject({ kind: 'kill', node: 'n1', ttlSeconds: 1 });
  standing.clear();
  await stage.waitUntilEnded();
  let recovered = false;
  const waiting = stage.waitUntilRecovered().then(() => {
    recovered = true;
  });
  const look = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 120));
  const write = (): void => {
    const ns = String(process.hrtime.bigint());
    const what = { client: 1, op: 'put', key: 'k', arg: 'v', result: null, code: 0, definite: true } as const;
    tally.add({ ...what, invokeNs: ns, completeNs: ns });
  };
  await look();
  write();
  await look();
  t.false(recovered);
  watcher.observe('a', { node: 'n1', leader: 'n1', term: 2 } as ServerStatus, performance.now());
  await look();
  t.false(recovered);
  write();
  await waiting;
  // The stage reports the recovery even without a stall, so that the fault does not appear to continue.
  t.deepEqual(messages, ['n1 killed, for 1 s', 'recovered; meanwhile writes continued']);
});

test('Stage: refuses to keep the leader down in a cluster that would have no quorum', async (t) => {
  const stage = new Stage({ nodes: ['n1', 'n2'], tally: new Tally() } as unknown as StageOptions);
  await t.throwsAsync(stage.killLeaderUnder([]), {
    message: /needs at least 3 servers, and the cluster has 2/,
  });
});

test('Stage: does not announce a fault that no agent accepts', async (t) => {
  const messages: string[] = [];
  const options = {
    agents: new Agents(new AgentsClient([], null)),
    signal: new AbortController().signal,
    tally: new Tally(),
    emit: (_: string, text: string) => void messages.push(text),
  };
  const stage = new Stage({ ...options, durationMs: 0 } as unknown as StageOptions);
  await t.throwsAsync(stage.inject({ kind: 'kill', node: 'n1', ttlSeconds: 1 }));
  t.deepEqual(messages, []);
});

test('Stage: others returns all other nodes, in the same order for the same seed', (t) => {
  const { agents } = { agents: new Agents(new AgentsClient([], null)) };
  const order = (): string[] => stageWith(agents, new AbortController().signal).stage.otherNodes('n1');
  t.deepEqual(order(), order());
  t.deepEqual([...order()].sort(), ['n2', 'n3']);
});
