// The order of a rolling change, and how often it moves each service.

import test from 'ava';
import { orderNodes, type Placement, placementsOf, planMoves } from '#node-manager/rolling/order.ts';
import type { ServiceRow } from '#service-manager/status/row.ts';

const NODES = ['pi1', 'pi2', 'pi3'];

const on = (holder: string, nodes = NODES, name = `on-${holder}`): Placement => ({
  name,
  holder,
  standbys: nodes.filter((node) => node !== holder),
});

/** Counts the moves of a whole change. Without a planned move, a service goes to the standby that stops next. */
function countMoves(order: readonly string[], start: readonly Placement[]): number {
  let [placements, count] = [start, 0];
  for (const [at, node] of order.entries()) {
    const pending = order.slice(at);
    const moves = planMoves(placements, pending);
    placements = placements.map((each) => {
      if (each.holder !== node) return each;
      count++;
      const to =
        moves.find(({ name }) => name === each.name)?.to ??
        pending.find((one) => each.standbys.includes(one));
      return on(to!, [node, ...each.standbys], each.name);
    });
  }
  return count;
}

test('an unhealthy node goes first and the leader last, whatever they hold', (t) => {
  t.deepEqual(orderNodes(NODES, { leader: 'pi1', unhealthy: [] }, []), ['pi2', 'pi3', 'pi1']);
  t.deepEqual(orderNodes(NODES, { leader: 'pi1', unhealthy: [] }, [on('pi2'), on('pi3')]), [
    'pi2',
    'pi3',
    'pi1',
  ]);
  t.deepEqual(orderNodes(NODES, { leader: 'pi1', unhealthy: ['pi3'] }, [on('pi3')]), ['pi3', 'pi2', 'pi1']);
  t.deepEqual(orderNodes(NODES, { leader: 'pi2', unhealthy: ['pi2'] }, []), ['pi2', 'pi1', 'pi3']);
  t.deepEqual(orderNodes(['pi1', 'pi2'], { leader: 'pi1', unhealthy: ['pi3'] }, []), ['pi2', 'pi1']);
});

test('a holder waits for its standby, and then moves its service there', (t) => {
  const placements = [on('pi2')];
  t.deepEqual(orderNodes(NODES, { leader: 'pi1', unhealthy: [] }, placements), ['pi3', 'pi2', 'pi1']);
  t.deepEqual(planMoves(placements, ['pi2', 'pi1']), [{ name: 'on-pi2', from: 'pi2', to: 'pi3' }]);
  t.deepEqual(planMoves(placements, NODES), [], 'no node has finished');
  t.deepEqual(planMoves(placements, ['pi1']), [], 'the holder has finished');
});

test('a service without a standby does not delay its node', (t) => {
  const placements = [on('pi2'), on('pi3', ['pi3'], 'a'), on('pi3', ['pi3'], 'b')];
  t.deepEqual(orderNodes(NODES, { leader: 'pi1', unhealthy: [] }, placements), ['pi3', 'pi2', 'pi1']);
});

test('whenever some order moves each of three services once, the planned one does', (t) => {
  const nodes = [...NODES, 'pi4'];
  const pairs = nodes.flatMap((a) => nodes.filter((b) => b !== a).map((b) => [a, b]));
  const choices = [...pairs, ...nodes.map((holder) => [holder, ...nodes.filter((each) => each !== holder)])];
  const orders = pairs
    .filter((pair) => !pair.includes('pi1'))
    .map((pair) => [...pair, ...nodes.filter((each) => !pair.includes(each)).reverse()]);
  const triples = choices.flatMap((a, i) =>
    choices.slice(i).flatMap((b, j) => choices.slice(i + j).map((c) => [a, b, c])),
  );
  const solvable = triples
    .map((triple) => triple.map((hosts, at) => on(hosts[0]!, hosts, `s${at}`)))
    .filter((placements) => orders.some((order) => countMoves(order, placements) === 3));
  t.true(solvable.length > 100);
  t.deepEqual(
    solvable.filter(
      (each) => countMoves(orderNodes(nodes, { leader: 'pi1', unhealthy: [] }, each), each) > 3,
    ),
    [],
  );
});

test('placementsOf: takes the addresses and elections that have a holder', (t) => {
  const row = (kind: ServiceRow['kind'], name: string, holders: string[]) =>
    ({ kind, name, on: holders, standbys: ['pi3'] }) as unknown as ServiceRow;
  const rows = [
    row('address', '10.0.0.5', ['pi1']),
    row('election', 'idle', []),
    row('queue', 'jobs', ['pi1']),
  ];
  t.deepEqual(placementsOf(rows), [{ name: '10.0.0.5', holder: 'pi1', standbys: ['pi3'] }]);
});

test('placementsOf: a group counts once, with the standbys that are ready for all its members', (t) => {
  const row = (name: string, standbys: string[], primary?: string) =>
    ({ kind: 'election', name, on: ['pi1'], standbys, ...(primary && { with: primary }) }) as const;
  const broker = row('broker', ['pi2', 'pi3']);
  const chain = [broker, row('bridge', ['pi2', 'pi3'], 'broker'), row('web', ['pi3'], 'bridge')];
  t.deepEqual(placementsOf(chain), [{ name: 'broker', holder: 'pi1', standbys: ['pi3'] }]);
  t.like(placementsOf([broker, row('web', [], 'broker')]), [{ standbys: ['pi2', 'pi3'] }]);
  t.deepEqual(placementsOf([row('a', [], 'b'), row('b', [], 'a')]), []);
});
