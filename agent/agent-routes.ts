/** Wires the agent's components to its HTTP routes. */

import { nodeClock } from '../core/node/clock.ts';
import { ownNames } from '../http/own-names.ts';
import type { Verdict } from '../service-manager/status/verdicts.ts';
import type { AgentConfig } from './agent-config.ts';
import { HolderPauses } from './cluster/holder-pauses.ts';
import { Recordings } from './cluster/recordings.ts';
import type { Watch } from './cluster/watch.ts';
import { fetchGatewayMetrics, fetchRecipeMetrics } from './collectors/gateway.ts';
import type { LocalServer } from './collectors/local-server.ts';
import type { OtherAgents } from './collectors/other-agents.ts';
import type { Pi } from './collectors/pi.ts';
import { RecipeCollector, type RecipeMetrics } from './collectors/recipe-metrics.ts';
import type { Recorder } from './collectors/recorder.ts';
import { socketDrops } from './collectors/socket-drops.ts';
import type { Units } from './collectors/units.ts';
import { GatewayProxy } from './console/gateway-proxy.ts';
import { Inventory } from './console/inventory.ts';
import type { NodeFaults } from './faults/node-faults.ts';
import { Authenticator } from './http/authenticator.ts';
import { takeLabCommand } from './lab-variable.ts';
import { MetricsExport } from './metrics/export.ts';
import type { FaultValues } from './metrics/fault-values.ts';
import { buildSample, type Labels } from './metrics/sample.ts';
import { Verdicts } from './metrics/verdicts.ts';
import { consolePage, playgroundPage } from './pages/pages.ts';
import { Events } from './routes/events.ts';
import { routes } from './routes/routes.ts';

export interface AgentParts {
  readonly config: AgentConfig;
  readonly server: LocalServer;
  readonly others: OtherAgents;
  readonly nodeFaults: NodeFaults;
  readonly faultValues: FaultValues;
  readonly recorder: Recorder;
  readonly watch: Watch;
  readonly pi: Pi;
  readonly units: Units;
}

export function agentRoutes(parts: AgentParts): ReturnType<typeof routes> {
  const { config, server, others, nodeFaults, recorder, watch } = parts;
  const { prometheus, grafana } = config;
  const inventory = new Inventory({ clock: nodeClock, watch, server, others, prometheus, grafana });
  const collect = serviceCollector(parts, inventory);
  return routes({
    watch,
    nodeFaults,
    holderPauses: new HolderPauses({
      clock: nodeClock,
      secret: config.token,
      hasLeader: () => watch.view().leader !== null,
      localScenario: () => watch.scenario,
      others: () =>
        others.latestReports.flatMap(({ report: { node, scenario } }) =>
          node.agent === null ? [] : [{ node: node.id, url: node.agent, scenario }],
        ),
    }),
    recordings: new Recordings({
      clock: nodeClock,
      local: () => recorder.read(),
      others: () => others.latestReports,
    }),
    events: new Events(watch, nodeClock, takeLabCommand()),
    authenticator: new Authenticator(config.token, nodeClock),
    isOwnName: ownNames({
      node: config.node,
      addresses: [config.listen, config.server, ...config.agents],
      extraNames: config.hostNames,
    }),
    allowsHttpSignIn: config.allowsHttpSignIn,
    inventory,
    verdicts: async () => (await collect()).verdicts,
    gateway: new GatewayProxy(config.consoleGateway),
    metrics: scraper(parts, collect),
    console: consolePage,
    playground: playgroundPage,
  });
}

type CollectServices = () => Promise<{ recipes: RecipeMetrics | null; verdicts: readonly Verdict[] }>;

function serviceCollector({ config: { gateway }, watch }: AgentParts, inventory: Inventory): CollectServices {
  const collector =
    gateway === null ? null : new RecipeCollector(nodeClock, () => fetchRecipeMetrics(gateway));
  const verdicts = new Verdicts(nodeClock, inventory);
  return async () => {
    const recipes = (await collector?.collect()) ?? null;
    return {
      recipes,
      verdicts: await verdicts.collect(recipes?.services ?? null, watch.view().hasUnits === true),
    };
  };
}

/** Returns the handler for Prometheus scrapes. */
function scraper({ config, server, faultValues, watch, pi, units }: AgentParts, collect: CollectServices) {
  const metrics = new MetricsExport((): Labels => {
    const { node } = config;
    // Omit the label while the cluster name is unknown: an empty value would override Prometheus' target label.
    return server.status === null ? { node } : { cluster: server.status.cluster, node };
  });
  const { gateway } = config;
  return async () => {
    const gatewayMetrics = gateway === null ? undefined : fetchGatewayMetrics(gateway);
    const services = collect();
    await Promise.all([pi.poll(), units.poll()]);
    const sample = buildSample({
      isResponsive: server.isResponsive,
      status: server.status,
      numbers: server.recent.latest,
      socketDrops: await socketDrops(config.sysRoot, Number(config.server.split(':').at(-1))),
      faults: faultValues.scrape(nodeClock.now()),
      scenario: watch.scenario,
      pi: pi.health,
      isDiskReadOnly: watch.report().node.isDiskReadOnly === true,
      units: units.latest,
      view: watch.view(),
      ...(await services),
      ...(gatewayMetrics === undefined ? {} : { gateway: await gatewayMetrics }),
    });
    return { contentType: metrics.contentType, text: await metrics.text(sample) };
  };
}
