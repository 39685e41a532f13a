// The Nodes page: each node's health, the use of the cluster's limits, and firing alerts.

import { useMemo, useState } from 'preact/hooks';
import type { ClusterView, NodeView, NodeVitals } from '../../../../agent/api.ts';
import type { NodesView } from '../../../../agent/console-api.ts';
import { describeClusterBackups } from '../../../../problems/backups.ts';
import { formatBytes, formatCount, formatDuration, formatSpan, percent, withUnit } from '../../format.ts';
import { LogAligner } from '../../panels/log-range.ts';
import { isStopped, serverState } from '../../panels/server-state.ts';
import { describeLastSeen, healthOf, problemRows } from '../../problems.ts';
import { State, usePolled } from '../dated.tsx';
import { readAgent } from '../session.ts';
import { useView } from '../state.ts';
import { type Column, Table } from '../table.tsx';
import { Badge, Card, Problem } from '../widgets.tsx';
import { Charts } from './charts.tsx';

const POLL_INTERVAL_MS = 1_000;
const UNKNOWN = '–';
const TABLES_IN_BYTES = ['values', 'idempotency-keys'];
const TONES: Readonly<Record<string, string>> = {
  leader: 'accent',
  down: 'bad',
  paused: 'bad',
  candidate: 'warning',
  unknown: 'warning',
};

function columns(view: ClusterView, details: NodesView | undefined): Column<NodeView>[] {
  const isUp = (node: NodeView): boolean => !isStopped(serverState(view, node));
  const vital = (format: (vitals: NodeVitals) => string | null) => (node: NodeView) => {
    const vitals = details?.vitals[node.id];
    return (vitals && format(vitals)) ?? UNKNOWN;
  };
  const liveVital: typeof vital = (format) => (node) => (isUp(node) ? vital(format)(node) : UNKNOWN);
  const highestCommitIndex = Math.max(...view.nodes.map(({ commitIndex }) => commitIndex));
  const throttling = (node: NodeView) => {
    const conditions = details?.vitals[node.id]?.throttled;
    return conditions?.length ? (
      <Badge tone="bad">{conditions.join(', ')}</Badge>
    ) : conditions ? (
      'none'
    ) : (
      UNKNOWN
    );
  };
  return [
    {
      title: 'Node',
      cell: ({ id, address }) => (
        <>
          <strong>{id}</strong>
          <small class="soft">{address}</small>
        </>
      ),
    },
    {
      title: 'Role',
      cell: (node) => <State tone={TONES[serverState(view, node)] ?? ''}>{serverState(view, node)}</State>,
    },
    {
      title: 'Health',
      cell: (node) => {
        const { tone = '', text = UNKNOWN } = healthOf(view, node) ?? {};
        return (
          <>
            <State tone={tone}>{text}</State>
            {!isUp(node) && <small>{describeLastSeen(node)}</small>}
          </>
        );
      },
    },
    { title: 'Version', cell: vital(({ version }) => version) },
    { title: 'Uptime', kind: 'number', cell: liveVital(({ uptimeMs }) => formatSpan(uptimeMs)) },
    {
      title: 'Lag, entries',
      kind: 'number',
      // A server that runs without its agent keeps committing, but nobody reports its index.
      cell: (node) =>
        node.heardMsAgo === null || serverState(view, node) === 'unknown'
          ? UNKNOWN
          : formatCount(Math.max(0, highestCommitIndex - node.commitIndex)),
    },
    {
      title: 'Disk used',
      kind: 'number',
      cell: vital(({ stateBytes }) => formatBytes(stateBytes + (details?.recordBytes ?? 0))),
    },
    {
      title: 'Disk free',
      kind: 'number',
      cell: vital(({ freeBytes }) => (freeBytes === null ? null : formatBytes(freeBytes))),
    },
    {
      title: 'fsync',
      kind: 'number',
      cell: liveVital(({ fsyncMs }) => (fsyncMs === null ? 'idle' : formatDuration(fsyncMs))),
    },
    {
      title: 'Temperature',
      kind: 'number',
      cell: vital(({ celsius }) => (celsius === null ? null : withUnit(Math.round(celsius), '°C'))),
    },
    { title: 'Throttling', cell: throttling },
  ];
}

function Limits({ limits, view }: Pick<NodeVitals, 'limits'> & { readonly view: ClusterView }) {
  const high = problemRows(view).map(({ place }) => place.table);
  return (
    <Card title="Limits">
      <ul class="limits">
        {limits.map(({ table, used, limit }) => {
          const format = TABLES_IN_BYTES.includes(table) ? formatBytes : formatCount;
          const name = table.replace('-', ' ');
          return (
            <li key={table} class={high.includes(table) ? 'high' : ''}>
              <span>{name}</span>
              <small>
                {format(used)} of {format(limit)} · {percent(used / limit)}
              </small>
              <progress aria-label={name} value={used} max={limit} />
            </li>
          );
        })}
      </ul>
      {limits.length === 0 && <p class="empty">No server reports its limits.</p>}
    </Card>
  );
}

function Alerts({ alerts, lacksRules, grafana }: NodesView) {
  const link = grafana !== null && (
    <a href={`${grafana}/d/bramble-cluster`} target="_blank" rel="noreferrer">
      Open Grafana
    </a>
  );
  return (
    <Card title="Alerts" actions={link}>
      {alerts === null && (
        <p class="empty">
          Start the agent with <code>--prometheus URL</code> to see firing alerts.
        </p>
      )}
      {alerts === 'unreachable' && <Problem text="The agent cannot reach Prometheus." />}
      {lacksRules && (
        <Problem text="No alert can fire: Prometheus lacks this release’s alert rules for this cluster, or has no fresh data." />
      )}
      {!lacksRules && Array.isArray(alerts) && alerts.length === 0 && (
        <p class="empty">No alert is firing.</p>
      )}
      {alerts !== null && alerts !== 'unreachable' && (
        <ul class="alerts">
          {alerts.map(({ name, severity, summary }) => (
            <li key={name + summary}>
              <Badge tone={severity === 'critical' ? 'bad' : 'warning'}>{severity}</Badge>{' '}
              <strong>{name}</strong>
              <p class="soft">{summary}</p>
            </li>
          ))}
        </ul>
      )}
    </Card>
  );
}

export function NodesPage() {
  const { view } = useView();
  const { value } = usePolled('nodes', POLL_INTERVAL_MS, (signal) =>
    readAgent<NodesView>('nodes', {}, signal),
  );
  const [aligner] = useState(() => new LogAligner());
  const nodes = useMemo(() => aligner.align(view?.nodes ?? [], performance.now()), [view]);
  if (view === null) return <p class="empty">Loading …</p>;
  const referenceVitals = value?.vitals[view.leader ?? view.node] ?? value?.vitals[view.node];
  return (
    <>
      <section class="node-table" aria-label="Node list">
        <Table
          label="Nodes"
          columns={columns({ ...view, nodes }, value)}
          rows={nodes}
          keyOf={({ id }) => id}
          stacks
          empty="No server is known yet."
        />
        {view.backups && <p class="note">Backups: {describeClusterBackups(view.backups, formatSpan)}.</p>}
      </section>
      <Charts />
      {value && (
        <div class="split even">
          <Limits view={view} limits={referenceVitals?.limits ?? []} />
          <Alerts {...value} />
        </div>
      )}
    </>
  );
}
