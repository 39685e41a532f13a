import test from 'ava';
import type { ClusterStatus } from '#core/index.ts';
import { describeAvailableRaise } from '#host/io/versions.ts';
import { assessServers } from '#node-manager/doctor/servers.ts';

/** A cluster at version 5, led by n1. `supported` has each server's highest version, or null for an unresponsive server. */
function cluster(supported: readonly (number | null)[]): ClusterStatus {
  const servers = supported.map((max, at) => {
    if (max === null) return { address: `${at}`, status: null, problem: 'no answer' };
    const metrics = [
      { name: 'cluster_version', value: 5 },
      { name: 'cluster_version_max', value: max },
    ];
    return {
      address: `${at}`,
      problem: null,
      status: { node: `n${at + 1}`, version: '1', health: 'ok', metrics },
    };
  });
  const members = supported.map((_, at) => ({ id: `n${at + 1}`, address: `${at}`, reachable: true }));
  return { leader: 'n1', members, servers } as unknown as ClusterStatus;
}

test('describeAvailableRaise: offers a raise only when every server responds and supports a higher version', (t) => {
  t.is(describeAvailableRaise(cluster([5, 5, 5])), null);
  t.is(describeAvailableRaise(cluster([6, 5, 6])), null);
  t.is(describeAvailableRaise(cluster([6, null, 6])), null);
  t.is(describeAvailableRaise({ ...cluster([6, 6, 6]), leader: null }), null);
  t.regex(
    describeAvailableRaise(cluster([6, 7, 6])) ?? '',
    /supports cluster version 6, but the cluster uses 5.*fencing token/,
  );
});

test('assessServers: warns that the cluster version can be raised, and names the command', (t) => {
  const about = (status: ClusterStatus) =>
    assessServers({ status, problems: [], isAvailable: true }, null, '1').filter(
      (finding) => finding.about === 'formats',
    );
  const [due] = about(cluster([6, 6, 6]));
  t.is(due?.state, 'warning');
  t.regex(due?.remedy ?? '', /bramble cluster-version raise/);
  t.deepEqual(about(cluster([5, 5, 5])), []);
});
