/**
 * `npm run feed` starts the whole site on this machine: two processes per component, HAProxy in front of them, and a
 * lab cluster unless BRAMBLE_SERVERS is set. A process that exits is restarted. Ctrl-C stops everything.
 */

import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
// biome-ignore lint/style/noRestrictedImports: this launcher belongs to the checkout; the site uses only the public API
import { findProgram } from '../../core/node/programs.ts';

const ROOT = join(import.meta.dirname, '..', '..');
const { FEED_HOST: host = '127.0.0.1', FEED_PORT = '8080' } = process.env;
const port = Number(FEED_PORT);
const siteUrl = process.env.FEED_URL ?? `http://${host}:${port}`;
const haproxy = findProgram('haproxy');
const hasProxy = haproxy !== null;

const printLine = (line: string): void => void process.stdout.write(`${line}\n`);

// --- processes --------------------------------------------------------------------------------------------------------

const components = new Map<string, ChildProcess>();
/** The components that have started listening at least once. */
const readyComponents = new Set<string>();
let lab: ChildProcess | null = null;
let isStopping = false;

function restartOnExit(name: string, child: ChildProcess, restart: () => void): void {
  const startedAt = performance.now();
  child.once('exit', async (code, signal) => {
    if (isStopping) return;
    printLine(`${name} ended ${signal === null ? `with code ${code}` : `by ${signal}`}`);
    // Back off, so that a crash loop does not keep the machine busy.
    await sleep(performance.now() - startedAt < 3_000 ? 1_000 : 100);
    if (!isStopping) restart();
  });
}

/** Starts a component and restarts it whenever it exits. */
function supervise(name: string, start: () => ChildProcess): void {
  if (isStopping) return;
  const child = start();
  components.set(name, child);
  const markReady = (): void => {
    readyComponents.add(name);
    printLine(`${name}: process ${child.pid}`);
  };
  // The feed's processes print a line when they are listening. HAProxy prints nothing.
  if (child.stdout === null) markReady();
  else child.stdout.once('data', markReady);
  restartOnExit(name, child, () => supervise(name, start));
}

async function stopProcess(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGTERM');
  await once(child, 'exit');
}

/** Stops the components before the lab, so that they can close their sessions. */
async function stopAll(code: number): Promise<void> {
  if (isStopping) return;
  isStopping = true;
  await Promise.all([...components.values()].map(stopProcess));
  if (lab !== null) await stopProcess(lab);
  process.exit(code);
}

// --- startup ----------------------------------------------------------------------------------------------------------

/**
 * Starts a lab, and restarts it whenever it exits. Its folder keeps its data, key and ports, so the components find it
 * again. Returns the environment variables for connecting to it, or null if it did not start.
 */
async function startLab(): Promise<NodeJS.ProcessEnv | null> {
  const { FEED_DATA: folder = join(ROOT, '.artifacts', 'feed') } = process.env;
  mkdirSync(folder, { recursive: true });
  const args = [join(ROOT, 'bin', 'main.js'), 'lab', '--no-workload', '--json', '--dir', folder];
  // Detached, so that Ctrl-C reaches only this process, which then stops the others in order.
  const labProcess = spawn(process.execPath, args, { detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
  lab = labProcess;
  restartOnExit('lab', labProcess, startLab);
  const lines = createInterface({ input: labProcess.stdout });
  const [firstLine] = await Promise.race([once(lines, 'line'), once(labProcess, 'exit').then(() => [''])]);
  if (firstLine === '') return null;
  printLine(`lab: process ${labProcess.pid}`);
  const labInfo = JSON.parse(firstLine) as {
    servers: { address: string }[];
    keyFile: string;
    console: string;
  };
  printLine(`Cluster console, with fault injection: ${labInfo.console}`);
  const addresses = labInfo.servers.map(({ address }) => address);
  return { BRAMBLE_SERVERS: addresses.join(','), BRAMBLE_KEY_FILE: labInfo.keyFile };
}

function startComponents(clusterEnvironment: NodeJS.ProcessEnv): void {
  const environment = { ...process.env, ...clusterEnvironment, FEED_HOST: host, FEED_URL: siteUrl };
  const run = (file: string, args: string[], extra: NodeJS.ProcessEnv = {}) => {
    const env = { ...environment, ...extra };
    const stdio = ['ignore', 'pipe', 'inherit', 'ipc'] as const;
    return () => fork(join(import.meta.dirname, file), args, { detached: true, stdio: [...stdio], env });
  };
  for (const number of [1, 2]) {
    supervise(`accounts ${number}`, run('services/main.ts', ['accounts']));
    supervise(`posts ${number}`, run('services/main.ts', ['posts']));
    // Without a proxy, the first web server listens on the site's public port.
    const webPort = `${port + number - (hasProxy ? 0 : 1)}`;
    supervise(
      `web ${number}`,
      run('web/main.ts', [], { FEED_PORT: webPort, FEED_BEHIND_PROXY: hasProxy ? '1' : '0' }),
    );
  }
  if (!hasProxy) {
    printLine(
      'HAProxy is not installed (apt-get install haproxy). The site uses one web server and is unavailable',
    );
    printLine(`while that server is down. The second web server is at http://${host}:${port + 1}.`);
    return;
  }
  const [FEED_LISTEN, FEED_WEB_1, FEED_WEB_2] = [0, 1, 2].map((offset) => `${host}:${port + offset}`);
  const env = { ...environment, FEED_LISTEN, FEED_WEB_1, FEED_WEB_2 };
  const args = ['-db', '-q', '-f', join(import.meta.dirname, 'haproxy.cfg')];
  supervise('haproxy', () =>
    spawn(haproxy, args, { env, detached: true, stdio: ['ignore', 'ignore', 'inherit'] }),
  );
}

/** Fails early if a port is in use, instead of letting a component crash repeatedly. */
async function checkPort(candidatePort: number): Promise<void> {
  const server = createServer().listen(candidatePort, host);
  await once(server, 'listening').catch((error: Error) => {
    throw new Error(
      `The site needs the ports ${port} to ${port + 2}: ${error.message}. Set FEED_PORT to use other ports.`,
    );
  });
  server.close();
  await once(server, 'close');
}

async function start(): Promise<void> {
  for (const offset of [0, 1, 2]) await checkPort(port + offset);
  const clusterEnvironment = process.env.BRAMBLE_SERVERS === undefined ? await startLab() : {};
  if (clusterEnvironment === null) throw new Error('The lab did not start.');
  startComponents(clusterEnvironment);
  const isServing = () =>
    fetch(`http://${host}:${port}/everyone`).then(
      ({ ok }) => ok,
      () => false,
    );
  while (readyComponents.size < components.size || !(await isServing())) await sleep(100);
  printLine(`The site is at ${siteUrl}. Kill any of its processes to test failover. Ctrl-C stops them all.`);
}

if (process.argv.length > 2) {
  const isHelp = process.argv.includes('--help') || process.argv.includes('-h');
  const usage =
    'Usage: npm run feed\nStarts the example site. examples/feed/README.md lists its variables.\n';
  (isHelp ? process.stdout : process.stderr).write(usage);
  process.exit(isHelp ? 0 : 2);
}
// The children are detached, so neither a repeated signal nor a crash may end this process without stopping them.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => stopAll(0));
process.on('exit', () => [...components.values(), lab].map((child) => child?.kill()));
start().catch((error: Error) => {
  if (isStopping) return;
  process.stderr.write(`${error.message}\n`);
  return stopAll(1);
});
