/**
 * Assembles the facts from which problems/ decides what is wrong. It does so only for a reader or a scrape, so that an
 * idle agent has no such work.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from 'bramble';
import { paced } from '../http/paced.ts';
import type { Facts, MonitoringFacts } from '../problems/facts.ts';
import { findProblems } from '../problems/find.ts';
import type { ClusterView, TimedView } from './api.ts';
import type { Watch } from './cluster/watch.ts';
import type { OwnFacts } from './collectors/own-facts.ts';
import type { RecipeCollector, RecipeMetrics } from './collectors/recipe-metrics.ts';
import { fetchMonitoring } from './console/monitoring.ts';
import type { WebAddress } from './console/web-address.ts';
import { labelsOf } from './metrics/fault-values.ts';
import type { Verdicts } from './metrics/verdicts.ts';

const REFRESH_VALID_MS = 2_000;
/** A command waits 1.5 s for its agent. */
const REFRESH_WAIT_MS_MAX = 800;
/** A dead monitoring host shows only as a timeout, for which no command could wait. */
const MONITORING_INTERVAL_MS = 30_000;

export interface ClusterFactsOptions {
  readonly clock: Clock;
  readonly watch: Watch;
  readonly own: OwnFacts;
  readonly verdicts: Verdicts;
  /** Null without a gateway. */
  readonly recipes: RecipeCollector | null;
  readonly prometheus: WebAddress | null;
}

export class ClusterFacts {
  readonly #options: ClusterFactsOptions;
  readonly #refreshMonitoring: () => Promise<void>;
  readonly #refreshNode: () => Promise<unknown>;
  #monitoring: MonitoringFacts | undefined;
  #shown: { readonly of: TimedView; readonly view: TimedView } | null = null;

  constructor(options: ClusterFactsOptions) {
    const { clock, watch, own, prometheus } = options;
    this.#options = options;
    this.#refreshMonitoring = paced(clock, REFRESH_VALID_MS, async () => {
      const { cluster } = watch.report();
      if (prometheus !== null && cluster !== '')
        this.#monitoring = await fetchMonitoring(prometheus, cluster);
    });
    this.#refreshNode = paced(clock, REFRESH_VALID_MS, () =>
      Promise.all([this.collectServices(), own.readGateway(), own.readSocketDrops()]),
    );
    if (prometheus !== null) setInterval(this.#refreshMonitoring, MONITORING_INTERVAL_MS).unref();
  }

  async collectServices() {
    const { watch, recipes: collector, verdicts } = this.#options;
    const recipes: RecipeMetrics | null = (await collector?.collect()) ?? null;
    return {
      recipes,
      verdicts: await verdicts.collect(recipes?.services ?? null, watch.view().hasUnits === true),
    };
  }

  /** Never rejects: a source that fails leaves its facts unknown. */
  #refresh(): Promise<unknown> {
    return Promise.allSettled([this.#refreshNode(), this.#refreshMonitoring()]);
  }

  of(view: ClusterView): Facts {
    const { watch, verdicts } = this.#options;
    const { cluster, leader, writeStallMs, backups, otherServers } = view;
    const nodes = watch.nodeFacts(view);
    const { services = [], unsavedFolders } = verdicts.facts(leader === null);
    // The gateway finds a job overdue by this node's clock.
    const isAhead = nodes.some(({ id, clock }) => id === view.node && (clock?.aheadMs ?? 0) > 0);
    return {
      cluster,
      leader,
      writeStallMs,
      nodes,
      services: services.filter(({ state }) => !(isAhead && state === 'overdue')),
      unsavedFolders,
      backups,
      otherServers,
      faults: view.faults.map((fault) => ({
        node: fault.node,
        kind: fault.kind,
        peer: labelsOf(fault).peer,
        expiresInMs: fault.expiresInMs,
      })),
      monitoring: this.#monitoring,
    };
  }

  /** Adds the problems that are known now, and starts a refresh for the next view. All consoles share the result. */
  withProblems(view: TimedView): TimedView {
    void this.#refresh();
    if (this.#shown?.of !== view)
      this.#shown = { of: view, view: { ...view, problems: findProblems(this.of(view)) } };
    return this.#shown.view;
  }

  /** The view for a command, which reads it only once. */
  async viewWithFacts(): Promise<TimedView> {
    await Promise.race([this.#refresh(), sleep(REFRESH_WAIT_MS_MAX, null, { ref: false })]);
    const view = this.#options.watch.view();
    const facts = this.of(view);
    return { ...view, facts, problems: findProblems(facts) };
  }
}
