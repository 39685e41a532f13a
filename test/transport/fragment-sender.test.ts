// Tests the congestion window in isolation: growth, halving, timers and round-robin scheduling.

import test from 'ava';
import {
  FRAGMENT_WINDOW_MAX,
  FRAGMENT_WINDOW_MIN,
  FRAGMENT_WINDOW_START,
  REASSEMBLY_BYTES_PER_SENDER,
  REASSEMBLY_MESSAGES_PER_SENDER,
  RESEND_MAX_MS,
  RESEND_MIN_MS,
  RESEND_START_MS,
  SHRINK_AFTER_TIMEOUTS,
  TRANSFER_STALL_MS,
} from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { allowRepeat, type Transmission, Transmissions } from '#core/client/request/transmissions.ts';
import { FragmentSender } from '#core/transport/fragment-sender.ts';
import { Budget, Reassembly } from '#core/transport/reassembly.ts';
import type { Outgoing } from '#core/transport/transfer.ts';
import { fullAcknowledgement } from '#core/wire/fragment.ts';
import type { Fragment } from '#core/wire/frame.ts';

const PART = 1_000;

function sender(): FragmentSender {
  let id = 1;
  return new FragmentSender({ partBytesMax: PART, nextId: () => id++ });
}

function outgoing(parts: number): Outgoing {
  return { message: new Uint8Array(parts * PART), to: null, onSettled: null };
}

function drain(from: FragmentSender, nowMs: number): Fragment[] {
  const sent: Fragment[] = [];
  for (let next = from.next(nowMs); next !== null; next = from.next(nowMs)) sent.push(next.fragment);
  return sent;
}

/** An acknowledgement of exactly the fragments below `base`. */
const below = (id: number, base: number) => fullAcknowledgement(id, base);

test('FragmentSender: the window doubles with each round trip until the first loss, and then grows by one', (t) => {
  const subject = sender();
  subject.add(outgoing(1_000), 0);
  t.is(drain(subject, 0).length, FRAGMENT_WINDOW_START);
  let acknowledged = FRAGMENT_WINDOW_START;
  subject.acknowledge(below(1, acknowledged), 10);
  t.is(drain(subject, 10).length, 2 * FRAGMENT_WINDOW_START);
  // The oldest fragment is lost, while the path has a queue.
  subject.acknowledge({ id: 1, base: acknowledged, bitmap: Uint8Array.of(0b111) }, 100);
  const halved = subject.window;
  t.is(halved, FRAGMENT_WINDOW_START);
  // The others arrive, and then its retransmission.
  subject.acknowledge({ id: 1, base: acknowledged, bitmap: Uint8Array.of(0xff, 0xff, 0xff, 0x7f) }, 100);
  acknowledged += 2 * FRAGMENT_WINDOW_START - 1;
  drain(subject, 100);
  for (let round = 1; round <= 20; round++) {
    acknowledged += subject.inFlight;
    subject.acknowledge(below(1, acknowledged), 1_000 + round * 10);
    t.is(drain(subject, 1_000 + round * 10).length, subject.window);
    t.true(Math.abs(subject.window - (halved + 1 + round)) <= 1);
  }
});

test('FragmentSender: on a near path, the window stays within its bounds', (t) => {
  const subject = sender();
  for (let count = 0; count < 4; count++) subject.add(outgoing(1_000), 0);
  const progress = new Map<number, number>();
  for (let nowMs = 1; nowMs < 3_000 && !subject.idle; nowMs++) {
    for (const { id, index } of drain(subject, nowMs))
      progress.set(id, Math.max(progress.get(id) ?? 0, index + 1));
    for (const [id, base] of progress) subject.acknowledge(below(id, base), nowMs);
    t.true(subject.window <= FRAGMENT_WINDOW_MAX);
  }
  t.true(subject.idle);
  subject.add(outgoing(100), 10_000);
  for (let round = 0; round < 10; round++) {
    // The sender abandons a transfer after a while, and another one follows.
    if (subject.idle) subject.add(outgoing(100), 30_000);
    drain(subject, subject.deadline!);
    subject.expire(subject.deadline!);
  }
  t.is(subject.window, FRAGMENT_WINDOW_MIN);
});

test('FragmentSender: a fragment that three later ones overtake counts as lost, is resent first, and halves the window once', (t) => {
  const subject = sender();
  // A round trip while the path's queues are empty; later ones take longer.
  subject.add(outgoing(2), 0);
  drain(subject, 0);
  subject.acknowledge(below(1, 2), 1);
  const start = subject.window;
  subject.add(outgoing(500), 1);
  drain(subject, 1);
  // Fragments 1, 2 and 3 arrived; 0 did not.
  subject.acknowledge({ id: 2, base: 0, bitmap: Uint8Array.of(0b011) }, 11);
  t.is(subject.inFlight, start - 2, 'two later acknowledgements do not indicate loss');
  subject.acknowledge({ id: 2, base: 0, bitmap: Uint8Array.of(0b111) }, 11);
  t.is(
    subject.window,
    Math.floor((start + 2) / 2),
    'half of the window after the first two acknowledgements',
  );
  t.is(subject.next(11), null, 'more are in flight than the smaller window allows');
  // Most of the rest arrived; 4 did not, and was sent before the halving.
  subject.acknowledge({ id: 2, base: 0, bitmap: Uint8Array.of(0b11110111, 0b01111111) }, 12);
  t.true(subject.window >= start / 2, 'not halved again for the same round');
  t.is(subject.next(12)?.fragment.index, 0);
  t.is(subject.next(12)?.fragment.index, 4);
  t.is(subject.next(12)?.fragment.index, start);
  t.is(subject.resent, 2);
});

test('FragmentSender: a loss while the path has no queue shrinks the window by a fifth', (t) => {
  const subject = sender();
  subject.add(outgoing(500), 0);
  drain(subject, 0);
  subject.acknowledge({ id: 1, base: 0, bitmap: Uint8Array.of(0b111) }, 10);
  t.is(subject.window, Math.round(FRAGMENT_WINDOW_START * 0.8));
});

test('FragmentSender: the first timeout sends two probes, and keeps the window', (t) => {
  const subject = sender();
  subject.add(outgoing(500), 0);
  drain(subject, 0);
  subject.expire(RESEND_START_MS);
  t.deepEqual(
    drain(subject, RESEND_START_MS).map(({ index }) => index),
    [FRAGMENT_WINDOW_START - 2, FRAGMENT_WINDOW_START - 1],
  );
  subject.acknowledge(below(1, FRAGMENT_WINDOW_START), 400);
  t.is(subject.window, 2 * FRAGMENT_WINDOW_START);
});

test('FragmentSender: the first datagram after an outage causes a retransmission, and slow start follows', (t) => {
  const subject = sender();
  subject.add(outgoing(500), 0);
  let nowMs = 0;
  for (let timeouts = 0; timeouts < 5; timeouts++) {
    drain(subject, nowMs);
    nowMs = subject.deadline!;
    subject.expire(nowMs);
  }
  drain(subject, nowMs);
  t.true(subject.heard());
  t.false(subject.heard());
  const arrived = new Set<number>();
  for (let round = 0; round < 5; round++) {
    const sent = drain(subject, nowMs);
    t.is(sent.length, FRAGMENT_WINDOW_MIN * 2 ** round);
    for (const { index } of sent) arrived.add(index);
    const bitmap = new Uint8Array(32);
    let base = 0;
    while (arrived.has(base)) base++;
    for (const index of arrived)
      if (index > base) bitmap[(index - base - 1) >> 3]! |= 1 << ((index - base - 1) & 7);
    nowMs += 10;
    subject.acknowledge({ id: 1, base, bitmap }, nowMs);
  }
});

test('FragmentSender: once the path has reordered fragments, an overtaken one is lost only after that delay', (t) => {
  const subject = sender();
  subject.add(outgoing(500), 0);
  drain(subject, 0);
  subject.acknowledge({ id: 1, base: 0, bitmap: Uint8Array.of(0b111) }, 100);
  t.true(subject.window < FRAGMENT_WINDOW_START);
  subject.acknowledge(below(1, FRAGMENT_WINDOW_START), 140);
  t.true(subject.window > FRAGMENT_WINDOW_START, 'the decrease is reverted');
  drain(subject, 140);
  subject.acknowledge({ id: 1, base: FRAGMENT_WINDOW_START, bitmap: Uint8Array.of(0xff) }, 240);
  drain(subject, 240);
  t.is(subject.resent, 0);
  t.true(subject.deadline! > 280 && subject.deadline! < 300);
  const { window } = subject;
  subject.expire(subject.deadline!);
  t.true(subject.window < window);
});

test('FragmentSender: an acknowledgement for another message marks no fragment as lost', (t) => {
  const subject = sender();
  for (let count = 0; count < 4; count++) subject.add(outgoing(10), 0);
  const before = subject.window;
  drain(subject, 0);
  // All fragments arrived. The acknowledgements come one message at a time, in reverse order.
  for (const id of [4, 3, 2, 1]) subject.acknowledge(below(id, 4), 1);
  drain(subject, 1);
  t.is(subject.resent, 0);
  t.true(subject.window >= before);
});

test('FragmentSender: the RTO follows the measured round trip, backs off without acknowledgements, and is bounded', (t) => {
  const subject = sender();
  t.is(subject.resendMs, RESEND_START_MS);
  subject.add(outgoing(500), 0);
  drain(subject, 0);
  subject.acknowledge(below(1, 1), 100);
  t.is(subject.roundTripMs, 100);
  t.is(subject.resendMs, 300);
  drain(subject, 100);
  let before = subject.resendMs;
  for (let times = 0; times < 10; times++) {
    subject.expire(subject.deadline!);
    drain(subject, subject.deadline!);
    t.true(subject.resendMs >= before);
    before = subject.resendMs;
  }
  t.is(subject.resendMs, RESEND_MAX_MS);
});

test('FragmentSender: a retransmitted fragment yields no round-trip sample (Karn)', (t) => {
  const subject = sender();
  subject.add(outgoing(2), 0);
  drain(subject, 0);
  subject.expire(RESEND_START_MS);
  drain(subject, RESEND_START_MS);
  subject.acknowledge(below(1, 1), RESEND_START_MS + 1);
  t.is(subject.roundTripMs, null);
});

test('FragmentSender: a transfer times out after TRANSFER_SILENT_MS, although others make progress', (t) => {
  const subject = sender();
  subject.add(outgoing(3), 0);
  subject.add(outgoing(1_000), 0);
  let base = 0;
  let given: readonly Outgoing[] = [];
  for (let nowMs = 0; nowMs <= TRANSFER_STALL_MS; nowMs += 100) {
    for (const { id, index } of drain(subject, nowMs)) if (id === 2) base = Math.max(base, index + 1);
    if (nowMs < TRANSFER_STALL_MS) subject.acknowledge(below(2, Math.min(base, nowMs / 100)), nowMs);
    if (subject.deadline !== null && subject.deadline <= nowMs) given = [...given, ...subject.expire(nowMs)];
  }
  t.is(given.length, 1);
  t.is(given[0]!.message.length, 3 * PART);
  t.is(subject.queuedBytes, 1_000 * PART);
});

test('FragmentSender: a message whose fragments are all lost is sent again, although others get through', (t) => {
  const subject = sender();
  subject.add(outgoing(2), 0);
  drain(subject, 0);
  const sentAgain: number[] = [];
  let timeouts = 0;
  for (let nowMs = 20; nowMs < 2_000; nowMs += 20) {
    // An acknowledgement does not postpone the timers.
    if (nowMs % RESEND_MIN_MS === 0) t.deepEqual(subject.expire(nowMs), []);
    timeouts = Math.max(timeouts, subject.timeouts);
    subject.add(outgoing(2), nowMs);
    const sent = drain(subject, nowMs);
    if (sent.some(({ id }) => id === 1)) sentAgain.push(nowMs);
    for (const { id } of sent) if (id !== 1) subject.acknowledge(below(id, 2), nowMs + 5);
  }
  t.true((sentAgain[0] ?? Number.POSITIVE_INFINITY) < 1_000);
  t.true(timeouts >= SHRINK_AFTER_TIMEOUTS, 'its datagrams may be too large');
});

test('FragmentSender.expire: always finds work at its deadline, even if the times are fractional', (t) => {
  const prng = new Prng(1);
  for (let round = 0; round < 100; round++) {
    const subject = sender();
    const startMs = (prng.fraction() * 100_000) / 3;
    subject.add(outgoing(3), startMs);
    let calls = 0;
    for (; subject.deadline !== null && calls < 100; calls++) subject.expire(subject.deadline);
    t.true(calls < 100, `added after ${startMs} ms, it never times out`);
  }
});

test('FragmentSender: transfers are served round-robin', (t) => {
  const subject = sender();
  subject.add(outgoing(500), 0);
  subject.add(outgoing(4), 0);
  const ids = drain(subject, 0).map(({ id }) => id);
  t.is(ids.filter((id) => id === 2).length, 4);
  t.deepEqual(ids.slice(0, 4), [1, 2, 1, 2]);
});

test('FragmentSender: on a slow link, every started transfer gets its turn before it times out, however many wait', (t) => {
  const subject = sender();
  for (let count = 0; count < 60; count++) subject.add(outgoing(40), 0);
  const bases = new Map<number, number>();
  let givenUp = 0;
  // One fragment in 200 ms.
  for (let nowMs = 0; nowMs <= 60_000; nowMs += 200) {
    if (subject.deadline !== null && subject.deadline <= nowMs) givenUp += subject.expire(nowMs).length;
    const next = subject.next(nowMs);
    if (next === null) continue;
    const { id, index } = next.fragment;
    if (index === (bases.get(id) ?? 0)) bases.set(id, index + 1);
    subject.acknowledge(below(id, bases.get(id) ?? 0), nowMs + 199);
  }
  t.is(givenUp, 0);
});

test('FragmentSender: when a remote is dead, the waiting transfers time out together with the active ones', (t) => {
  const subject = sender();
  for (let count = 0; count < 60; count++) subject.add(outgoing(40), 0);
  drain(subject, 0);
  subject.add(outgoing(1), TRANSFER_STALL_MS - 1);
  t.is(subject.expire(TRANSFER_STALL_MS).length, 60);
  t.is(subject.queuedBytes, PART, 'the newest may still arrive');
  const slow = sender();
  for (let count = 0; count < 60; count++) slow.add(outgoing(40), 0);
  drain(slow, 0);
  slow.acknowledge(below(1, 1), 1);
  t.is(slow.expire(TRANSFER_STALL_MS).length, 7, 'a slow remote keeps its waiting transfers');
});

test('FragmentSender: the transfers in flight stay within the limits of a receiver', (t) => {
  const few = sender();
  for (let count = 0; count < 10; count++) few.add(outgoing(1_000), 0);
  t.is(few.queuedBytes, 10_000 * PART);
  const ids = new Set<number>();
  for (let nowMs = 0; nowMs < 20; nowMs++) {
    for (const { id } of drain(few, nowMs)) ids.add(id);
    few.expire(few.deadline!);
  }
  t.is(ids.size, Math.floor(REASSEMBLY_BYTES_PER_SENDER / (1_000 * PART)));
  const many = sender();
  for (let count = 0; count < 100; count++) many.add(outgoing(2), 0);
  const back = many.cancel(() => true, 0);
  t.is(back.length, 100);
  t.true(many.idle);
  t.is(many.queuedBytes, 0);
  t.true(REASSEMBLY_MESSAGES_PER_SENDER < 100);
});

test('FragmentSender.acknowledge: ignores an unknown message, fragments that were never sent, and repeats', (t) => {
  const subject = sender();
  subject.add(outgoing(500), 0);
  drain(subject, 0);
  t.deepEqual(subject.acknowledge(below(99, 500), 1), []);
  t.deepEqual(subject.acknowledge(below(1, Number.MAX_SAFE_INTEGER), 1), []);
  t.is(subject.inFlight, 0, 'only what was sent counts as arrived');
  const { window } = subject;
  t.deepEqual(subject.acknowledge(below(1, 16), 2), []);
  t.is(subject.window, window);
  t.is(subject.next(3)?.fragment.index, 16);
});

/** Sends the first window of a request, and then restarts it in smaller fragments. A server refuses it. */
function restartRequest(parts: number, refusal: 'before' | 'after') {
  const attempt = { isRefused: refusal === 'before', isRepeated: false } as Transmission;
  const attempts = new Transmissions();
  attempts.add(attempt);
  const subject = sender();
  subject.add({ ...outgoing(parts), mayRepeat: () => allowRepeat(attempt) }, 0);
  drain(subject, 0);
  const dropped = subject.resize(PART - 100, 1).length;
  attempt.isRefused = true;
  return { dropped, isSentAgain: drain(subject, 1).length > 0, isIndefinite: attempts.isIndefinite };
}

test('FragmentSender: drops a refused request instead of restarting it', (t) => {
  t.deepEqual(restartRequest(4, 'before'), { dropped: 1, isSentAgain: false, isIndefinite: false });
});

test('FragmentSender: a restart leaves a request in doubt only if its first copy can be complete', (t) => {
  t.deepEqual(restartRequest(4, 'after'), { dropped: 0, isSentAgain: true, isIndefinite: true });
  t.deepEqual(restartRequest(100, 'after'), { dropped: 0, isSentAgain: true, isIndefinite: false });
});

for (const hazard of ['another request restarts', 'later requests overtake the retransmission'] as const)
  test(`FragmentSender: a request that is retransmitted in a burst arrives once if ${hazard}`, (t) => {
    const subject = sender();
    const receiver = new Reassembly(new Budget(REASSEMBLY_BYTES_PER_SENDER));
    const delivered: number[] = [];
    const receive = (fragment: Fragment) => {
      if (receiver.receive(fragment, 0).type === 'whole') delivered.push(fragment.id);
    };
    const sendWhileFirstIsUnacknowledged = (nowMs: number) => {
      for (let next = subject.next(nowMs); next !== null; next = subject.next(nowMs)) {
        receive(next.fragment);
        const ack = receiver.acknowledgement(next.fragment.id);
        if (ack !== null && ack.id !== 1) subject.acknowledge(ack, nowMs);
      }
    };
    subject.add({ ...outgoing(1.5), mayRepeat: () => t.fail('the request is in doubt') }, 0);
    subject.add(outgoing(2), 0);
    for (const fragment of drain(subject, 0)) receive(fragment);
    if (hazard === 'another request restarts') subject.resize(PART - 100, 0);
    else subject.acknowledge(below(2, 2), 0);
    for (let count = 0; count < 200; count++) subject.add(outgoing(2), 0);
    sendWhileFirstIsUnacknowledged(0);
    subject.expire(RESEND_MAX_MS);
    const retransmission = drain(subject, RESEND_MAX_MS);
    t.like(retransmission, [{ id: 1 }, { id: 1 }]);
    if (hazard === 'later requests overtake the retransmission') {
      subject.acknowledge(below(1, 2), RESEND_MAX_MS);
      sendWhileFirstIsUnacknowledged(RESEND_MAX_MS);
    }
    for (const fragment of retransmission) receive(fragment);
    t.is(delivered.filter((id) => id === 1).length, 1);
  });
