/** Collects the facts of this node, which its report passes to the other agents. */

import type { Clock, ServerStatus } from 'bramble';
import { type ProcessStat, readProcessStat } from '../../host/linux/process-stat.ts';
import { ownPidNamespace } from '../../host/process/own-process.ts';
import type { AgentFacts } from '../../problems/facts.ts';
import { LIMITS } from '../../problems/limits.ts';
import type { FaultView, NodeReport } from '../api.ts';
import { Counter } from './counter.ts';
import { fetchGatewayMetrics } from './gateway.ts';
import type { LocalServer } from './local-server.ts';
import type { Pi } from './pi.ts';
import { isDiskReadOnly } from './read-only-disk.ts';
import { ServerHistory } from './server-history.ts';
import { socketDrops } from './socket-drops.ts';
import { Starvation } from './starvation.ts';
import type { StatusMetrics } from './status-metrics.ts';
import type { UncleanExits } from './unclean-exits.ts';

/** How often a gateway that responds is checked, unless a scrape does it. One that does not is checked at each poll. */
const GATEWAY_INTERVAL_MS = 30_000;
const WINDOW_MS = 300_000;

export interface OwnFactsOptions {
  readonly clock: Pick<Clock, 'now'>;
  readonly server: LocalServer;
  readonly pi: Pi;
  readonly exits: UncleanExits;
  readonly gateway: string | null;
  readonly sysRoot: string;
}

/** Null unless the process that has reported `metrics` still exists, and this agent can see it. */
function readMainThread(metrics: StatusMetrics): ProcessStat | null {
  const pid = metrics.get('pid');
  if (pid === null || metrics.get('pid_namespace') !== ownPidNamespace()) return null;
  const thread = readProcessStat(`${pid}/task/${pid}`);
  return thread?.startedAtTicks === metrics.get('process_start_ticks') ? thread : null;
}

export class OwnFacts {
  readonly #options: OwnFactsOptions;
  readonly #history = new ServerHistory();
  readonly #starvation = new Starvation();
  readonly #underVoltages = new Counter(WINDOW_MS);
  readonly #socketDrops = new Counter(WINDOW_MS);
  #socketReadAtMs = -Infinity;
  #observed: ServerStatus | null = null;
  #hasReadOnlyNotice = false;
  #isGatewayDown = false;
  #gatewayDueAtMs = 0;
  #gatewayRequest: Promise<StatusMetrics | null> | null = null;

  constructor(options: OwnFactsOptions) {
    this.#options = options;
  }

  /** Call this after each poll, with this node's injected faults. */
  observe(faults: readonly FaultView[]): void {
    const { clock, server, pi, exits } = this.#options;
    const nowMs = clock.now();
    if (!server.isResponsive && faults.some(({ kind }) => kind === 'kill')) exits.excuse();
    if (faults.some(({ kind }) => kind === 'pause')) this.#starvation.end();
    else if (!server.isResponsive) this.#starvation.observe(readMainThread(server.recent.latest), nowMs);
    else if ((server.recent.latest.get('loop_lag_ms') ?? 0) < LIMITS.loopLagMs) this.#starvation.end();
    if (nowMs >= this.#gatewayDueAtMs) void this.readGateway();
    const [underVoltage] = pi.health.throttled;
    if (underVoltage !== undefined) this.#underVoltages.observe(underVoltage.times, nowMs);
    this.#observeStatus(nowMs);
  }

  #observeStatus(nowMs: number): void {
    const { server, exits } = this.#options;
    if (server.status === null || server.status === this.#observed) return;
    this.#observed = server.status;
    this.#hasReadOnlyNotice = false;
    this.#history.observe(server.status, nowMs);
    exits.observe(server.recent.latest, server.status.uptimeMs);
  }

  /** Call this when the server has said that it cannot start on its disk. That holds until it responds again. */
  noteReadOnlyDisk(): void {
    this.#hasReadOnlyNotice = true;
  }

  get isDiskReadOnly(): boolean {
    const { server, pi } = this.#options;
    return isDiskReadOnly(
      server.recent.latest,
      server.isResponsive,
      this.#hasReadOnlyNotice || pi.isDataMountReadOnly,
    );
  }

  /** The gateway's metrics: null if it does not respond, and undefined if the node has none. */
  async readGateway(): Promise<StatusMetrics | null | undefined> {
    const { clock, gateway } = this.#options;
    this.#gatewayDueAtMs = Infinity;
    if (gateway === null) return undefined;
    this.#gatewayRequest ??= fetchGatewayMetrics(gateway).then((metrics) => {
      this.#gatewayRequest = null;
      this.#isGatewayDown = metrics === null;
      this.#gatewayDueAtMs = clock.now() + (metrics === null ? 0 : GATEWAY_INTERVAL_MS);
      return metrics;
    });
    return this.#gatewayRequest;
  }

  /** The datagrams that the kernel has dropped at the server's socket. Only a scrape or a reader has them counted. */
  async readSocketDrops(): Promise<number | null> {
    const { clock, server, sysRoot } = this.#options;
    const drops = await socketDrops(sysRoot, Number(server.address.split(':').at(-1)));
    if (drops !== null)
      this.#socketDrops.observe(drops, clock.now(), clock.now() - this.#socketReadAtMs < WINDOW_MS);
    this.#socketReadAtMs = clock.now();
    return drops;
  }

  get wallClockMs(): number {
    return Date.now();
  }

  read(): Pick<NodeReport, 'facts' | 'wallClockMs'> {
    const { clock, server, pi, exits } = this.#options;
    const nowMs = clock.now();
    // The first status after a restart arrives between two polls, and must not get the former run's history.
    this.#observeStatus(nowMs);
    const { info, throttled } = pi.health;
    const agent: AgentFacts = {
      ...this.#history.agent(nowMs),
      ...exits.facts(),
      isStarved: this.#starvation.isStarved(nowMs) || undefined,
      isDiskReadOnly: this.isDiskReadOnly || undefined,
      socketDropsPerSecond: this.#socketDrops.increase(nowMs - WINDOW_MS) / (WINDOW_MS / 1_000) || undefined,
      hasUnderVoltage: throttled[0]?.now || this.#underVoltages.increase(nowMs - WINDOW_MS) > 0 || undefined,
      celsius: info === null ? undefined : (pi.celsius ?? undefined),
      isGatewayDown: this.#isGatewayDown || undefined,
    };
    const { status, isResponsive } = server;
    const running = isResponsive && status !== null && { server: this.#history.server(status, nowMs) };
    return { facts: { agent, ...running }, wallClockMs: this.wallClockMs };
  }
}
