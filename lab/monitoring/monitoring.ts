/**
 * `bramble lab --monitoring`: runs Prometheus, node_exporter and Grafana beside the lab, if they are installed. They
 * use the files of dashboards/ unchanged, except for the list of targets, and write only to the lab's directory.
 */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../local/ports.ts';
import type { Lab } from '../local/with-lab.ts';
import { type Daemon, Daemons } from './daemons.ts';
import { unpackFiles } from './files.ts';
import { installCommands, localInstaller, type Program } from './install-commands.ts';
import {
  findExporter,
  findGrafana,
  findPrometheus,
  type GrafanaInstallation,
  type Places,
} from './installations.ts';

const HOST = '127.0.0.1';
const CLUSTER = 'bramble';
const DASHBOARD_PATH = '/d/bramble-cluster';

/** An installed program, and the address on which it will listen. */
interface Planned<T> {
  readonly installation: T;
  readonly url: string;
}

/**
 * The programs to run, and their addresses. These are chosen in advance, because the agents start first and need them.
 */
export interface MonitoringPlan {
  readonly places: Places;
  readonly prometheus: Planned<string> | null;
  readonly exporter: Planned<string> | null;
  readonly grafana: Planned<GrafanaInstallation> | null;
}

export async function planMonitoring(places: Places): Promise<MonitoringPlan> {
  const plan = async <T>(installation: T | null, usualPort: number): Promise<Planned<T> | null> => {
    if (installation === null) return null;
    const [port = usualPort] = await freePorts(usualPort, 1);
    return { installation, url: `http://${HOST}:${port}` };
  };
  return {
    places,
    prometheus: await plan(findPrometheus(places), 9_090),
    exporter: await plan(findExporter(places), 9_100),
    grafana: await plan(findGrafana(places), 3_000),
  };
}

/** The flags with which the console shows alerts and links to Grafana. */
export function agentFlagsOf({ prometheus, grafana }: MonitoringPlan): string[] {
  if (prometheus === null) return [];
  return ['--prometheus', prometheus.url, ...(grafana === null ? [] : ['--grafana', grafana.url])];
}

export class Monitoring {
  readonly #plan: MonitoringPlan;
  readonly #lab: Lab;
  readonly #directory: string;
  readonly #daemons = new Daemons();

  constructor(plan: MonitoringPlan, lab: Lab) {
    this.#plan = plan;
    this.#lab = lab;
    this.#directory = join(lab.directory, 'monitoring');
  }

  /** Prints one event per program, and last the address of the dashboard. No program's failure is fatal. */
  async start(): Promise<void> {
    const { prometheus, exporter, grafana } = this.#plan;
    const directory = this.#directory;
    unpackFiles(directory);
    this.#writeTargets();
    const hasPrometheus = await this.#launch(
      'Prometheus',
      prometheus && prometheusDaemon(prometheus, directory),
    );
    await this.#launch('node_exporter', exporter && exporterDaemon(exporter), hasPrometheus);
    const daemon = grafana && grafanaDaemon(grafana, directory, prometheus?.url ?? '');
    if (await this.#launch('Grafana', daemon, hasPrometheus)) return;
    const url = this.#lab.cluster.console.replace('/#', '/nodes#');
    this.#report('console', url, `Without Grafana, the console charts the last 15 minutes at ${url}`);
  }

  stop(): Promise<void> {
    return this.#daemons.stop();
  }

  /** Resolves to whether the program is running. */
  async #launch(
    program: Program,
    daemon: (Daemon & { url: string }) | null,
    isUseful = true,
  ): Promise<boolean> {
    if (daemon === null) {
      const commands = installCommands(program, localInstaller(this.#plan.places));
      const text = `${program} is not installed. Run this, then restart the lab:`;
      this.#report(program, null, [text, ...commands].join('\n              '));
      return false;
    }
    const logFile = join(this.#directory, `${program}.log`);
    const failure = isUseful ? await this.#daemons.start(daemon, logFile) : 'it needs Prometheus';
    if (failure === null) this.#report(program, daemon.url, `${program} is at ${daemon.url}`);
    else
      this.#report(
        program,
        null,
        `${program} did not start: ${failure}${isUseful ? ` (see ${logFile})` : ''}`,
      );
    return failure === null;
  }

  #report(program: Program | 'console', url: string | null, text: string): void {
    if (!this.#daemons.isStopping) this.#lab.printer.emit('monitoring', text, { program, url });
  }

  #writeTargets(): void {
    const { agents } = this.#lab.cluster.describe();
    const { exporter } = this.#plan;
    const folder = join(this.#directory, 'prometheus', 'targets');
    mkdirSync(folder, { recursive: true });
    const write = (name: string, target?: string): void => {
      const groups = agents.map(({ id, url }) => ({
        targets: [new URL(target ?? url).host],
        labels: { cluster: CLUSTER, node: id },
      }));
      // Prometheus reads YAML here, and JSON is YAML too.
      writeFileSync(join(folder, name), JSON.stringify(groups, null, 2));
    };
    write('agents-lab.yml');
    // All nodes of the lab are this one machine.
    if (exporter !== null) write('nodes-lab.yml', exporter.url);
    else rmSync(join(folder, 'nodes-lab.yml'), { force: true });
  }
}

function exporterDaemon({ installation, url }: Planned<string>) {
  return {
    url,
    ready: `${url}/`,
    command: [installation, `--web.listen-address=${new URL(url).host}`, '--log.level=error'],
  };
}

function prometheusDaemon({ installation, url }: Planned<string>, directory: string) {
  const command = [
    installation,
    `--config.file=${join(directory, 'prometheus', 'prometheus.yml')}`,
    `--storage.tsdb.path=${join(directory, 'prometheus-data')}`,
    `--web.listen-address=${new URL(url).host}`,
    // With this, `curl -X POST URL/-/reload` loads changed rules.
    '--web.enable-lifecycle',
    '--log.level=warn',
  ];
  return { url, ready: `${url}/-/ready`, command };
}

function grafanaDaemon(
  { installation, url }: Planned<GrafanaInstallation>,
  directory: string,
  prometheus: string,
) {
  const { command, home, bundledPlugins } = installation;
  const data = join(directory, 'grafana');
  // Without a file of its own, Grafana would load the installation's custom.ini.
  const config = join(data, 'grafana.ini');
  writeFileSync(config, '', { flag: 'a' });
  const environment = {
    BRAMBLE_PROMETHEUS_URL: prometheus,
    BRAMBLE_DASHBOARDS: join(data, 'dashboards'),
    GF_PATHS_PROVISIONING: join(data, 'provisioning'),
    GF_PATHS_DATA: data,
    GF_PATHS_LOGS: join(data, 'log'),
    // Grafana downloads the Prometheus plugin here if the installation lacks it, so preinstallation must stay enabled.
    GF_PATHS_PLUGINS: join(data, 'plugins'),
    ...(bundledPlugins === null ? {} : { GF_PATHS_BUNDLED_PLUGINS: bundledPlugins }),
    // An update unloads a bundled plugin, and then fails if its directory is not writable.
    GF_PLUGINS_PREINSTALL_AUTO_UPDATE: 'false',
    GF_SERVER_HTTP_ADDR: HOST,
    GF_SERVER_HTTP_PORT: new URL(url).port,
    GF_AUTH_ANONYMOUS_ENABLED: 'true',
    GF_ANALYTICS_REPORTING_ENABLED: 'false',
    GF_ANALYTICS_CHECK_FOR_UPDATES: 'false',
  };
  return {
    url: url + DASHBOARD_PATH,
    ready: `${url}/api/health`,
    command: [...command, '--homepath', home, '--config', config],
    environment,
  };
}
