// What the agent reads from its machine and from its server's metrics.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import type { Client, ServerStatus } from 'bramble';
import { LocalServer } from '../../../agent/collectors/local-server.ts';
import { lockViews } from '../../../agent/collectors/lock-views.ts';
import { NO_PI, Pi } from '../../../agent/collectors/pi.ts';
import { socketDrops } from '../../../agent/collectors/socket-drops.ts';
import { MetricsWindow } from '../../../agent/collectors/status-metrics.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { raspberryPi } from '../../support/raspberry-pi.ts';

test('Pi: reads the board, the media and the throttling from the recorded files of a Pi', async (t) => {
  const pi = new Pi(raspberryPi(t));
  await pi.poll();
  t.like(pi.health.info, { boot: 'sd-card', data: 'usb' });
  t.regex(pi.health.info?.model ?? '', /^Raspberry Pi 4/);
  const on = pi.health.throttled
    .filter(({ now }) => now)
    .map(({ condition, times }) => `${condition} ${times}`);
  t.deepEqual(on, ['under-voltage 1', 'throttled 1']);
});

test('Pi: counts each start of a condition once, even if it falls between two polls', async (t) => {
  const root = temporaryFolder(t);
  const path = join(root, 'sys/devices/platform/soc/soc:firmware/get_throttled');
  mkdirSync(dirname(path), { recursive: true });
  const pi = new Pi(root);
  const times: number[] = [];
  for (const bits of ['0', '10000', '10001', '10001', '10000', '10001']) {
    writeFileSync(path, `${bits}\n`);
    await pi.poll();
    times.push(pi.health.throttled[0]?.times ?? -1);
  }
  t.deepEqual(times, [0, 1, 2, 2, 2, 3]);
});

test('Pi: an agent that restarts does not count earlier conditions again', async (t) => {
  const root = temporaryFolder(t);
  const put = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  const timesAt = async (uptimeSeconds: number): Promise<readonly number[]> => {
    put('proc/uptime', `${uptimeSeconds}.25 1.00\n`);
    const pi = new Pi(root);
    await pi.poll();
    const first = pi.health.throttled[0]?.times ?? -1;
    await pi.poll();
    return [first, pi.health.throttled[0]?.times ?? -1];
  };
  put('sys/devices/platform/soc/soc:firmware/get_throttled', '10000\n');
  t.deepEqual(await timesAt(40), [1, 1], 'the first agent after boot counts it');
  t.deepEqual(await timesAt(86_400), [0, 0]);
});

test('Pi: finds the firmware’s throttling flags on a Pi 5, which keeps them in another place', async (t) => {
  const root = temporaryFolder(t);
  const path = join(root, 'sys/devices/platform/soc@107c000000/soc@107c000000:firmware/get_throttled');
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, '1\n');
  const pi = new Pi(root);
  await pi.poll();
  t.true(pi.health.throttled[0]?.now);
});

test('Pi: reports nothing on a machine that is not a Pi', async (t) => {
  const pi = new Pi(temporaryFolder(t));
  await pi.poll();
  t.deepEqual(pi.health, NO_PI);
});

test('socketDrops: adds up the drops of the IPv4 and IPv6 sockets on a port', async (t) => {
  const root = temporaryFolder(t);
  mkdirSync(join(root, 'proc/net'), { recursive: true });
  const line = (port: string, drops: number): string =>
    `  12: 0100007F:${port} 00000000:0000 07 00000000:00000000 00:00000000 00000000 0 0 77 2 0000 ${drops}`;
  writeFileSync(join(root, 'proc/net/udp'), ['  sl  head', line('1E14', 5), line('1E15', 100)].join('\n'));
  t.is(await socketDrops(root, 7_700), 5);
  writeFileSync(join(root, 'proc/net/udp6'), ['  sl  head', line('1E14', 2)].join('\n'));
  t.is(await socketDrops(root, 7_700), 7);
  t.is(await socketDrops(root, 9), null);
});

test('MetricsWindow: measures growth within the window, and starts over when the server restarts', (t) => {
  const recent = new MetricsWindow(5_000);
  const add = (at: number, value: number, uptimeMs = at): void =>
    recent.add({ uptimeMs, metrics: [{ name: 'sent', value }] }, at);
  t.is(recent.perSecond('sent'), 0);
  for (let second = 0; second <= 20; second++) add(second * 1_000, second * 10);
  t.is(recent.perSecond('sent'), 10);
  t.is(recent.increase('sent'), 60);
  add(21_000, 3, 100);
  t.is(recent.increase('sent'), 0);
  add(22_000, 8, 1_100);
  t.is(recent.perSecond('sent'), 5);
});

test('LocalServer: fetches a leader’s status and locks in parallel, so that an unresponsive leader costs one timeout', async (t) => {
  const status = { node: 'n1', leader: 'n1', uptimeMs: 1, metrics: [] } as Partial<ServerStatus>;
  const holder = { session: 1, token: 2, remainingMs: 3, address: '10.0.0.21:54182' };
  let isStopped = false;
  const asked: string[] = [];
  let giveUp = (): void => {};
  const patience = new Promise<never>((_, reject) => {
    giveUp = () => reject(new Error('no answer'));
  });
  const answer = <Value>(what: string, value: Value): Promise<Value> => {
    asked.push(what);
    return isStopped ? patience : Promise.resolve(value);
  };
  const client = {
    status: () => answer('status', { servers: [{ status }] }),
    locks: {
      list: () => answer('locks', [{ lock: 'a', grants: [{ ...holder, mode: 'shared' }], waiters: [] }]),
    },
  } as unknown as Client;
  const server = new LocalServer('n1:7700', client);
  await server.poll();
  t.true(server.isResponsive);
  t.deepEqual(server.locks, [{ name: 'a', mode: 'shared', holders: [holder], waiters: 0, queue: [] }]);
  isStopped = true;
  asked.length = 0;
  const poll = server.poll();
  t.deepEqual(asked.sort(), ['locks', 'status']);
  giveUp();
  await poll;
  t.false(server.isResponsive);
});

test('LocalServer: a poll that overlaps a pause does not show the server as responsive again', async (t) => {
  const client = {
    status: async () => ({ servers: [{ status: { node: 'n1', leader: 'n1', uptimeMs: 1, metrics: [] } }] }),
    locks: { list: async () => [] },
  } as unknown as Client;
  const server = new LocalServer('n1:7700', client);
  const poll = server.poll();
  server.markUnresponsive();
  await poll;
  t.like(server, { isResponsive: false, locks: null });
  await server.poll();
  t.true(server.isResponsive);
});

test('LocalServer: fetches incidents when the server’s count grows, and retries after a failure', async (t) => {
  const counted = { expired: 0 };
  const asked: (number | undefined)[] = [];
  let answer = (): unknown => [];
  const client = {
    status: async () => {
      const metrics = [{ name: 'grant.expired', value: counted.expired }];
      return { servers: [{ status: { node: 'n1', leader: 'n2', uptimeMs: 1, metrics } }] };
    },
    locks: {
      incidents: async (since?: number) => {
        asked.push(since);
        return answer();
      },
    },
  } as unknown as Client;
  const server = new LocalServer('n1:7700', client);
  await server.poll();
  t.deepEqual(asked, []);
  const incident = { type: 'lease-expired', lock: 'files', token: 7, client: 'alice' };
  answer = () => [
    { ...incident, number: 3, current: null, msAgo: 60_000 },
    { ...incident, number: 4, current: { token: 8, client: 'bob' }, msAgo: 50 },
  ];
  counted.expired = 2;
  await server.poll();
  await server.poll();
  t.deepEqual(server.incidents, [{ ...incident, number: 4, currentToken: 8, currentClient: 'bob' }] as never);
  t.deepEqual(asked, [0]);
  answer = () => {
    throw new Error('no response');
  };
  counted.expired = 3;
  await server.poll();
  await server.poll();
  t.is(server.incidents.length, 1);
  t.true(server.isResponsive);
  t.deepEqual(asked, [0, 4, 4]);
});

test('lockViews: lists each queue in order with client names, and limits the total number of waiters listed', (t) => {
  const waiter = (session: number) => ({ session, owner: 1, mode: 'exclusive' as const });
  const crowd = Array.from({ length: 40 }, (_, session) => waiter(session));
  const grant = {
    session: 1,
    owner: 1,
    token: 9,
    mode: 'shared',
    depth: 1,
    ttlMs: 2_000,
    remainingMs: 5,
  } as const;
  const waiters = [{ ...waiter(7), client: 'alice', address: '10.0.0.7:1' }, waiter(3)];
  const [files, ...others] = lockViews([
    { lock: 'files', grants: [{ ...grant, client: 'backup.sh' }], waiters },
    ...Array.from({ length: 30 }, (_, number) => ({ lock: `lock-${number}`, grants: [], waiters: crowd })),
  ]);
  t.deepEqual(files, {
    name: 'files',
    mode: 'shared',
    waiters: 2,
    holders: [{ session: 1, token: 9, remainingMs: 5, client: 'backup.sh' }],
    queue: [
      { session: 7, mode: 'exclusive', address: '10.0.0.7:1', client: 'alice' },
      { session: 3, mode: 'exclusive' },
    ],
  });
  t.is(others[0]?.queue?.length, 30);
  t.is(others.at(-1)?.waiters, 40);
  t.true([files, ...others].flatMap((one) => one?.queue ?? []).length <= 500);
});
