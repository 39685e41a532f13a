// What `status` and `doctor` conclude from the servers' responses, with and without an agent.

import test from 'ava';
import { headline, problemLines } from '#cli/problem-lines.ts';
import type { ClusterStatus } from '#core/index.ts';
import { type Collected, diagnose } from '#node-manager/diagnosis/diagnosis.ts';
import { remedyForStray } from '#node-manager/diagnosis/stray-servers.ts';
import { problemFindings } from '#node-manager/doctor/problems.ts';
import { assessServers } from '#node-manager/doctor/servers.ts';

type Metrics = Readonly<Record<string, number>>;

const IDS = ['n1', 'n2', 'n3'];
const COLOURS = { colour: (colour: string, text: string): string => `${colour} ${text}` };

/** Three voters. A server with null does not respond, and the others have not heard it for a minute. */
function cluster(leader: string | null, ...changes: (Metrics | null)[]): ClusterStatus {
  const members = IDS.map((id, at) => ({
    id,
    address: `${id}:1`,
    voter: true,
    reachable: changes[at] !== null,
  }));
  const silences = members.map(({ id, reachable }) => [`peer_silent_ms.${id}`, reachable ? 50 : 60_000]);
  const servers = members.map(({ id, address }, at) => {
    if (changes[at] === null) return { address, status: null, problem: 'no response' };
    const values = Object.entries({ ...Object.fromEntries(silences), ...changes[at] });
    const metrics = values.map(([name, value]) => ({ name, value }));
    const status = { node: id, leader, term: 1, members, health: 'ok', version: '1', uptimeMs: 1e6, metrics };
    return { address, status, problem: null };
  });
  return { cluster: 'c', clusterId: 'c1', leader, term: 1, members, servers } as unknown as ClusterStatus;
}

const diagnosisOf = (status: ClusterStatus, more: Partial<Collected> = {}) =>
  diagnose({ status, agentView: null, services: null, showsAliases: false, ...more });

test('the cluster is unavailable without a leader, and once writes have stalled for 15 s', (t) => {
  const isAvailable = (status: ClusterStatus): boolean => diagnosisOf(status).isAvailable;
  t.true(isAvailable(cluster('n1')));
  t.true(isAvailable(cluster('n1', { write_stall_ms: 8_000 })));
  t.true(isAvailable(cluster('n1', {}, {}, null)));
  t.true(isAvailable(cluster('n1', {}, { disk_stalled_ms: 60_000 })));
  t.false(isAvailable(cluster('n1', { write_stall_ms: 15_000 })));
  t.false(isAvailable(cluster('n1', { not_serving: 1 })));
  t.false(isAvailable(cluster(null)));
  t.false(isAvailable(cluster(null, {}, null, null)));
});

test('the headline names the worst problem, and a dead node is a failure in both commands', (t) => {
  t.is(headline(diagnosisOf(cluster('n1')), COLOURS), null);
  const diagnosis = diagnosisOf(cluster('n1', {}, {}, null));
  t.regex(headline(diagnosis, COLOURS) ?? '', /^red Needs attention: n3 is down$/);
  t.regex(problemLines(diagnosis, COLOURS).join('\n'), /^red failure: n3 .*\n→ switch n3 on/);
  t.like(problemFindings(diagnosis), [{ about: 'members', state: 'wrong', where: 'n3' }]);
});

test('without an agent, the commands say what they cannot check, and a node misses its own', (t) => {
  const onLaptop = diagnosisOf(cluster('n1'));
  t.regex(onLaptop.unchecked ?? '', /^no agent responds, so crashes/);
  t.deepEqual(onLaptop.problems, []);
  t.like(diagnosisOf(cluster('n1'), { ownNode: 'n2' }).problems, [{ code: 'agent-down', where: 'n2' }]);
});

test('a listed server that is no member gets a remedy of its own', (t) => {
  const status = cluster('n1', {}, {}, null);
  const silent = (address: string) =>
    remedyForStray(status, { address, status: null, problem: 'no response' });
  t.regex(silent('former:1') ?? '', /If it has moved or was removed/);
  t.is(silent('n3:1'), null);
});

test('doctor calls no server with a problem healthy, and reports versions, paths and a removed node', (t) => {
  const lines = (status: ClusterStatus, node: string | null, version = '1'): string[] =>
    assessServers({ ...diagnosisOf(status), status }, node, version).map(
      ({ state, text }) => `${state} ${text}`,
    );
  t.deepEqual(lines(cluster('n1', {}, { disk_stalled_ms: 60_000 }), null), [
    'ok n1 is healthy',
    'ok n3 is healthy',
    'ok n1',
    'ok 1 on every server that responds',
  ]);
  t.true(lines(cluster('n1'), 'n1', '2').includes('warning n2 runs 1, this program is 2'));
  t.true(lines(cluster('n1'), 'n4').includes('warning n4 is not a member of the cluster'));
  const narrow = cluster('n1', { 'peer_datagram_bytes.n2': 1_232, 'peer_datagram_lost_bytes.n2': 1_372 });
  t.regex(lines(narrow, 'n1').join('\n'), /^ok datagrams of 1232 bytes arrive, those of 1372 .*n1 → n2/m);
});
