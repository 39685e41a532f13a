// A real agent beside a real server: what it reports, what it refuses, and that no fault outlives its time or agent.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connect } from '#core/index.ts';
import type { ApiError, FaultView, TimelineEvent } from '../../agent/api.ts';
import { METRICS } from '../../agent/metrics/table.ts';
import { startAgent, type TestAgent } from '../support/agents.ts';
import { childrenOf, isStopped } from '../support/process-table.ts';
import {
  bramble,
  eventually,
  isAlive,
  startServer,
  type Teardown,
  type TestServer,
} from '../support/processes.ts';

const EXPERIMENTS = ['--allow-fault-injection'];

/** A server and an agent for the tests that leave both unchanged. */
const shared = {
  undos: [] as (() => Promise<void> | void)[],
  bench: null as Awaited<ReturnType<typeof bench>> | null,
};

async function sharedBench(): Promise<Awaited<ReturnType<typeof bench>>> {
  shared.bench ??= await bench({ teardown: (undo) => void shared.undos.push(undo) });
  return shared.bench;
}

test.after.always(async () => {
  for (const undo of shared.undos.reverse()) await undo();
});

async function bench(
  t: Teardown,
  options: { readonly secure?: boolean } = {},
): Promise<{ readonly server: TestServer; readonly agent: TestAgent }> {
  const server = await startServer(t, { ...options, flags: EXPERIMENTS });
  return { server, agent: await startAgent(t, server) };
}

test.serial('agent: reports its server’s state, and keeps running when the server dies', async (t) => {
  const { server, agent } = await bench(t, { secure: true });
  await eventually(async () => (await agent.get('/readyz')).ok, 'the agent is ready');
  const view = await agent.view();
  t.like(view, {
    node: 'n1',
    leader: 'n1',
    nodes: [{ id: 'n1', role: 'leader', health: 'ok', voter: true }],
  });
  t.deepEqual(await (await agent.get('/healthz')).json(), { ok: true });
  t.regex((await agent.get('/')).headers.get('content-type') ?? '', /^text\//);

  const text = await (await agent.get('/metrics')).text();
  for (const name of Object.keys(METRICS)) t.true(text.includes(`# HELP ${name} `), name);
  t.regex(text, /^bramble_server_up\{cluster="bramble",node="n1"\} 1$/m);
  t.regex(text, /^bramble_fsync_duration_seconds_bucket\{cluster="bramble",node="n1",le="\+Inf"\} [1-9]/m);

  const keyFile = server.environment.BRAMBLE_KEY_FILE ?? '';
  const client = await connect({ servers: [server.address], keyFile });
  t.teardown(() => client.close());
  await client.lock('watched');
  const shows = async () => (await agent.view()).locks.some(({ name }) => name === 'watched');
  await eventually(shows, 'the lock shows');
  await client.close();

  t.is((await agent.change('POST', '/api/faults', { kind: 'full-disk', ttlSeconds: 3_600 })).status, 201);
  await server.kill();
  await eventually(async () => (await agent.view()).leader === null, 'the agent has noticed');
  t.deepEqual(await agent.faults(), [], 'the server’s own faults end with it');
  t.is((await agent.get('/readyz')).status, 503);
  t.is((await agent.get('/healthz')).status, 200);
  t.regex(await (await agent.get('/metrics')).text(), /^bramble_server_up\{.*\} 0$/m);
});

test.serial('agent: refuses what it cannot or may not do, with a specific error', async (t) => {
  const { agent } = await sharedBench();
  const code = (json: unknown): string => (json as ApiError).error.code;
  const add = (body: unknown) => agent.change('POST', '/api/faults', body);
  const unsigned = await fetch(`${agent.url}/api/faults`, { method: 'POST', body: '{}' });
  t.deepEqual([unsigned.status, code(await unsigned.json())], [401, 'token-required']);
  const headers = { authorization: 'Bearer wrong' };
  const wrong = await fetch(`${agent.url}/api/faults`, { method: 'POST', body: '{}', headers });
  t.deepEqual([wrong.status, code(await wrong.json())], [401, 'wrong-token']);

  const malformed = await add({ kind: 'loss' });
  t.deepEqual([malformed.status, code(malformed.json)], [400, 'bad-request']);
  t.is((await add({ kind: 'partition', peer: 'n9' })).status, 404);
  t.is((await add({ kind: 'partition', node: 'n9' })).status, 404);
  t.is((await agent.change('DELETE', '/api/faults/n1-nope0')).status, 404);
  t.is((await agent.change('PUT', '/api/faults')).status, 405);
  t.is((await agent.change('POST', '/api/status')).status, 405);
  t.is((await fetch(`${agent.url}/api/events`, { method: 'HEAD' })).status, 200);
  t.is((await agent.get('/api/nothing')).status, 404);
  t.is((await add({ kind: 'x'.repeat(100_000) })).status, 413);
  t.is((await add({ kind: 'slow-disk', delayMs: 20 })).status, 201);
  const twice = await add({ kind: 'slow-disk', delayMs: 30 });
  t.deepEqual([twice.status, code(twice.json)], [409, 'cannot-be-combined']);
  t.is((await agent.change('DELETE', '/api/faults')).status, 200);
  t.deepEqual(await agent.faults(), []);
});

test.serial('agent: shows at once a fault that it has begun or ended on another node', async (t) => {
  const server = await startServer(t, { flags: [...EXPERIMENTS, '--node', 'n2'] });
  const other = await startAgent(t, server, { node: 'n2' });
  const flags = ['--agents', other.url.slice('http://'.length)];
  const agent = await startAgent(t, (await sharedBench()).server, { flags });
  const shown = async () =>
    ((await (await agent.get('/api/faults')).json()) as { faults: FaultView[] }).faults;
  // Repeat, because one of the agent's regular polls could have shown the fault by chance.
  for (let round = 0; round < 5; round++) {
    const added = await agent.change('POST', '/api/faults', { kind: 'slow-disk', delayMs: 1, node: 'n2' });
    const { id } = added.json as FaultView;
    t.deepEqual([added.status, (await shown()).map((fault) => fault.id)], [201, [id]]);
    t.deepEqual(await agent.change('DELETE', `/api/faults/${id}`), { status: 200, json: { faults: [] } });
    t.deepEqual(await shown(), []);
  }

  // The command line knows only one agent.
  const environment = {
    BRAMBLE_AGENTS: agent.url.slice('http://'.length),
    BRAMBLE_AGENT_TOKEN_FILE: agent.tokenFile,
  };
  const fault = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await bramble(t, ['fault', ...args], { environment });
    t.is(code, 0, stderr);
    return `${stdout}${stderr}`;
  };
  t.is(await fault('list'), 'No active faults.\n');
  await fault('add', 'slow-disk', '--delay', '1ms', '--node', 'n2');
  t.regex(await fault('list'), /^ID .*\nn2-\w+ .* {2}n2’s disk slower by 1 ms\n$/);
  await fault('clear');
  t.deepEqual(await other.faults(), []);
});

test.serial('agent: injects a full disk, reports it, and ends it when it is cleared', async (t) => {
  const { server, agent } = await sharedBench();
  const environment = {
    BRAMBLE_AGENTS: agent.url.slice('http://'.length),
    BRAMBLE_AGENT_TOKEN_FILE: agent.tokenFile,
  };
  const client = await connect({ servers: [server.address], insecure: true });
  t.teardown(() => client.close());
  const put = () => client.kv.put('key', 'value');
  await put();
  const added = await bramble(t, ['fault', 'add', 'full-disk', '--ttl', '60s', '--json'], { environment });
  t.is(added.code, 0, added.stderr);
  const { id } = JSON.parse(added.stdout.toString()) as FaultView;
  await eventually(
    async () => /disk full|nearly full/.test((await agent.view()).nodes[0]?.health ?? ''),
    'it is full',
  );
  await t.throwsAsync(put(), { message: /the disk is full/ });
  t.regex(await (await agent.get('/metrics')).text(), /^bramble_fault_active\{.*kind="full-disk".*\} 1$/m);

  t.regex(
    (await bramble(t, ['fault', 'list'], { environment })).stdout.toString(),
    new RegExp(`^${id} .* {2}n1’s disk full$`, 'm'),
  );
  const cleared = await bramble(t, ['fault', 'clear', id], { environment });
  t.deepEqual([cleared.code, cleared.stdout.toString(), cleared.stderr], [0, '', `Cleared ${id}.\n`]);
  t.is((await agent.change('DELETE', `/api/faults/${id}`)).status, 404);
  await eventually(() => put().then(Boolean, () => false), 'there is space again');
  const values = async () =>
    (await (await agent.get('/metrics')).text()).match(/^bramble_fault_active\{.*$/gm);
  t.notRegex((await values())?.[0] ?? '', / 1$/);
});

test.serial('agent: a paused server wakes in time, and at once when the agent is killed', async (t) => {
  const { server, agent } = await bench(t);
  const pause = (ttlSeconds: number) => agent.change('POST', '/api/faults', { kind: 'pause', ttlSeconds });
  t.is((await pause(1)).status, 201);
  await eventually(() => !isStopped(server.pid), 'the fault expires');
  await eventually(async () => (await agent.faults()).length === 0, 'the agent reports no faults');
  await eventually(async () => (await agent.view()).leader === 'n1', 'the server answers again');
  t.is((await agent.change('POST', '/api/faults', { kind: 'slow-disk', delayMs: 5 })).status, 201);
  t.is((await pause(60)).status, 201);
  t.true(isStopped(server.pid));
  agent.running.kill('SIGKILL');
  await eventually(() => !isStopped(server.pid), 'the guard reverts the pause');
  const next = await startAgent(t, server);
  t.deepEqual(await next.faults(), [], 'the next agent has cleared the server’s own faults');
});

test.serial('agent: after the agent and its guard are killed, guard --clear wakes the server', async (t) => {
  const { server, agent } = await bench(t);
  t.is((await agent.change('POST', '/api/faults', { kind: 'pause', ttlSeconds: 60 })).status, 201);
  const guard = childrenOf(agent.running.pid)[0]?.pid as number;
  // Stop the agent first, or it would replace its guard.
  agent.running.kill('SIGSTOP');
  process.kill(guard, 'SIGKILL');
  agent.running.kill('SIGKILL');
  await agent.running.ended;
  t.true(isStopped(server.pid));
  const cleared = await bramble(t, ['agent', 'guard', '--clear', '--data', agent.directory]);
  t.is(cleared.code, 0, cleared.stderr);
  t.false(isStopped(server.pid));
});

test.serial('agent: a killed server is held down until the fault ends', async (t) => {
  const { server, agent } = await bench(t);
  const hold = () => bramble(t, ['agent', 'hold', '--data', agent.directory]);
  t.is((await agent.change('POST', '/api/faults', { kind: 'kill', ttlSeconds: 60 })).status, 201);
  await eventually(() => !isAlive(server.pid), 'it is killed');
  const held = hold();
  t.is((await agent.faults())[0]?.kind, 'kill');
  t.is((await agent.change('DELETE', '/api/faults')).status, 200);
  t.is((await held).code, 0);
  rmSync(join(agent.directory, 'hold.json'), { force: true });
  t.is((await hold()).code, 0);
});

test.serial('agent: a directory that another agent has open is refused', async (t) => {
  const { agent } = await sharedBench();
  const second = await bramble(t, [
    'agent',
    '--insecure',
    '--listen',
    '127.0.0.1:0',
    '--data',
    agent.directory,
  ]);
  t.is(second.code, 1);
  t.regex(second.stderr, /Cannot open .*: process \d+ has it open/);
});

test.serial('agent: streams events, and resends them to a reader that reconnects', async (t) => {
  const { agent } = await sharedBench();
  const scenario = {
    name: 'test',
    state: 'running',
    text: 'begins',
    violations: 0,
    recoveredAfterMs: null,
    operations: { ok: 1, refused: 0, unknown: 0 },
  };
  const happenings = async (after: number, enough: (found: readonly TimelineEvent[]) => boolean) => {
    const stop = new AbortController();
    const headers = { 'last-event-id': String(after) };
    const response = await fetch(`${agent.url}/api/events`, { signal: stop.signal, headers });
    const found: TimelineEvent[] = [];
    let text = '';
    for await (const part of response.body as unknown as AsyncIterable<Uint8Array>) {
      text += Buffer.from(part).toString('utf8');
      const events = text.split('\n\n');
      text = events.pop() as string;
      for (const event of events) {
        const data = /^event: happening\nid: \d+\ndata: (.*)$/.exec(event)?.[1];
        if (data !== undefined) found.push(JSON.parse(data) as TimelineEvent);
      }
      if (enough(found)) break;
    }
    stop.abort();
    return found;
  };
  const first = happenings(0, (found) => found.some(({ kind }) => kind === 'verdict'));
  t.is((await agent.change('PUT', '/api/scenario', scenario)).status, 200);
  const standstill = { ms: 396, faults: ['n1-a'], what: 'n1 killed' };
  t.is((await agent.change('PUT', '/api/scenario', { ...scenario, standstill })).status, 200);
  const passed = { ...scenario, standstill, state: 'passed', text: 'fine' };
  t.is((await agent.change('PUT', '/api/scenario', passed)).status, 200);
  const found = await first;
  t.like(
    found.find(({ kind }) => kind === 'scenario'),
    { text: 'test: begins' },
  );
  t.like(
    found.filter(({ kind }) => kind === 'standstill'),
    { length: 1, 0: { text: 'writes stalled for 396 ms (n1 killed)', standstill } },
  );
  const verdict = found.find(({ kind }) => kind === 'verdict') as TimelineEvent;
  t.like((await happenings(verdict.id - 1, (again) => again.length > 0))[0], {
    id: verdict.id,
    text: 'test: fine',
  });
  t.is((await agent.change('PUT', '/api/scenario', { ...scenario, state: 'great' })).status, 400);
  t.is((await agent.change('PUT', '/api/scenario', { ...scenario, standstill: null })).status, 400);
});

for (const secure of [true, false]) {
  test.serial(
    `fault add --clients: a server ${secure ? 'with' : 'without'} keys loses its responses to clients, but not to its agent`,
    async (t) => {
      const { server, agent } = await bench(t, { secure });
      const fault = (...args: string[]) =>
        bramble(t, ['fault', ...args, '--agents', new URL(agent.url).host, '--token-file', agent.tokenFile]);
      const added = await fault('add', 'loss', '--clients', '--percent', '100');
      t.regex(String(added.stdout), / transport .* n1 → its clients loses 100 %$/m, added.stderr);
      t.regex(added.stderr, /Services and gateways count as clients.* The agents are unaffected/);
      const put = server.start(['kv', 'put', 'key', 'value']);
      await eventually(async () => ((await agent.faults())[0]?.packets ?? 0) >= 3, 'the client retransmits');
      t.is(put.child.exitCode, null);
      t.like(await agent.view(), {
        nodes: [{ health: 'ok' }],
        faults: [{ clients: true, direction: 'out' }],
      });
      t.is((await fault('clear')).code, 0);
      t.is((await put.ended).code, 0);
    },
  );
}
