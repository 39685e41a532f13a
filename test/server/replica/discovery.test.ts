import test from 'ava';
import { Discovery } from '#core/server/replica/peers/discovery.ts';
import type { Endpoint, Remote } from '#core/transport/interface.ts';
import { decodeResponse, encodeRequest } from '#core/wire/client-codec.ts';
import { encodePeerMessage } from '#core/wire/peer-codec.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { TestLogger } from '../../support/storage-kit.ts';

test('Discovery: a server immediately logs a peer with a duplicate name, because the cluster could never bootstrap', (t) => {
  let receive: (remote: Remote, message: Uint8Array) => void = () => {};
  const endpoint = {
    onMessage: (listener: typeof receive) => {
      receive = listener;
    },
    send: () => true,
    reply: () => true,
    suspect: () => {},
  } as unknown as Endpoint;
  const logger = new TestLogger();
  const peers = ['n1', 'n2'].map((id, at) => ({ id, address: `10.0.0.${at + 1}:7700` }));
  const self = { node: 'n1', storageId: '1'.repeat(32) };
  const clock = new ManualClock();
  const discovery = new Discovery({ self, peers, join: [], clusterName: 'a', endpoint, clock, logger });
  const receiveWho = (node: string, storageId: string): void => {
    const remote = { address: '10.0.0.2:7700', keyClass: 'peer' } as Remote;
    receive(remote, encodePeerMessage({ type: 'who', from: { node, storageId }, peers: [] }));
  };
  receiveWho('n1', self.storageId);
  receiveWho('n2', '2'.repeat(32));
  t.deepEqual(logger.lines, []);
  receiveWho('n1', '2'.repeat(32));
  receiveWho('n1', '2'.repeat(32));
  t.deepEqual(
    logger.lines.map(({ message, fields }) => [message, fields.at, fields.do]),
    [
      [
        'another server is also named n1, so the cluster cannot form',
        '10.0.0.2:7700',
        'give each server a --node of its own',
      ],
    ],
  );
  discovery.stop();
});

test('Discovery: a client is notified that the cluster is not bootstrapped yet', (t) => {
  let receive: (remote: Remote, message: Uint8Array) => void = () => {};
  const replies: Uint8Array[] = [];
  const endpoint = {
    onMessage: (listener: typeof receive) => {
      receive = listener;
    },
    send: () => true,
    reply: (_to: Remote, message: Uint8Array) => replies.push(message) > 0,
    suspect: () => {},
  } as unknown as Endpoint;
  const self = { node: 'n1', storageId: '1'.repeat(32) };
  const [clock, logger] = [new ManualClock(), new TestLogger()];
  const peers = ['n1', 'n2'].map((id, at) => ({ id, address: `10.0.0.${at + 1}:7700` }));
  const discovery = new Discovery({ self, peers, join: [], clusterName: 'a', endpoint, clock, logger });
  const head = { request: 7, attempt: 2, session: 0, sequence: 0, answeredBelow: 0 };
  for (const keyClass of ['client', 'insecure'] as const) {
    receive(
      { address: '10.0.0.9:1', keyClass } as Remote,
      encodeRequest({ ...head, body: { type: 'status' } }),
    );
    const response = decodeResponse(replies.pop() as Uint8Array);
    t.like(response, { ok: true, value: { request: 7, attempt: 2 } });
    t.like(response.ok && response.value.body, { type: 'refused', code: 5, reason: 'no-cluster' });
  }
  discovery.stop();
});
