import test from 'ava';
import { Counters } from '#core/server/counters.ts';
import { ResponseSender } from '#core/server/service/responses/response-sender.ts';
import type { Endpoint, OnSettled, Remote } from '#core/transport/interface.ts';
import { decodeResponse, encodeRequest, encodeResponse } from '#core/wire/client-codec.ts';

const from: Remote = { boot: 'boot', keyClass: 'client', address: '10.0.0.9:1' };

const encoded = (request: number, attempt: number): Uint8Array =>
  encodeRequest({ request, attempt, session: 0, sequence: 0, answeredBelow: 1, body: { type: 'ping' } });
const answer = (request: number, size: number): Uint8Array =>
  encodeResponse({
    request,
    attempt: 1,
    body: { type: 'records', from: 0, count: 1, records: [new Uint8Array(size)] },
  });

test('ResponseSender: while a fragmented response is in flight, the server only acknowledges retries of that request', (t) => {
  const over: (OnSettled | undefined)[] = [];
  const sent: Uint8Array[] = [];
  const counters = new Counters();
  let isFull = false;
  const reply = (_to: Remote, message: Uint8Array, onOver?: OnSettled): boolean => {
    sent.push(message);
    over.push(onOver);
    return !isFull;
  };
  const answers = new ResponseSender({ reply } as unknown as Endpoint, counters);
  answers.reply(from, answer(1, 100));
  t.false(answers.acknowledgeIfInFlight(from, encoded(1, 2)), 'a short one may be lost');
  answers.reply(from, answer(2, 100_000));
  t.false(answers.acknowledgeIfInFlight(from, encoded(3, 1)));
  t.false(answers.acknowledgeIfInFlight({ ...from, boot: 'other' }, encoded(2, 2)));
  t.true(answers.acknowledgeIfInFlight(from, encoded(2, 7)));
  t.deepEqual(decodeResponse(sent.at(-1) as Uint8Array), {
    ok: true,
    value: { request: 2, attempt: 7, body: { type: 'ack' } },
  });
  over[1]?.(false);
  t.false(answers.acknowledgeIfInFlight(from, encoded(2, 8)), 'the transport abandoned it');
  isFull = true;
  answers.reply(from, answer(4, 100_000));
  t.false(answers.acknowledgeIfInFlight(from, encoded(4, 2)), 'it was never sent');
});

test('ResponseSender: frees a large response once it is delivered, and not before', (t) => {
  const settlers: ((isDelivered: boolean) => void)[] = [];
  const reply = (_to: unknown, _message: Uint8Array, settle: (isDelivered: boolean) => void): boolean =>
    settlers.push(settle) > 0;
  const sender = new ResponseSender({ reply } as unknown as Endpoint, new Counters());
  const messages = [200_000, 200_000, 20_000].map((size) => new Uint8Array(size));
  for (const message of messages) sender.reply({ boot: 'a' } as Remote, message);
  t.is(messages[0]?.length, 200_000);
  for (const [at, settle] of settlers.entries()) settle(at !== 1);
  t.deepEqual(
    messages.map(({ length }) => length),
    [0, 200_000, 20_000],
  );
});
