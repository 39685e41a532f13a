// The notifications that a server sends to systemd. A script replaces systemd-notify and records the messages. test/deploy tests them
// with systemd itself.

import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { serviceManager } from '#host/process/systemd-notify.ts';
import { startAgent } from '../support/agents.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { eventually, startServer, temporaryFolder } from '../support/processes.ts';
import { LOADS, sessions, writeLog, writeState } from './limits/states.ts';

/** Returns the environment that a service manager gives, and the messages that it has received. */
function listener(t: ExecutionContext, watchdogMs: number) {
  const folder = temporaryFolder(t);
  const said = join(folder, 'said');
  const script = join(folder, 'systemd-notify');
  writeFileSync(script, `#!/bin/sh\necho "$@" >>'${said}'\n`);
  chmodSync(script, 0o755);
  return {
    messages: (): string[] => (existsSync(said) ? readFileSync(said, 'utf8').split('\n') : []),
    environment: {
      PATH: `${folder}:${process.env.PATH}`,
      NOTIFY_SOCKET: join(folder, 'notify'),
      WATCHDOG_USEC: String(watchdogMs * 1_000),
    },
  };
}

test('server: notifies systemd that it is ready, responsive, and stopping', async (t) => {
  const { environment, messages } = listener(t, 300);
  const server = await startServer(t, { secure: true, environment });
  await eventually(() => messages().includes('WATCHDOG=1'), 'the server notifies the watchdog');
  t.is(messages()[0], 'READY=1');
  server.running.kill('SIGTERM');
  t.is((await server.running.ended).code, 0);
  await eventually(() => messages().includes('STOPPING=1'), 'the server reports that it is stopping');
  t.notRegex(server.running.stderr, /Health check failed/);
});

test('server: with peers, it is ready once it has replayed its log, and needs no quorum for that', async (t) => {
  const cluster = await Cluster.start(t, 2);
  const [server] = cluster.members as [Member];
  const client = await cluster.connect();
  await client.kv.put('founded', 'yes');
  await client.close();
  await Promise.all(cluster.members.map((member) => cluster.kill(member)));
  await writeState([server.dataDir], sessions(1, 0));
  await writeLog(server.dataDir, LOADS['tiny puts'], { costMax: 150_000 });
  const { environment, messages } = listener(t, 0);
  cluster.run = { environment };
  const running = cluster.begin(server);
  await eventually(() => messages().includes('READY=1'), 'the server is ready');
  // A stopped server cannot log anything that it had not logged by now.
  running.kill('SIGSTOP');
  t.regex(await running.errorLine(/"recovered"/), /"recovered".*"index":105\d{4}/);
});

test('server, agent: both stop cleanly when their terminal is closed', async (t) => {
  const server = await startServer(t);
  const agent = await startAgent(t, server);
  agent.running.kill('SIGHUP');
  t.is((await agent.running.ended).code, 0);
  server.running.kill('SIGHUP');
  t.is((await server.running.ended).code, 0);
  t.regex(server.running.stderr, /"stopping".*"because":"SIGHUP"/);
});

test('serviceManager: does not notify the watchdog while its check fails', async (t) => {
  const { environment, messages } = listener(t, 30);
  process.env.PATH = environment.PATH;
  const logged: string[] = [];
  const manager = serviceManager({ log: (_level, message) => void logged.push(message) }, environment);
  manager.ready(async () => {
    if (logged.length < 3) return 'no answer';
    manager.stopping();
    return null;
  });
  const works = (): number => messages().filter((message) => message === 'WATCHDOG=1').length;
  await eventually(
    () => works() > 0 && messages().includes('STOPPING=1'),
    'it reports that it is ready, then that it is stopping',
  );
  t.is(works(), 1);
  t.regex(logged[0] ?? '', /Health check failed: no answer/);
});
