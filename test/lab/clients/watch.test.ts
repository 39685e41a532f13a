// How the watcher derives the leader and the unresponsive servers from each server's status.

import test from 'ava';
import type { ServerStatus } from '#core/index.ts';
import { Watcher } from '../../../lab/clients/watch.ts';

function status(node: string, leader: string | null, term: number): ServerStatus {
  return {
    node,
    leader,
    term,
    version: '',
    cluster: 'bramble',
    clusterId: '',
    members: [],
    health: 'ok',
    insecure: false,
    uptimeMs: 0,
    metrics: [],
  };
}

function watched(): { watcher: Watcher; messages: string[] } {
  const messages: string[] = [];
  return { messages, watcher: new Watcher((_event, text) => messages.push(text)) };
}

test('Watcher: the newest term decides, whatever a cut-off leader still believes', (t) => {
  const { watcher, messages } = watched();
  watcher.observe('a', status('n1', 'n1', 2), 0);
  watcher.observe('b', status('n2', 'n2', 3), 0);
  watcher.observe('a', status('n1', 'n1', 2), 1);
  t.is(watcher.leader, 'n2');
  t.deepEqual(messages, ['n1 is leader, term 2', 'n2 is leader, term 3']);
});

test('Watcher: reports once that a server is unresponsive, and once that it is back', (t) => {
  const { watcher, messages } = watched();
  watcher.observe('a', null, 0);
  watcher.observe('a', status('n1', null, 1), 1);
  watcher.observe('a', null, 2);
  watcher.observe('a', null, 3);
  watcher.observe('a', status('n1', null, 1), 4);
  t.deepEqual(messages, ['n1 is down', 'n1 is up']);
});

test('Watcher: waits for a server until it responds to a recent request and follows the leader', (t) => {
  const { watcher } = watched();
  watcher.observe('a', status('n1', 'n1', 2), 10);
  watcher.observe('b', status('n2', 'n1', 2), 10);
  t.deepEqual(watcher.unconfirmed(10), []);
  t.deepEqual(watcher.unconfirmed(11), ['n1', 'n2']);
  watcher.observe('b', status('n2', null, 2), 20);
  watcher.observe('a', status('n1', 'n1', 2), 20);
  t.deepEqual(watcher.unconfirmed(11), ['n2']);
  watcher.observe('b', null, 30);
  t.deepEqual(watcher.unconfirmed(11), ['n2']);
});
