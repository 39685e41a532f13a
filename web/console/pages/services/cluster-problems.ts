// Names the servers and links that need attention, and the injected faults that may explain them.

import type { ClusterView, LinkView } from '../../../../agent/api.ts';
import { requestedFaults } from '../../../../agent/faults/as-requested.ts';
import { describeFault } from '../../../../agent/faults/describe.ts';
import { titleOf } from '../../../../service-manager/records/names.ts';
import { backupProblems } from '../../../../service-manager/status/backups.ts';
import { describeOtherServers } from '../../../../service-manager/status/other-servers.ts';
import { adviseOnReadOnlyNode, remedyForHealth } from '../../../../service-manager/status/remedies.ts';
import type { ServiceRow } from '../../../../service-manager/status/rows.ts';
import { rowOf, type Verdict } from '../../../../service-manager/status/verdicts.ts';
import { isQueueOf } from '../../../../service-manager/status/worker-rows.ts';
import { formatDuration, formatSpan, percent } from '../../format.ts';
import { healthProblem, isStopped, serverState, summarize } from '../../panels/summary.ts';

/** The Cluster dashboard has the same limit. */
const SLOW_MS = 50;
/** Loss is measured over a few seconds, in which a quiet link carries only some dozen datagrams. */
const LOSSY = 0.05;

export interface ClusterProblem {
  readonly level: 'failure' | 'warning' | 'injected';
  readonly text: string;
  /** What to do. Its further lines are commands. */
  readonly remedy?: string;
}

const sentence = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

type Direction = readonly [from: string, to: string, value: number];

/** Joins the two directions of a link if both are in `links`, with the higher of their values. */
function byLink(links: readonly Direction[]): [string, number][] {
  return links.flatMap(([from, to, value]): [string, number][] => {
    const back = links.find(([a, b]) => a === to && b === from);
    if (back === undefined) return [[`${from} → ${to}`, value]];
    return from < to ? [[`${from} ↔ ${to}`, Math.max(value, back[2])]] : [];
  });
}

/** Names each node whose links are all in `bad`, with the lowest of their values, and then the other links. */
function byPlace(links: readonly LinkView[], bad: readonly Direction[]): [string, number][] {
  const nodes = [...new Set(links.flatMap(({ from, to }) => [from, to]))].flatMap(
    (id): [string, number][] => {
      const peers = new Set(links.flatMap(({ from, to }) => (from === id ? to : to === id ? from : [])));
      const own = bad.filter(([from, to]) => from === id || to === id);
      const areAllBad = [...peers].every((peer) => own.some(([from, to]) => from === peer || to === peer));
      // A node's only link could as well be bad because of the other end.
      return peers.size > 1 && areAllBad ? [[id, Math.min(...own.map(([, , value]) => value))]] : [];
    },
  );
  const others = bad.filter(([from, to]) => !nodes.some(([id]) => id === from || id === to));
  return [
    ...nodes.map(([id, value]): [string, number] => [`Every link of ${id}`, value]),
    ...byLink(others).map(([link, value]): [string, number] => [`Link ${link}`, value]),
  ];
}

export function clusterProblems(view: ClusterView): ClusterProblem[] {
  const failure = (text: string): ClusterProblem => ({ level: 'failure', text });
  const warning = (text: string): ClusterProblem => ({ level: 'warning', text });
  const stopped = view.nodes.filter((node) => isStopped(serverState(view, node)));
  const links = view.links.filter(({ from, to }) => !stopped.some(({ id }) => id === from || id === to));
  // `reachable` says whether `from` hears `to`.
  const cut = links.filter(({ reachable }) => !reachable);
  const measured = (value: (link: LinkView) => number | null, limit: number) =>
    byPlace(
      links,
      links
        .filter(({ from, to }) => !cut.some((link) => link.from === to && link.to === from))
        .map((link) => [link.from, link.to, value(link) ?? 0] as const)
        .filter(([, , amount]) => amount >= limit),
    );
  const { tone, headline, details } = summarize(view);
  const advised = (level: typeof failure) => (advice: { text: string; remedy: string }) => ({
    ...level(sentence(advice.text)),
    remedy: sentence(advice.remedy),
  });
  return [
    ...describeOtherServers(view.otherServers ?? []).map(advised(failure)),
    ...(tone === 'bad' ? [failure(`${headline}. ${details}`)] : []),
    ...stopped.map((node) =>
      node.isDiskReadOnly
        ? advised(failure)(adviseOnReadOnlyNode(node.id))
        : failure(`Node ${node.id} is ${serverState(view, node)}`),
    ),
    ...byPlace(
      links,
      cut.map(({ from, to }) => [to, from, 0]),
    ).map(([link]) => failure(`${link} is cut`)),
    ...measured(({ roundTripMs }) => roundTripMs, SLOW_MS).map(([link, ms]) =>
      warning(`${link} is slow: a round trip takes ${formatDuration(ms)}`),
    ),
    ...measured(({ loss }) => loss, LOSSY).map(([link, loss]) =>
      warning(`${link} loses ${percent(loss)} of its packets`),
    ),
    ...view.nodes.flatMap((node) => {
      const problem = stopped.includes(node) ? null : healthProblem(view, node);
      // A cut link or the missing leader is the cause of these two, and is listed already.
      const isListed = problem === 'unreachable' || node.health === 'no leader';
      if (problem === null || isListed) return [];
      const text = `Node ${node.id}: ${problem}`;
      const isInjected = view.faults.some((fault) => fault.node === node.id && fault.kind === 'full-disk');
      const remedy = isInjected ? null : remedyForHealth(node.id, problem);
      return remedy === null
        ? warning(text)
        : advised(node.isDiskReadOnly ? failure : warning)({ text, remedy });
    }),
    ...(view.backups ? backupProblems(view.backups, formatSpan) : []).map(advised(warning)),
    ...requestedFaults(view).map((fault) => ({ level: 'injected' as const, text: describeFault(fault) })),
  ];
}

/** What does not pass by itself, and what no diagram shows: the servers' problems that have a remedy, and the services'. Failures come first. */
export function problemsWithRemedies(
  view: ClusterView,
  rows: readonly ServiceRow[],
  verdicts: readonly Verdict[] = [],
): ClusterProblem[] {
  // The rows lack what only the gateway knows, and the verdicts lack the texts.
  const byName = new Map(
    rows.map((row) => {
      const { name } =
        verdicts.find((verdict) => row.kind === 'queue' && isQueueOf(verdict, row.name)) ?? row;
      return [`${row.kind} ${name}`, { ...row, name }];
    }),
  );
  for (const verdict of verdicts) {
    const key = `${verdict.kind} ${verdict.name}`;
    if (![verdict.state, 'unknown'].includes(byName.get(key)?.state ?? '')) byName.set(key, rowOf(verdict));
  }
  const ofServices = [...byName.values()].flatMap((row): ClusterProblem[] => {
    const { kind, state, level, problems, remedy = 'the Services page has the details' } = row;
    if (level === 'ok' || (state === 'unknown' && row.remedy === undefined)) return [];
    // Without a majority, the address is gone, although its row cannot say so.
    const isGone = state === 'unknown';
    const text = `${sentence(kind)} ${titleOf(row)}: ${[...(isGone ? [] : [state]), ...problems].join('; ')}`;
    return [{ level: isGone || level === 'failure' ? 'failure' : 'warning', text, remedy: sentence(remedy) }];
  });
  return [...clusterProblems(view).filter(({ remedy }) => remedy !== undefined), ...ofServices].toSorted(
    (a, b) => Number(b.level === 'failure') - Number(a.level === 'failure'),
  );
}
