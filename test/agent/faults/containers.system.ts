// Server and agent in containers (separate PID namespaces): a pause either stops the server or is refused. It never
// stops another process that has the server's PID in the agent's namespace.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { TOKEN } from '../../support/agents.ts';
import { ENTRY, freePort, type Running, startProgram, temporaryFolder } from '../../support/processes.ts';

/** Enough decoy processes that one of them has the server's PID in the agent's namespace. */
const SLEEPERS = 20;

/** Runs a shell command in its own container, which exits with the test. */
function container(t: ExecutionContext, script: string): Running {
  return startProgram(t, 'unshare', ['-pf', '--kill-child', '--mount-proc', 'sh', '-c', script], {
    keepStdin: true,
  });
}

async function bench(t: ExecutionContext) {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'token'), TOKEN, { mode: 0o600 });
  const address = `127.0.0.1:${await freePort()}`;
  const program = `'${process.execPath}' '${ENTRY}'`;
  const server = `${program} server --insecure --listen ${address} --data ${folder}/n1`;
  const agent = `${program} agent --insecure --listen 127.0.0.1:0 --server ${address} --token-file ${folder}/token --data ${folder}/agent`;
  return {
    server,
    agent,
    async pause(running: Running): Promise<{ readonly status: number; readonly message: string }> {
      const line = await running.line(/"listening".*"address":"[^"]*".*"pid"/);
      const { address: at } = JSON.parse(line) as { address: string };
      const response = await fetch(`http://${at}/api/faults`, {
        method: 'POST',
        headers: { authorization: `Bearer ${TOKEN}` },
        body: JSON.stringify({ kind: 'pause', ttlSeconds: 60 }),
      });
      const answer = (await response.json()) as { readonly error?: { readonly message: string } };
      return { status: response.status, message: answer.error?.message ?? '' };
    },
  };
}

const STOPPED = "ps -eo stat,args | awk '$1 ~ /^T/'";

test('pause: refused where the server runs in another container, and no process of the agent’s is stopped', async (t) => {
  const { server, agent, pause } = await bench(t);
  await container(t, `${server}; :`).line(/"listening"/);
  const sleepers = Array.from({ length: SLEEPERS }, () => 'sleep 600 &').join(' ');
  const running = container(t, `${sleepers} ${agent} & read go; echo "stopped: $(${STOPPED})."; wait`);
  const { status, message } = await pause(running);
  t.is(status, 409);
  t.regex(message, /Cannot pause n1: its server runs in another container/);
  running.child.stdin?.write('go\n');
  t.is(await running.line(/^stopped/), 'stopped: .');
});

test('pause: stops the server in the container that it shares with its agent', async (t) => {
  const { server, agent, pause } = await bench(t);
  const look = `until ${STOPPED} | grep .; do sleep 0.2; done`;
  const running = container(t, `${server} >&2 & ${agent} & ${look}; wait`);
  await running.errorLine(/"listening"/);
  t.deepEqual(await pause(running), { status: 201, message: '' });
  t.regex(await running.line(/^T/), /main\.js server /);
});
