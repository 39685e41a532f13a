import test from 'ava';
import { Network } from './network.ts';

test('Raft: a leader that is partitioned before its own removal is committed can still be elected (dissertation §4.2.2)', (t) => {
  const network = new Network(1, ['a', 'b']);
  network.until(() => network.isServing, 'a leader');
  const leader = network.leader as string;
  const other = leader === 'a' ? 'b' : 'a';
  const raft = network.raft(leader);
  // The partition keeps the other server from learning that it is now the only member.
  network.cut.add(`${leader}>${other}`);
  const members = raft.configuration.members.filter((member) => member.node === other);
  t.is(typeof raft.proposeConfiguration({ ...raft.configuration, members }), 'number');
  network.until(() => network.leader === undefined, 'it steps down');
  network.cut.clear();
  network.until(() => network.raft(other).serving, 'the other leads by itself');
  t.deepEqual(
    network.raft(other).configuration.members.map((member) => member.node),
    [other],
  );
});
