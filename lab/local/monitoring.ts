/**
 * `bramble lab --monitoring`: runs Prometheus, node_exporter and Grafana beside the lab, if they are installed. They
 * use the files in dashboards/ unchanged, except for the list of targets.
 *
 * Invariant: these programs exit whenever the lab does. Each runs under a shell that kills it when a pipe closes, and
 * only the lab holds that pipe open.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { cpSync, createWriteStream, existsSync, mkdirSync, realpathSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { findProgram } from '../../core/node/programs.ts';
import { withoutOwnSettings } from './child.ts';
import { freePorts } from './ports.ts';

const HOST = '127.0.0.1';
/** The usual ports. If one is busy, the program gets the next free one. */
const PORTS = { prometheus: 9_090, exporter: 9_100, grafana: 3_000 } as const;
/** Grafana fills a database when it first starts. */
const READY_MS_MAX = 60_000;
const READY_CHECK_MS = 100;
const STOP_MS_MAX = 5_000;

/** A shell script that runs its arguments as a command, and kills it when file descriptor 3 closes. */
const SUPERVISOR_SCRIPT =
  '"$@" 3<&- & child=$!; { read -r _ <&3; kill $child; } 2>/dev/null & exec 3<&-; wait $child';

export interface MonitoringOptions {
  /** Where the programs keep their data. */
  readonly directory: string;
  readonly cluster: string;
  readonly agents: readonly { readonly id: string; readonly url: string }[];
}

/** The result for one program: where it runs, or why it does not. */
export interface Monitor {
  readonly program: 'Prometheus' | 'node_exporter' | 'Grafana';
  readonly url: string | null;
  readonly text: string;
}

interface Launch {
  readonly program: Monitor['program'];
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly url: string;
  /** A URL that returns 200 once the program is ready. */
  readonly ready: string;
}

export class Monitoring {
  readonly #options: MonitoringOptions;
  readonly #children: { readonly child: ChildProcess; readonly ended: Promise<void> }[] = [];
  #stopping = false;

  constructor(options: MonitoringOptions) {
    this.#options = options;
  }

  /**
   * Starts the installed programs. One that is missing or fails to start is reported in the result and is not fatal.
   */
  async start(): Promise<Monitor[]> {
    const files = join(import.meta.dirname ?? '', '..', '..', 'dashboards');
    if (!existsSync(join(files, 'prometheus', 'prometheus.yml'))) {
      const text = 'Monitoring needs the files of dashboards/, which only a checkout has';
      return [{ program: 'Prometheus', url: null, text }];
    }
    mkdirSync(this.#options.directory, { recursive: true });
    const exporter = await this.#startExporter();
    const prometheus = await this.#startPrometheus(files, exporter.url);
    return [prometheus, exporter, await this.#startGrafana(files, prometheus.url)];
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(
      this.#children.map(async ({ child, ended }) => {
        closePipe(child);
        const timer = setTimeout(() => killGroup(child), STOP_MS_MAX);
        await ended;
        clearTimeout(timer);
      }),
    );
  }

  async #startExporter(): Promise<Monitor> {
    const program = 'node_exporter';
    const found = findProgram('prometheus-node-exporter') ?? findProgram('node_exporter');
    if (found === null) return missing(program, 'apt-get install prometheus-node-exporter');
    const port = await freePort(PORTS.exporter);
    const url = `http://${HOST}:${port}`;
    const command = [found, `--web.listen-address=${HOST}:${port}`, '--log.level=error'];
    return this.#launch({ program, command, url, ready: `${url}/` });
  }

  async #startPrometheus(files: string, exporter: string | null): Promise<Monitor> {
    const program = 'Prometheus';
    const found = findProgram('prometheus');
    if (found === null) return missing(program, 'apt-get install prometheus');
    const { directory, cluster, agents } = this.#options;
    const configuration = join(directory, 'prometheus');
    cpSync(join(files, 'prometheus'), configuration, { recursive: true });
    const targets = join(configuration, 'targets');
    mkdirSync(targets, { recursive: true });
    // Prometheus reads YAML here, and JSON is YAML too.
    const list = (address: (url: string) => string): string =>
      JSON.stringify(
        agents.map(({ id, url }) => ({ targets: [address(url)], labels: { cluster, node: id } })),
        null,
        2,
      );
    await writeFile(
      join(targets, 'agents-lab.yml'),
      list((url) => new URL(url).host),
    );
    // All nodes of the lab are this one machine.
    if (exporter !== null)
      await writeFile(
        join(targets, 'nodes-lab.yml'),
        list(() => new URL(exporter).host),
      );
    const port = await freePort(PORTS.prometheus);
    const url = `http://${HOST}:${port}`;
    const command = [
      found,
      `--config.file=${join(configuration, 'prometheus.yml')}`,
      `--storage.tsdb.path=${join(directory, 'prometheus-data')}`,
      `--web.listen-address=${HOST}:${port}`,
      // With this, `curl -X POST URL/-/reload` loads changed rules.
      '--web.enable-lifecycle',
      '--log.level=warn',
    ];
    return this.#launch({ program, command, url, ready: `${url}/-/ready` });
  }

  async #startGrafana(files: string, prometheus: string | null): Promise<Monitor> {
    const program = 'Grafana';
    const found = findProgram('grafana') ?? findProgram('grafana-server');
    const home = found === null ? null : grafanaHome(found);
    if (found === null || home === null)
      return missing(program, 'its packages are at grafana.com/grafana/download');
    const port = await freePort(PORTS.grafana);
    const url = `http://${HOST}:${port}`;
    const data = join(this.#options.directory, 'grafana');
    const environment = {
      BRAMBLE_PROMETHEUS_URL: prometheus ?? `http://${HOST}:${PORTS.prometheus}`,
      BRAMBLE_DASHBOARDS: join(files, 'grafana', 'dashboards'),
      GF_PATHS_PROVISIONING: join(files, 'grafana', 'provisioning'),
      GF_PATHS_DATA: data,
      GF_PATHS_LOGS: join(data, 'log'),
      // Grafana fetches some plugins by itself, and would otherwise put them where it is installed.
      GF_PATHS_PLUGINS: join(data, 'plugins'),
      GF_SERVER_HTTP_ADDR: HOST,
      GF_SERVER_HTTP_PORT: String(port),
      GF_AUTH_ANONYMOUS_ENABLED: 'true',
      GF_ANALYTICS_REPORTING_ENABLED: 'false',
      GF_ANALYTICS_CHECK_FOR_UPDATES: 'false',
    };
    const command = [found, ...(found.endsWith('grafana') ? ['server'] : []), '--homepath', home];
    const launched = await this.#launch({ program, command, environment, url, ready: `${url}/api/health` });
    if (launched.url === null) return launched;
    // Grafana's home page is empty, so the lab names a dashboard.
    const dashboard = `${url}/d/bramble-cluster`;
    return { program, url: dashboard, text: `${program} is at ${dashboard}` };
  }

  async #launch({ program, command, environment = {}, url, ready }: Launch): Promise<Monitor> {
    const logFile = join(this.#options.directory, `${program}.log`);
    const child = spawn('sh', ['-c', SUPERVISOR_SCRIPT, 'sh', ...command], {
      stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
      env: { ...withoutOwnSettings(), ...environment },
      // A terminal's Ctrl-C must reach only the lab, which stops its processes in order.
      detached: true,
    });
    const log = createWriteStream(logFile);
    for (const stream of [child.stdout, child.stderr]) stream?.pipe(log, { end: false });
    child.stdio[3]?.on('error', () => {});
    let running = true;
    const ended = new Promise<void>((resolve) => {
      const end = (): void => {
        running = false;
        closePipe(child);
        resolve();
      };
      child.on('error', end).on('exit', end);
    });
    this.#children.push({ child, ended });
    for (let waited = 0; running && !this.#stopping && waited < READY_MS_MAX; waited += READY_CHECK_MS) {
      const response = await fetch(ready).catch(() => null);
      await response?.body?.cancel();
      if (response?.ok) return { program, url, text: `${program} is at ${url}` };
      await sleep(READY_CHECK_MS);
    }
    return { program, url: null, text: `${program} did not start; see ${logFile}` };
  }
}

function missing(program: Monitor['program'], how: string): Monitor {
  return { program, url: null, text: `${program} is not installed: ${how}` };
}

function closePipe(child: ChildProcess): void {
  child.stdio[3]?.destroy();
}

function killGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The process has just ended.
  }
}

async function freePort(first: number): Promise<number> {
  const [port] = await freePorts(first, 1);
  return port ?? first;
}

/** Finds Grafana's home path: relative to the program, or in the packages' location. */
function grafanaHome(program: string): string | null {
  const above = dirname(dirname(realpathSync(program)));
  const candidates = [above, join(above, 'share', 'grafana'), '/usr/share/grafana'];
  return candidates.find((candidate) => existsSync(join(candidate, 'conf', 'defaults.ini'))) ?? null;
}
