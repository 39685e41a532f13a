// Which connection the server closes when there are too many.

import test from 'ava';
import { CONNECTIONS_MAX, Connections, type State } from '../../http/connections.ts';

/** The maximum number of connections, numbered from 0, all from one address. */
function crowd(state: State): Connections<number> {
  const connections = new Connections<number>();
  for (let number = 0; number < CONNECTIONS_MAX; number++) {
    connections.add(number, '10.0.0.9');
    connections.setState(number, state);
  }
  return connections;
}

test('Connections: evicts the longest idle connection of the address that has the most', (t) => {
  const connections = crowd('idle');
  t.is(connections.add(-1, '10.0.0.1'), 0);
  connections.remove(0);
  connections.setState(1, 'working');
  t.is(connections.add(-2, '10.0.0.1'), 2);
});

test('Connections: evicts a connection that does not read its response before one that is being served', (t) => {
  const connections = crowd('working');
  connections.setState(7, 'answering');
  t.is(connections.add(-1, '10.0.0.9'), 7);
});

test('Connections: an address whose connections are all busy gets no more, and cannot keep others out', (t) => {
  const connections = crowd('working');
  t.is(connections.add(-1, '10.0.0.9'), -1);
  connections.remove(-1);
  t.is(connections.add(-2, '10.0.0.1'), 0);
});

test('Connections: many connections from one address do not evict the few connections of another', (t) => {
  const connections = crowd('idle');
  connections.remove(0);
  connections.add(-1, '10.0.0.1');
  t.is(connections.add(300, '10.0.0.9'), 1);
  t.is(connections.stateOf(-1), 'idle');
});

test('Connections: a waiter is evicted before a lock holder, even if its address has fewer connections', (t) => {
  const connections = crowd('holding');
  for (let number = 0; number < 100; number++) {
    connections.remove(number);
    connections.add(1_000 + number, '10.0.0.2');
    connections.setState(1_000 + number, 'working');
  }
  t.is(connections.add(-1, '10.0.0.1'), 1_000);
});

test('Connections: holders cannot keep other addresses out', (t) => {
  t.is(crowd('holding').add(-1, '10.0.0.1'), 0);
  t.is(crowd('holding').add(-1, '10.0.0.9'), -1);
});
