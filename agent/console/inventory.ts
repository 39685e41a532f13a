/** Assembles the responses for the console's Services, Nodes and Locks pages, with the agent's observer rights. */

import { BrambleError, type Client, type Clock, type LockInfo } from 'bramble';
import { paced } from '../../http/paced.ts';
import { lockOf, serviceOfLock } from '../../service-manager/records/names.ts';
import type { NodeFacts } from '../../service-manager/status/facts.ts';
import { lockFacts } from '../../service-manager/status/read.ts';
import { FRESH_MS } from '../cluster/view.ts';
import type { Watch } from '../cluster/watch.ts';
import type { LocalServer } from '../collectors/local-server.ts';
import { lockView } from '../collectors/lock-views.ts';
import type { OtherAgents } from '../collectors/other-agents.ts';
import { LOCKS_PER_PAGE, type LockPage, type NodesView, type ServicesView } from '../console-api.ts';
import { ApiProblem, badRequest } from '../http/problem.ts';
import { fetchAlerts, lacksRules } from './alerts.ts';
import type { WebAddress } from './web-address.ts';

const LOCKS_VALID_MS = 500;
const LOGS_VALID_MS = 15_000;
const ALERTS_VALID_MS = 5_000;
/** The most holders, and the most waiters, that are listed for one lock. */
const PARTIES_MAX = 1_000;

export interface InventoryOptions {
  readonly clock: Clock;
  readonly watch: Watch;
  readonly server: LocalServer;
  readonly others: OtherAgents;
  readonly prometheus: WebAddress | null;
  readonly grafana: string | null;
}

export class Inventory {
  readonly #options: InventoryOptions;
  readonly #locks: () => Promise<readonly LockInfo[] | BrambleError>;
  readonly #refreshRecordBytes: () => Promise<void>;
  readonly #alerts: () => Promise<Pick<NodesView, 'alerts' | 'lacksRules'>>;
  #recordBytes: number | null = null;

  constructor(options: InventoryOptions) {
    const { clock, watch, prometheus } = options;
    this.#options = options;
    this.#locks = paced(clock, LOCKS_VALID_MS, () => this.#read((client) => client.locks.list()));
    this.#refreshRecordBytes = paced(clock, LOGS_VALID_MS, async () => {
      const logs = await this.#read((client) => client.logs.list());
      if (!(logs instanceof BrambleError))
        this.#recordBytes = logs.reduce((sum, { bytes }) => sum + bytes, 0);
    });
    this.#alerts = paced(clock, ALERTS_VALID_MS, async () => {
      if (prometheus === null) return { alerts: null };
      const { cluster } = watch.view();
      const alerts = await fetchAlerts(prometheus, cluster);
      const isBlind = alerts.length === 0 && (await lacksRules(prometheus, cluster));
      return isBlind ? { alerts, lacksRules: true as const } : { alerts };
    });
  }

  async #read<T>(read: (client: Client) => Promise<T>): Promise<T | BrambleError> {
    const { server, watch } = this.#options;
    try {
      return await read(await server.clusterClient(watch.view().nodes.map(({ address }) => address)));
    } catch (error) {
      if (error instanceof BrambleError) return error;
      throw error;
    }
  }

  async nodes(): Promise<NodesView> {
    const { watch, others, grafana } = this.#options;
    // Do not wait: without a leader the read would time out, and that is when the Nodes page matters most.
    this.#refreshRecordBytes().catch(() => {});
    const alerts = await this.#alerts();
    const fresh = others.latestReports.filter(({ msAgo }) => msAgo < FRESH_MS).map(({ report }) => report);
    const vitals = [watch.report(), ...fresh].flatMap((report) =>
      report.vitals === undefined ? [] : [[report.node.id, report.vitals] as const],
    );
    return { vitals: Object.fromEntries(vitals), recordBytes: this.#recordBytes, ...alerts, grafana };
  }

  /** `names` are further locks to include. */
  async services(names: readonly string[] = []): Promise<ServicesView> {
    const { server, watch, others, clock } = this.#options;
    const all = watch.view().leader === null ? null : await this.#locks();
    const reports = [{ report: watch.report(), msAgo: 0 }, ...others.latestReports];
    const nodes = watch.view().nodes.map(({ id, address, heardMsAgo }): NodeFacts => {
      const { report, msAgo = FRESH_MS } = reports.find(({ report }) => report.node.id === id) ?? {};
      const isFresh = msAgo < FRESH_MS;
      const units = (report?.units ?? []).map((unit) =>
        isFresh
          ? unit
          : {
              kind: unit.kind,
              name: unit.name,
              alias: unit.alias,
              state: 'unknown' as const,
              reason: null,
              hasAddress: false,
            },
      );
      const isDown = !isFresh && (heardMsAgo ?? FRESH_MS) >= FRESH_MS;
      return {
        id,
        address,
        hostName: report?.hostName,
        isDown,
        units,
        workers: report?.workers,
        ...(isDown && report && { silentMs: Math.min(msAgo, heardMsAgo ?? msAgo) }),
        ...(isFresh && report?.failedWorkers && { failedWorkers: report.failedWorkers }),
      };
    });
    const { clusterId } = watch.view();
    if (all === null || all instanceof BrambleError) return { clusterId, nodes, locks: null };
    const wanted = new Set([...names, ...nodes.flatMap(({ units }) => units.map(lockOf))]);
    const locks = all
      .filter(({ lock }) => wanted.has(lock) || serviceOfLock(lock).kind === 'address')
      .map(lockFacts)
      .map((lock) => ({ ...lock, age: lock.holder && server.tokenAges.of(lock.holder.token, clock.now()) }));
    return { clusterId, nodes, locks };
  }

  async locks(query: URLSearchParams): Promise<LockPage> {
    const { server, watch, clock } = this.#options;
    const wanted = (query.get('contains') ?? '').toLowerCase();
    const skip = Number(query.get('skip') ?? 0);
    if (!Number.isSafeInteger(skip) || skip < 0) throw badRequest('skip must be a whole number from 0');
    const all = watch.view().leader === null ? null : await this.#locks();
    if (all === null || all instanceof BrambleError)
      throw new ApiProblem(503, 'no-locks', all?.message ?? 'Cannot list the locks: there is no leader');
    const matches = (name = ''): boolean => name.toLowerCase().includes(wanted);
    const found = all.filter(
      ({ lock, grants, waiters }) =>
        matches(lock) || [...grants, ...waiters].some(({ client }) => matches(client)),
    );
    const locks = found.slice(skip, skip + LOCKS_PER_PAGE).map((info) => {
      const view = lockView({ ...info, grants: info.grants.slice(0, PARTIES_MAX) }, PARTIES_MAX);
      const holders = view.holders.map((holder) => ({
        ...holder,
        age: server.tokenAges.of(holder.token, clock.now()),
      }));
      return { ...view, holders, queue: watch.waiterAges.observe(view, clock.now()) };
    });
    return { total: found.length, locks };
  }
}
