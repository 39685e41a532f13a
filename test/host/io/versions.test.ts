import test from 'ava';
import type { ClusterStatus } from '#core/index.ts';
import { describeAvailableRaise } from '#host/io/versions.ts';
import { assessServers } from '#node-manager/doctor/servers.ts';

/** A cluster at version 6, led by n1. `supported` has each server's highest version, or null for an unresponsive server. */
function cluster(supported: readonly (number | null)[]): ClusterStatus {
  const servers = supported.map((max, at) => {
    if (max === null) return { address: `${at}`, status: null, problem: 'no answer' };
    const metrics = [
      { name: 'cluster_version', value: 6 },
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
  t.is(describeAvailableRaise(cluster([6, 6, 6])), null);
  t.is(describeAvailableRaise(cluster([7, 6, 7])), null);
  t.is(describeAvailableRaise(cluster([7, null, 7])), null);
  t.is(describeAvailableRaise({ ...cluster([7, 7, 7]), leader: null }), null);
  t.regex(
    describeAvailableRaise(cluster([7, 8, 7])) ?? '',
    /supports cluster version 7, but the cluster uses 6/,
  );
});

test('assessServers: warns that the cluster version can be raised, and names the command', (t) => {
  const about = (status: ClusterStatus) =>
    assessServers({ status, problems: [], isAvailable: true }, null, '1').filter(
      (finding) => finding.about === 'formats',
    );
  const [due] = about(cluster([7, 7, 7]));
  t.is(due?.state, 'warning');
  t.regex(due?.remedy ?? '', /bramble cluster-version raise/);
  t.deepEqual(about(cluster([6, 6, 6])), []);
});
