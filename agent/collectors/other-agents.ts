/**
 * Polls the other agents for their reports over HTTP. Injected network faults never affect these requests, so the agent
 * still sees a node that is partitioned from its peers.
 *
 * Invariant: if a node's reports arrive out of order, the most recently requested one wins.
 */

import type { Clock } from 'bramble';
import { nodeClock } from '../../core/node/clock.ts';
import type { NodeReport } from '../api.ts';
import { byAddress, MISDIRECTED } from '../http/by-address.ts';
import { get } from '../http/get.ts';
import { readReport } from './node-report.ts';
import { acrossRestore } from './other-servers.ts';

export interface AgedReport {
  readonly report: NodeReport;
  /** Time since the report was received, or last known to be current. */
  readonly msAgo: number;
  /** How far that node's wall clock was ahead of this one's. */
  readonly aheadMs?: number;
}

const RESPONSE_TIMEOUT_MS = 1_000;

interface ReceivedReport {
  readonly report: NodeReport;
  readonly at: number;
  readonly aheadMs?: number;
  /** Sequence number of the request, so that a late response cannot replace a newer one. */
  readonly sequence: number;
}

export class OtherAgents {
  readonly #ownNode: string;
  #urls: readonly string[];
  readonly #reports = new Map<string, ReceivedReport>();
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** The URLs whose latest poll succeeded. */
  readonly #responsive = new Set<string>();
  #lastSequence = 0;
  /** This agent's own URL, if the list contains it. */
  ownUrl: string | null = null;
  /** This node's latest report, while its server responds. */
  ownReport: NodeReport | null = null;

  /** `addresses` may contain this agent's own. */
  constructor(
    ownNode: string,
    addresses: readonly string[],
    { clock = nodeClock, timeoutMs = RESPONSE_TIMEOUT_MS } = {},
  ) {
    this.#timeoutMs = timeoutMs;
    this.#clock = clock;
    this.#ownNode = ownNode;
    this.#urls = addresses.map((address) => `http://${address}`);
  }

  /** `live` tells the other agents that a console is connected, so they poll faster too. `changed` ends their rest. */
  async poll(live: boolean, changed = false): Promise<void> {
    const query = live ? '?live=1' : changed ? '?changed=1' : '';
    await Promise.all(this.#urls.map((url) => this.#fetchReport(url, query)));
  }

  get responsiveNodes(): string[] {
    return [...this.#responsive].flatMap((url) => this.#reports.get(url)?.report.node.id ?? []);
  }

  get silentCount(): number {
    return this.#urls.filter((url) => url !== this.ownUrl && !this.#responsive.has(url)).length;
  }

  /** Whether every other agent has promised to notify this one of a change. */
  get willNotify(): boolean {
    const hasPromised = (url: string) => this.#reports.get(url)?.report.notifies?.includes(this.#ownNode);
    return this.#urls.every((url) => url === this.ownUrl || (this.#responsive.has(url) && hasPromised(url)));
  }

  /** Replaces a poll while `willNotify` holds. A report was current when the local server last heard from its node. */
  confirm(silentMs: (node: string) => number | null): void {
    for (const [url, received] of this.#reports) {
      const heardAt = this.#clock.now() - (silentMs(received.report.node.id) ?? 0);
      if (this.#responsive.has(url) && heardAt > received.at)
        this.#reports.set(url, { ...received, at: heardAt });
    }
  }

  /** Polls only agents that responded within `withinMs`, so the caller does not wait for an unresponsive one. */
  async pollResponsive(withinMs: number): Promise<void> {
    const since = this.#clock.now() - withinMs;
    const latestReports = [...this.#reports].filter(([, { at }]) => at >= since);
    await Promise.all(latestReports.map(([url]) => this.#fetchReport(url, '')));
  }

  async #fetchReport(url: string, query: string): Promise<void> {
    if (url === this.ownUrl) return;
    const sequence = ++this.#lastSequence;
    try {
      const response = await get(`${url}/api/node${query}`, this.#timeoutMs);
      if (response.status === MISDIRECTED) return await this.#useAddress(url);
      const report = await readReport(response);
      if (report.node.id === this.#ownNode) this.ownUrl = url;
      else if (sequence > (this.#reports.get(url)?.sequence ?? 0)) {
        const offset = report.wallClockMs === undefined ? {} : { aheadMs: report.wallClockMs - Date.now() };
        this.#reports.set(url, {
          report: withAgentUrl(report, url),
          at: this.#clock.now(),
          sequence,
          ...offset,
        });
        this.#responsive.add(url);
      }
    } catch {
      // The age of the last report already shows that the agent is unresponsive. An invalid response counts as none.
      this.#responsive.delete(url);
    }
  }

  /** If an agent refuses requests under its host name, later requests go to its numeric address. */
  async #useAddress(url: string): Promise<void> {
    this.#responsive.delete(url);
    const numericUrl = await byAddress(url);
    if (numericUrl !== null)
      this.#urls = this.#urls.map((candidate) => (candidate === url ? numericUrl : candidate));
  }

  /** Omits the nodes from the other side of a restore, whose terms and members would otherwise replace this cluster's. */
  get latestReports(): AgedReport[] {
    const own = this.ownReport;
    return this.allReports.filter(({ report }) => own === null || acrossRestore(report, own) === null);
  }

  get allReports(): AgedReport[] {
    const now = this.#clock.now();
    return [...this.#reports.values()].map(({ at, sequence: _, ...rest }) => ({ ...rest, msAgo: now - at }));
  }

  /** The base URL of a node's agent, or null. */
  urlOf(node: string): string | null {
    for (const [url, { report }] of this.#reports) if (report.node.id === node) return url;
    return null;
  }
}

/** Replaces the agent's URL with the one that reached it, because it may listen on a wildcard address. */
function withAgentUrl(report: NodeReport, url: string): NodeReport {
  return { ...report, node: { ...report.node, agent: url } };
}
