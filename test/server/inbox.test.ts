import test from 'ava';
import { INBOX_MESSAGES_MAX } from '#core/base/limits.ts';
import { Inbox } from '#core/server/inbox.ts';
import type { Remote } from '#core/transport/interface.ts';
import { encodeRequest, MESSAGE_FAMILIES } from '#core/wire/client-codec.ts';
import { ManualClock } from '../support/manual-clock.ts';

const remote = {} as Remote;
const request = { remote, message: new Uint8Array([MESSAGE_FAMILIES.clientRequest]) };
const heartbeat = { remote, message: new Uint8Array([MESSAGE_FAMILIES.raft]) };

test('Inbox: when it is full of client requests, it still accepts messages from other servers and returns them first', (t) => {
  const inbox = new Inbox(new ManualClock());
  for (let count = 0; count < INBOX_MESSAGES_MAX; count++) t.true(inbox.add(request));
  t.false(inbox.add(request));
  t.true(inbox.add(heartbeat));
  t.deepEqual(inbox.takePeerMessages(), [heartbeat]);
});

test('Inbox: a slow server processes few requests per turn, and loses none', (t) => {
  const clock = new ManualClock();
  const inbox = new Inbox(clock);
  for (let count = 0; count < 100; count++) inbox.add(request);
  const turns: number[] = [];
  while (!inbox.isEmpty) {
    let heard = 0;
    for (const _request of inbox.takeRequests()) {
      heard += 1;
      clock.stop(1);
    }
    turns.push(heard);
  }
  t.true(Math.max(...turns) < 20, turns.join());
  t.is(
    turns.reduce((sum, heard) => sum + heard),
    100,
  );
});

test('Inbox: renewals overtake a backlog, and a flood of them does not starve other requests', (t) => {
  const inbox = new Inbox(new ManualClock());
  const body = { type: 'renew-group', add: [], remove: [] } as const;
  const renewal = {
    remote,
    message: encodeRequest({ request: 1, attempt: 1, session: 1, sequence: 0, body }),
  };
  for (const message of [request, renewal]) for (let count = 0; count < 1_000; count++) inbox.add(message);
  const turn = [...inbox.takeRequests()];
  t.is(turn[0], renewal);
  t.is(turn.filter((message) => message === request).length, turn.length / 2);
});
