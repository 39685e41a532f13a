// Tests message reassembly and its limits.

import test from 'ava';
import {
  FINISHED_MESSAGES_REMEMBERED,
  MESSAGE_BYTES_MAX,
  REASSEMBLY_BYTES_PER_SENDER,
  REASSEMBLY_IDLE_MS,
  REASSEMBLY_MESSAGES_PER_SENDER,
} from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { Budget, Reassembly } from '#core/transport/reassembly.ts';
import { acknowledges } from '#core/wire/fragment.ts';
import type { Fragment } from '#core/wire/frame.ts';
import { scale } from '../support/scale.ts';

const half = (id: number, index = 0): Fragment => ({
  id,
  index,
  count: 2,
  size: 1_000,
  part: new Uint8Array(500),
});
const ample = () => new Budget(Number.MAX_SAFE_INTEGER);

test('Reassembly: a message completes once, with its last fragment, and its budget is released', (t) => {
  const budget = ample();
  const subject = new Reassembly(budget);
  t.is(subject.receive(half(1), 0).type, 'kept');
  t.is(budget.used, 1_000);
  t.is(subject.receive(half(1), 0).type, 'kept');
  t.is(subject.receive(half(1, 1), 0).type, 'whole');
  t.is(budget.used, 0);
  t.is(subject.receive(half(1), 0).type, 'kept', 'a late copy');
  t.is(subject.receive(half(1, 1), 0).type, 'kept');
  t.is(budget.used, 0);
  t.true(acknowledges(subject.acknowledgement(1)!, 1));
  t.is(subject.acknowledgement(2), null);
});

test('Reassembly: keeps REASSEMBLY_MESSAGES_PER_SENDER unfinished messages, and refuses one more', (t) => {
  const subject = new Reassembly(ample());
  for (let id = 1; id <= REASSEMBLY_MESSAGES_PER_SENDER; id++)
    t.is(subject.receive(half(id), 0).type, 'kept');
  t.is(subject.receive(half(1_000), 0).type, 'full');
  t.is(subject.receive(half(1, 1), 0).type, 'whole');
  t.is(subject.receive(half(1_000), 0).type, 'kept');
});

test('Reassembly: a sender that restarts its messages under new ids is not blocked by their abandoned halves', (t) => {
  const budget = ample();
  const subject = new Reassembly(budget);
  for (let id = 1; id <= REASSEMBLY_MESSAGES_PER_SENDER; id++) subject.receive(half(id), id);
  t.is(subject.receive(half(1_001), 300).type, 'full', 'each may still be in flight');
  t.is(subject.receive(half(1_001), 450).type, 'kept', 'the one that has been idle for longest is replaced');
  t.is(subject.receive(half(1_001, 1), 450).type, 'whole');
  t.is(subject.count, REASSEMBLY_MESSAGES_PER_SENDER - 1);
  t.is(budget.used, subject.count * 1_000);
  t.is(subject.acknowledgement(1), null);
});

test('Reassembly: a message counts towards REASSEMBLY_BYTES_PER_SENDER with its full size from its first fragment', (t) => {
  const subject = new Reassembly(ample());
  const largest = (id: number): Fragment => {
    const count = 1_024;
    return {
      id,
      index: 0,
      count,
      size: MESSAGE_BYTES_MAX,
      part: new Uint8Array(Math.ceil(MESSAGE_BYTES_MAX / count)),
    };
  };
  const fit = Math.floor(REASSEMBLY_BYTES_PER_SENDER / MESSAGE_BYTES_MAX);
  for (let id = 1; id <= fit; id++) t.is(subject.receive(largest(id), 0).type, 'kept');
  t.is(subject.receive(largest(100), 0).type, 'full');
});

test("Reassembly: senders share a budget, and clear releases a sender's share", (t) => {
  const budget = new Budget(2_000);
  const [first, second] = [new Reassembly(budget), new Reassembly(budget)];
  t.is(first.receive(half(1), 0).type, 'kept');
  t.is(first.receive(half(2), 0).type, 'kept');
  t.is(second.receive(half(1), 0).type, 'full');
  first.clear();
  t.is(budget.used, 0);
  t.is(second.receive(half(1), 0).type, 'kept');
});

test('Reassembly.expire: drops what was idle for REASSEMBLY_IDLE_MS and nothing younger', (t) => {
  const budget = ample();
  const subject = new Reassembly(budget);
  const large = (index: number): Fragment => ({
    id: 1,
    index,
    count: 4,
    size: 2_000,
    part: new Uint8Array(500),
  });
  subject.receive(large(0), 0);
  subject.receive(half(2), 1);
  subject.receive(large(1), 5);
  t.is(subject.expire(REASSEMBLY_IDLE_MS), 0);
  t.is(subject.expire(REASSEMBLY_IDLE_MS + 1), 1);
  t.is(subject.count, 1);
  t.is(subject.expire(REASSEMBLY_IDLE_MS + 5), 1);
  t.is(budget.used, 0);
});

test('Reassembly: remembers FINISHED_MESSAGES_REMEMBERED finished messages', (t) => {
  const subject = new Reassembly(ample());
  for (let id = 1; id <= FINISHED_MESSAGES_REMEMBERED + 1; id++) {
    subject.receive(half(id), 0);
    subject.receive(half(id, 1), 0);
  }
  t.is(subject.acknowledgement(1), null);
  t.not(subject.acknowledgement(2), null);
});

test('Reassembly: refuses fragments with false claims, and they use no budget', (t) => {
  const budget = ample();
  const subject = new Reassembly(budget);
  const prng = new Prng(1);
  subject.receive(half(1), 0);
  t.is(subject.receive({ ...half(1, 1), count: 3, size: 1_500 }, 0).type, 'refused');
  for (let round = 0; round < scale(20_000); round++) {
    const number = () =>
      prng.pick([0, 1, 2, 3, 1_000, MESSAGE_BYTES_MAX, MESSAGE_BYTES_MAX + 1, 2 ** 53 - 1]);
    subject.receive(
      { id: 2, index: number(), count: number(), size: number(), part: prng.bytes(prng.pick([0, 1, 400])) },
      0,
    );
  }
  t.is(budget.used, 1_000);
});
