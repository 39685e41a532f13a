/** Wires the agent's components to its HTTP routes. */

import { nodeClock } from '../core/node/clock.ts';
import { ownNames } from '../http/own-names.ts';
import type { AgentConfig } from './agent-config.ts';
import { HolderPauses } from './cluster/holder-pauses.ts';
import { LabBitFlip } from './cluster/lab-bit-flip.ts';
import { Recordings } from './cluster/recordings.ts';
import type { Watch } from './cluster/watch.ts';
import { ClusterFacts } from './cluster-facts.ts';
import { fetchRecipeMetrics } from './collectors/gateway.ts';
import type { LocalServer } from './collectors/local-server.ts';
import type { OtherAgents } from './collectors/other-agents.ts';
import type { OwnFacts } from './collectors/own-facts.ts';
import type { Pi } from './collectors/pi.ts';
import { RecipeCollector } from './collectors/recipe-metrics.ts';
import type { Recorder } from './collectors/recorder.ts';
import type { Units } from './collectors/units.ts';
import { GatewayProxy } from './console/gateway-proxy.ts';
import { Inventory } from './console/inventory.ts';
import type { NodeFaults } from './faults/node-faults.ts';
import { Authenticator } from './http/authenticator.ts';
import { takeLabCommand, takeLabFolder } from './lab-variable.ts';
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
  readonly own: OwnFacts;
  readonly pi: Pi;
  readonly units: Units;
}

export function agentRoutes(parts: AgentParts): ReturnType<typeof routes> {
  const { config, server, others, nodeFaults, recorder, watch } = parts;
  const { prometheus, grafana, gateway } = config;
  const inventory = new Inventory({ clock: nodeClock, watch, server, others, prometheus, grafana });
  const facts = new ClusterFacts({
    clock: nodeClock,
    watch,
    own: parts.own,
    verdicts: new Verdicts(nodeClock, inventory),
    recipes: gateway === null ? null : new RecipeCollector(nodeClock, () => fetchRecipeMetrics(gateway)),
    prometheus,
  });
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
    bitFlip: new LabBitFlip({
      labFolder: takeLabFolder(),
      keyFile: config.keyFile,
      view: () => watch.view(),
    }),
    recordings: new Recordings({
      clock: nodeClock,
      local: () => recorder.read(),
      others: () => others.latestReports,
    }),
    events: new Events(watch, nodeClock, takeLabCommand(), (view) => facts.withProblems(view)),
    authenticator: new Authenticator(config.token, nodeClock, config.retiringToken),
    isOwnName: ownNames({
      node: config.node,
      addresses: [config.listen, config.server, ...config.agents],
      extraNames: config.hostNames,
    }),
    allowsHttpSignIn: config.allowsHttpSignIn,
    inventory,
    facts,
    gateway: new GatewayProxy(config.consoleGateway),
    metrics: scraper(parts, facts),
    console: consolePage,
    playground: playgroundPage,
  });
}

/** Returns the handler for Prometheus scrapes. */
function scraper({ config, server, faultValues, watch, own, pi, units }: AgentParts, facts: ClusterFacts) {
  const metrics = new MetricsExport((): Labels => {
    const { node } = config;
    // Omit the label while the cluster name is unknown: an empty value would override Prometheus' target label.
    return server.status === null ? { node } : { cluster: server.status.cluster, node };
  });
  return async () => {
    const [services, gateway, socketDrops] = await Promise.all([
      facts.collectServices(),
      own.readGateway(),
      own.readSocketDrops(),
      pi.poll(),
      units.poll(),
    ]);
    const view = watch.view();
    const sample = buildSample({
      isResponsive: server.isResponsive,
      status: server.status,
      numbers: server.recent.latest,
      socketDrops,
      faults: faultValues.scrape(nodeClock.now()),
      scenario: watch.scenario,
      pi: pi.health,
      isDiskReadOnly: own.isDiskReadOnly,
      units: units.latest,
      view,
      problems: { node: config.node, facts: facts.of(view) },
      ...services,
      ...(gateway === undefined ? {} : { gateway }),
    });
    return { contentType: metrics.contentType, text: await metrics.text(sample) };
  };
}
