import test from 'ava';
import type { ServerStatus } from 'bramble';
import { nodeReport } from '../../../agent/cluster/report.ts';
import { MetricsWindow } from '../../../agent/collectors/status-metrics.ts';

test('nodeReport: the loss of a link that works again leaves out the datagrams lost while it was cut', (t) => {
  const recent = new MetricsWindow(5_000);
  const lossAt = (
    at: number,
    silentMs: number,
    received: number,
    lost: number,
  ): number | null | undefined => {
    const metrics = Object.entries({ silent_ms: silentMs, received, lost }).map(([name, value]) => ({
      name: `peer_${name}.n2`,
      value,
    }));
    const status = { node: 'n1', uptimeMs: at, metrics, members: [{ id: 'n2' }] } as unknown as ServerStatus;
    recent.add(status, at);
    const report = nodeReport({
      node: 'n1',
      serverAddress: '',
      url: null,
      status,
      isResponsive: true,
      heardMsAgo: 0,
      recentMetrics: recent,
      locks: null,
      incidents: [],
      faults: [],
      scenario: null,
    });
    return report.links[0]?.lossInward;
  };
  lossAt(0, 10, 100, 0);
  t.is(lossAt(1_000, 1_010, 120, 20), 0.5);
  lossAt(10_000, 9_000, 120, 20);
  t.is(lossAt(11_000, 10, 140, 200), null);
  t.is(lossAt(19_000, 10, 180, 230), null);
  lossAt(29_000, 10, 260, 230);
  lossAt(30_000, 10, 280, 230);
  t.is(lossAt(35_000, 10, 335, 255), 0.25);
});

test('nodeReport: an unresponsive server has no role, no leader and no working link, regardless of its last status', (t) => {
  const recent = new MetricsWindow(5_000);
  const metrics = [{ name: 'peer_silent_ms.n2', value: 10 }];
  const members = [{ id: 'n1', role: 'leader' }, { id: 'n2' }];
  const status = { node: 'n1', leader: 'n1', uptimeMs: 1, metrics, members } as unknown as ServerStatus;
  recent.add(status, 0);
  const told = (answers: boolean) => {
    const report = nodeReport({
      node: 'n1',
      serverAddress: '',
      url: null,
      status,
      isResponsive: answers,
      heardMsAgo: 0,
      recentMetrics: recent,
      locks: null,
      incidents: [],
      faults: [],
      scenario: null,
    });
    return [report.leader, report.node.role, report.links[0]?.hears];
  };
  t.deepEqual(told(true), ['n1', 'leader', true]);
  t.deepEqual(told(false), [null, 'unknown', false]);
});
