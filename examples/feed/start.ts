/**
 * `npm run feed` starts the whole site on this machine: two processes of each part, HAProxy in front of them, and a lab,
 * unless BRAMBLE_SERVERS names a cluster. A part that dies is started anew. Ctrl-C ends everything.
 */

import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const ROOT = join(import.meta.dirname, '..', '..');
const { FEED_HOST: host = '127.0.0.1', FEED_PORT = '8080' } = process.env;
const port = Number(FEED_PORT);
const site = process.env.FEED_URL ?? `http://${host}:${port}`;
// On Debian, an ordinary user's PATH lacks the sbin directories.
const haproxy = [...(process.env.PATH ?? '').split(delimiter), '/usr/local/sbin', '/usr/sbin']
  .map((directory) => join(directory, 'haproxy'))
  .find(existsSync);
const hasProxy = haproxy !== undefined;

const say = (line: string): void => void process.stdout.write(`${line}\n`);

// --- processes --------------------------------------------------------------------------------------------------------

const parts = new Map<string, ChildProcess>();
/** The parts that have listened once. */
const ready = new Set<string>();
let lab: ChildProcess | null = null;
let isEnding = false;

/** Starts a part, and starts it again each time that it ends. */
function keep(name: string, start: () => ChildProcess): void {
  const child = start();
  const startedAt = performance.now();
  parts.set(name, child);
  const tell = (): void => {
    ready.add(name);
    say(`${name}: process ${child.pid}`);
  };
  // A part of ours says when it listens. HAProxy says nothing.
  if (child.stdout === null) tell();
  else child.stdout.once('data', tell);
  child.once('exit', async (code, signal) => {
    if (isEnding) return;
    say(`${name} ended ${signal === null ? `with code ${code}` : `by ${signal}`}`);
    // A part that cannot start must not keep the machine busy.
    await sleep(performance.now() - startedAt < 3_000 ? 1_000 : 100);
    if (!isEnding) keep(name, start);
  });
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGTERM');
  await once(child, 'exit');
}

/** The parts end first: they say goodbye to the cluster. */
async function endAll(code: number): Promise<void> {
  isEnding = true;
  await Promise.all([...parts.values()].map(end));
  if (lab !== null) await end(lab);
  process.exit(code);
}

// --- what is started --------------------------------------------------------------------------------------------------

/** Starts a lab, whose data stay for the next time. Resolves to the environment that leads to it. */
async function startLab(): Promise<NodeJS.ProcessEnv> {
  const { FEED_DATA: folder = join(ROOT, '.artifacts', 'feed') } = process.env;
  mkdirSync(folder, { recursive: true });
  const args = [join(ROOT, 'bin', 'main.js'), 'lab', '--no-workload', '--json', '--dir', folder];
  // Detached: Ctrl-C in a terminal reaches this process alone, which ends the others in order.
  const started = spawn(process.execPath, args, { detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
  lab = started;
  const lines = createInterface({ input: started.stdout });
  const [first] = await Promise.race([once(lines, 'line'), once(started, 'exit').then(() => [''])]);
  if (first === '') throw new Error('The lab did not start.');
  const told = JSON.parse(first) as { servers: { address: string }[]; keyFile: string; console: string };
  say(`The cluster, and what breaks it: ${told.console}`);
  const addresses = told.servers.map(({ address }) => address);
  return { BRAMBLE_SERVERS: addresses.join(','), BRAMBLE_KEY_FILE: told.keyFile };
}

function startParts(access: NodeJS.ProcessEnv): void {
  const environment = { ...process.env, ...access, FEED_HOST: host, FEED_URL: site };
  const run = (file: string, args: string[], extra: NodeJS.ProcessEnv = {}) => {
    const env = { ...environment, ...extra };
    const stdio = ['ignore', 'pipe', 'inherit', 'ipc'] as const;
    return () => fork(join(import.meta.dirname, file), args, { detached: true, stdio: [...stdio], env });
  };
  for (const number of [1, 2]) {
    keep(`accounts ${number}`, run('services/main.ts', ['accounts']));
    keep(`posts ${number}`, run('services/main.ts', ['posts']));
    // Without a proxy, the first web server has the site's own port.
    const own = `${port + number - (hasProxy ? 0 : 1)}`;
    keep(
      `web ${number}`,
      run('web/main.ts', [], { FEED_PORT: own, FEED_BEHIND_PROXY: hasProxy ? '1' : '0' }),
    );
  }
  if (!hasProxy) {
    say(
      'HAProxy is not installed (apt-get install haproxy). So the site is a single web server, and is away',
    );
    say(`while that one is. The other one is at http://${host}:${port + 1}.`);
    return;
  }
  const [FEED_LISTEN, FEED_WEB_1, FEED_WEB_2] = [0, 1, 2].map((more) => `${host}:${port + more}`);
  const env = { ...environment, FEED_LISTEN, FEED_WEB_1, FEED_WEB_2 };
  const args = ['-db', '-q', '-f', join(import.meta.dirname, 'haproxy.cfg')];
  keep('haproxy', () =>
    spawn(haproxy, args, { env, detached: true, stdio: ['ignore', 'ignore', 'inherit'] }),
  );
}

/** Tells of a port that another program has, before a part fails for it again and again. */
async function checkPort(one: number): Promise<void> {
  const server = createServer().listen(one, host);
  await once(server, 'listening').catch((error: Error) => {
    throw new Error(
      `The site needs the ports ${port} to ${port + 2}: ${error.message}. Choose others by FEED_PORT.`,
    );
  });
  server.close();
  await once(server, 'close');
}

async function start(): Promise<void> {
  for (const more of [0, 1, 2]) await checkPort(port + more);
  startParts(process.env.BRAMBLE_SERVERS === undefined ? await startLab() : {});
  const isThere = () =>
    fetch(`http://${host}:${port}/everyone`).then(
      ({ ok }) => ok,
      () => false,
    );
  while (ready.size < parts.size || !(await isThere())) await sleep(100);
  say(`The site is at ${site}. Kill any of its processes, and go on. Ctrl-C ends everything.`);
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => endAll(0));
start().catch((error: Error) => {
  if (isEnding) return;
  process.stderr.write(`${error.message}\n`);
  return endAll(1);
});
