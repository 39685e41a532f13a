/** Remembers the last minutes of the local server, for the facts that one status cannot give. No IO. */

import type { ServerStatus } from 'bramble';
import { REQUEST_TIMEOUT_MS } from '../../core/base/timeouts.ts';
import type { AgentFacts, ServerFacts } from '../../problems/facts.ts';
import { LIMITS } from '../../problems/limits.ts';
import { isDiskBusy } from '../../problems/rules/nodes.ts';
import { serverFacts } from '../../problems/server-facts.ts';
import { Counter, Gauge } from './counter.ts';
import { BURST_MS, LinkHistory, PARTITIONED_MS } from './link-history.ts';
import { StatusMetrics } from './status-metrics.ts';

const MINUTE_MS = 60_000;

/** Each counter with its metric, and with the minutes for which it is kept. */
const COUNTERS = {
  syncs: ['fsync_ms.count', 5],
  syncMs: ['fsync_ms.sum', 1],
  fastSyncs: [`fsync_ms.le.${LIMITS.disk.slowMs}`, 1],
  syncsTo300: ['fsync_ms.le.300', 5],
  syncsTo1000: ['fsync_ms.le.1000', 5],
  requests: ['request_ms.count', 1],
  requestsInTime: [`request_ms.le.${REQUEST_TIMEOUT_MS}`, 1],
  repeats: ['repeated.answered', 1],
  otherKey: ['datagrams_refused.seal', 1],
  otherKeyClass: ['datagrams_refused.class', 1],
  internalErrors: ['internal-errors', 5],
  leaderChanges: ['leader_changes', 15],
} as const;
type CounterName = keyof typeof COUNTERS;

export class ServerHistory {
  readonly #counters = Object.fromEntries(
    Object.entries(COUNTERS).map(([name, [, minutes]]) => [name, new Counter(minutes * MINUTE_MS)]),
  ) as Record<CounterName, Counter>;
  readonly #links = new Map<string, LinkHistory>();
  readonly #lagsMs = new Gauge(30_000);
  readonly #stallsMs = new Gauge(30_000);
  #latest: { readonly status: ServerStatus; readonly atMs: number } | null = null;
  #upSinceMs = 0;
  #hasSeenLeader = false;

  observe(status: ServerStatus, nowMs: number): void {
    const previous = this.#latest;
    this.#latest = { status, atMs: nowMs };
    const metrics = StatusMetrics.of(status);
    const hasRestarted = previous !== null && status.uptimeMs < previous.status.uptimeMs;
    const followsOutage =
      hasRestarted || (previous !== null && nowMs - previous.atMs > PARTITIONED_MS + 1_000);
    if (previous === null) this.#upSinceMs = nowMs - status.uptimeMs;
    if (followsOutage) this.#upSinceMs = nowMs;
    // A server that has just started counts the present leader as a change.
    const hadLeader = !hasRestarted && this.#hasSeenLeader;
    this.#hasSeenLeader = hadLeader || status.leader !== null;
    for (const name in COUNTERS) {
      const value = metrics.get(COUNTERS[name as CounterName][0]) ?? 0;
      this.#counters[name as CounterName].observe(
        value,
        nowMs,
        name === 'leaderChanges' ? hadLeader : !hasRestarted,
      );
    }
    this.#lagsMs.observe(metrics.get('loop_lag_ms') ?? 0, nowMs);
    const stalledMs = metrics.get('disk_stalled_ms') ?? 0;
    if (isDiskBusy({ diskStalledMs: stalledMs })) this.#stallsMs.observe(stalledMs, nowMs);
    for (const { id } of status.members) {
      if (id === status.node) continue;
      if (!this.#links.has(id)) this.#links.set(id, new LinkHistory(id));
      this.#links.get(id)?.observe(metrics, nowMs, followsOutage);
    }
    if (this.#links.size >= status.members.length)
      for (const id of this.#links.keys())
        if (!status.members.some((member) => member.id === id)) this.#links.delete(id);
  }

  /** The facts of `status`, which is the latest one. */
  server(status: ServerStatus, nowMs: number): ServerFacts {
    const metrics = StatusMetrics.of(status);
    const facts = serverFacts(status, (name) => metrics.get(name));
    const { links, diskStalledMs = 0 } = facts;
    // A disk stays stalled if one long operation follows another.
    const longestMs = isDiskBusy(facts) ? Math.max(...this.#stallsMs.values(nowMs - 30_000)) : 0;
    return {
      ...facts,
      upMs: Math.round(nowMs - this.#upSinceMs),
      links: links.map((link) => this.#links.get(link.peer)?.facts(link, nowMs) ?? link),
      diskStalledMs: Math.round(Math.max(longestMs, diskStalledMs)) || undefined,
    };
  }

  /** Omits what is 0, so that the reports of a healthy node stay short. */
  agent(nowMs: number): AgentFacts {
    const within = (ms: number, name: CounterName): number => this.#counters[name].increase(nowMs - ms);
    const metrics = StatusMetrics.of(this.#latest?.status ?? null);
    const hasPending = (metrics.get('last_index') ?? 0) > (metrics.get('commit_index') ?? 0);
    const areOnlyLate =
      within(30_000, 'requests') > within(30_000, 'requestsInTime') && within(15_000, 'requestsInTime') === 0;
    const repeats = within(20_000, 'repeats');
    const areRepeatsSteady =
      repeats >= 20 * LIMITS.repeats.perSecond && this.#counters.repeats.spanMs(nowMs - 20_000) >= BURST_MS;
    const lagsMs = this.#lagsMs.values(nowMs - 30_000, 15_000).sort((a, b) => a - b);
    return {
      loopLagMs: Math.round(lagsMs[Math.floor(lagsMs.length / 3)] ?? 0) || undefined,
      slowSyncs: within(30_000, 'syncs') - within(30_000, 'fastSyncs') || undefined,
      syncMs:
        within(15_000, 'syncs') > 0
          ? Math.round(within(15_000, 'syncMs') / within(15_000, 'syncs'))
          : undefined,
      syncP99Ms: syncP99Ms((name) => within(5 * MINUTE_MS, name)),
      areWritesLate: (hasPending && areOnlyLate) || undefined,
      repeatedShare: areRepeatsSteady ? repeats / (repeats + within(20_000, 'requests')) : undefined,
      refusesStrangers: within(15_000, 'otherKey') + within(15_000, 'otherKeyClass') > 0 || undefined,
      leaderChanges: within(15 * MINUTE_MS, 'leaderChanges'),
      internalErrors: within(5 * MINUTE_MS, 'internalErrors') || undefined,
    };
  }
}

/** Interpolates as histogram_quantile does, up to a second. With few writes, one or two slow syncs would decide it. */
function syncP99Ms(count: (name: CounterName) => number): number | undefined {
  const [all, to300, to1000] = [count('syncs'), count('syncsTo300'), count('syncsTo1000')];
  const rank = 0.99 * all;
  if (all - to300 <= 2 || rank <= to300) return undefined;
  return rank > to1000 ? 1_000 : Math.round(300 + (700 * (rank - to300)) / (to1000 - to300));
}
