// How an agent recognizes the members that a restore has left behind, and keeps their reports out of its view.

import test from 'ava';
import { updateJson } from '#host/installation/files.ts';
import { NodeConfig } from '#host/installation/node-config.ts';
import type { NodeReport } from '../../../agent/api.ts';
import { nodeReport } from '../../../agent/cluster/report.ts';
import { FormerMembers } from '../../../agent/collectors/former-members.ts';
import { OtherAgents } from '../../../agent/collectors/other-agents.ts';
import { otherServer } from '../../../agent/collectors/other-servers.ts';
import { MetricsWindow } from '../../../agent/collectors/status-metrics.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { serve } from '../serve.ts';

const addressOf = (id: string): string => `127.0.0.1:770${id.at(-1)}`;

function report(
  node: string,
  ids: readonly string[],
  clusterId: string,
  tokens: number,
  isResponsive = true,
): NodeReport {
  const indexes = { commitIndex: 1, appliedIndex: 1, durableIndex: 1 };
  const members = ids.map((id) => ({
    id,
    address: addressOf(id),
    role: 'follower' as const,
    voter: true,
    reachable: true,
    ...indexes,
  }));
  const status = {
    ...{ node, members, clusterId, cluster: 'c', version: '1', leader: null, term: 1 },
    ...{ health: 'ok', insecure: true, uptimeMs: 1, metrics: [{ name: 'tokens_issued', value: tokens }] },
  };
  return nodeReport({
    ...{ node, status, isResponsive, serverAddress: addressOf(node), url: null, heardMsAgo: 0 },
    ...{ recentMetrics: new MetricsWindow(1), locks: null, incidents: [], faults: [], scenario: null },
  });
}

const restored = report('n2', ['n2'], 'new', 1.8e15);
const old = report('n1', ['n1', 'n2'], 'old', 7);

test('the restored node reports a former member only while that runs with the old data', async (t) => {
  let response: object = old;
  const agent = await serve(t, (_, reply) => reply.end(JSON.stringify(response)));
  const config = new NodeConfig(temporaryFolder(t));
  updateJson(config.path('agent.json'), { listen: agent });
  config.setFormerCluster({ clusterId: 'old', members: [{ id: 'n1', address: addressOf('n1') }] });
  const former = new FormerMembers(config);
  for (const [what, answer, isReported] of [
    ['the old data', old, true],
    ['an old cluster that did not have this address', report('n1', ['n1', 'n3'], 'old', 7), true],
    ['a stopped server', report('n1', ['n1', 'n2'], 'old', 7, false), false],
    ['an empty disk', report('n1', [], '', 0), false],
    ['a new, separate cluster', report('n1', ['n1'], 'third', 7), false],
    ['another program', {}, false],
  ] as const) {
    response = answer;
    await former.poll(restored);
    t.deepEqual(
      former.latest,
      isReported ? [{ node: 'n1', address: addressOf('n1'), relation: 'outdated' }] : [],
      what,
    );
  }
});

test('an old node reports the restored one, and does not merge its report', async (t) => {
  const others = new OtherAgents('n1', [await serve(t, (_, reply) => reply.end(JSON.stringify(restored)))]);
  others.ownReport = old;
  await others.poll(false);
  t.deepEqual(others.latestReports, []);
  t.like(otherServer(others.allReports[0]!.report, old), { node: 'n2', relation: 'restored' });
});
