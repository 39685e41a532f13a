/**
 * Reads the facts from a server's status. They come from its metrics, which are codes and numbers, and never from its
 * sentence in `health`. A metric that a server does not report is no problem.
 */

import type { OtherServer, ServerStatus } from '../core/index.ts';
import { diskFacts } from './disk-facts.ts';
import type { LinkFacts, ServerFacts, TableFacts } from './facts.ts';
import { LIMITS } from './limits.ts';
import { tableUsage } from './table-usage.ts';

export type ReadMetric = (name: string) => number | null | undefined;

const SPACES = [undefined, 'low', 'full'] as const;

export const metricsOf =
  ({ metrics }: ServerStatus): ReadMetric =>
  (wanted) =>
    metrics.find(({ name }) => name === wanted)?.value;

/** An idle agent does this for each report, and indexing all metrics would be most of that work. */
function tablesOf(status: ServerStatus): TableFacts[] {
  const metrics = status.metrics.filter(({ name }) => name.startsWith('table_'));
  const usage = tableUsage({ servers: [{ address: '', status: { ...status, metrics }, problem: null }] });
  return usage.filter(({ used, limit }) => used > limit / 2);
}

/** The name of such a metric is `other_caller.RELATION.NODE.ADDRESS`. */
function otherCallersOf({ metrics }: ServerStatus): OtherServer[] | undefined {
  const callers = metrics
    .filter(({ name }) => name.startsWith('other_caller.'))
    .map(({ name }) => {
      const [, relation, node, ...address] = name.split('.');
      return { node, address: address.join('.'), relation } as OtherServer;
    });
  return callers.length === 0 ? undefined : callers;
}

export function serverFacts(status: ServerStatus, metric = metricsOf(status)): ServerFacts {
  const { node, leader, term, uptimeMs } = status;
  const peers = status.members.filter(({ id }) => id !== node);
  const links = peers.map(
    ({ id }): LinkFacts => ({
      peer: id,
      silentMs: Math.round(metric(`peer_silent_ms.${id}`) ?? Math.max(uptimeMs, LIMITS.silence.heardMs)),
      hasOtherKey: metric(`peer_other_key.${id}`) === 1 || undefined,
      peakRoundTripMs: metric(`peer_round_trip_ms.${id}`) ?? undefined,
    }),
  );
  return {
    leader,
    term,
    upMs: Math.round(uptimeMs),
    links,
    unreachable: leader === node ? peers.flatMap(({ id, reachable }) => (reachable ? [] : id)) : undefined,
    isNotServing: metric('not_serving') === 1 || undefined,
    isDiskReadOnly: metric('disk_read_only') === 1 || undefined,
    space: SPACES[metric('disk_space_state') ?? 0],
    diskStalledMs: Math.round(metric('disk_stalled_ms') ?? 0) || undefined,
    disk:
      metric('damaged_records') || metric('damaged_files') || metric('disk_repairs')
        ? diskFacts(status)
        : undefined,
    tables: tablesOf(status),
    otherCallers: otherCallersOf(status),
  };
}
