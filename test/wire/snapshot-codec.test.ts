import test from 'ava';
import { AssertionError } from '#core/base/assert.ts';
import { StreamReader } from '#core/base/byte-streams.ts';
import { Prng } from '#core/base/prng.ts';
import { atOnce, type Steps } from '#core/base/steps.ts';
import type { Command } from '#core/state-machine/commands.ts';
import type { MachineImage } from '#core/state-machine/image.ts';
import { checkMachine } from '#core/state-machine/invariants.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { decodeCommand, encodeCommand } from '#core/wire/command-codec.ts';
import { captureMachine, decodeMachine, encodeMachine, readMachine } from '#core/wire/snapshot-codec.ts';
import { Driver } from '../state-machine/kit.ts';
import { RandomCommands } from '../state-machine/random-commands.ts';
import { same } from '../support/same.ts';
import { scale } from '../support/scale.ts';

function restored(machine: Machine): Machine {
  const decoded = decodeMachine(encodeMachine(machine.image()));
  if (!decoded.ok) throw new Error(decoded.problem);
  return Machine.fromImage(decoded.value);
}

/** A machine with every kind of state: holders, a queue, cached results, logs, keys and changes. */
function busy(): Machine {
  const driver = new Driver();
  driver.apply({ type: 'bootstrap', files: 2 });
  const [first, second] = [driver.open(), driver.open()];
  const token = driver.hold(first, 'files');
  driver.acquire(second, 'files');
  driver.hold(second, 'a', { mode: 'shared' });
  driver.append(first, 'file_0', 'x', { lock: 'files', token });
  driver.run(first, { type: 'kv-put', key: 'k', value: 'v' });
  driver.run(first, { type: 'kv-put', key: 'l', value: '\u00e9' });
  driver.run(first, { type: 'kv-delete', key: 'k' });
  const operation = { type: 'kv-put', key: 'm', value: 'once' } as const;
  driver.run(first, { type: 'once', key: 'order 17', digest: '17'.repeat(16), operation }, [], 5_000);
  return driver.machine;
}

test('encodeMachine: an empty machine round-trips', (t) => {
  const machine = new Machine();
  t.deepEqual(restored(machine).image(), machine.image());
});

test('encodeMachine: a full machine round-trips', (t) => {
  const image = busy().image();
  t.deepEqual(decodeMachine(encodeMachine(image)), { ok: true, value: image });
  t.deepEqual(Machine.fromImage(image).image(), image);
});

test('encodeMachine: a state without cluster version 4 features is readable by earlier releases', (t) => {
  const driver = new Driver();
  driver.run(driver.open(), { type: 'kv-put', key: 'k', value: 'v' });
  t.is(encodeMachine(driver.machine.image())[0], 1);
  t.is(encodeMachine(busy().image())[0], 2);
});

test('decodeMachine: returns a problem for truncated bytes or another version, and does not throw', (t) => {
  const bytes = encodeMachine(busy().image());
  for (let size = 0; size < bytes.length; size++) t.false(decodeMachine(bytes.subarray(0, size)).ok);
  t.false(decodeMachine(new Uint8Array([...bytes, 0])).ok);
  t.false(decodeMachine(new Uint8Array([3, ...bytes.subarray(1)])).ok);
});

test('decodeMachine: any flipped byte gives a problem, a valid image, or an image that Machine.fromImage refuses', (t) => {
  const image = busy().image();
  const bytes = encodeMachine(image);
  const outcomes = new Set<string>();
  for (let at = 0; at < bytes.length; at++) {
    for (const flip of [0x01, 0x80, 0xff]) {
      const wrong = bytes.slice();
      wrong[at] = (wrong[at] as number) ^ flip;
      const decoded = decodeMachine(wrong);
      if (!decoded.ok) {
        outcomes.add('problem');
        continue;
      }
      t.notDeepEqual(decoded.value, image, `the decoder ignores byte ${at}`);
      try {
        checkMachine(Machine.fromImage(decoded.value));
        outcomes.add('valid');
      } catch (error) {
        t.true(error instanceof AssertionError, String(error));
        outcomes.add('refused');
      }
    }
  }
  t.deepEqual([...outcomes].sort(), ['problem', 'refused', 'valid']);
});

const impossible: [string, (image: MachineImage) => MachineImage][] = [
  [
    'a waiter whose request is answered',
    (image) => ({
      ...image,
      sessions: image.sessions.map((session) => ({
        ...session,
        requests: session.requests.filter(({ answer }) => answer !== null),
      })),
    }),
  ],
  [
    'a pending request that waits for nothing',
    (image) => ({
      ...image,
      locks: image.locks.map((lock) => ({ ...lock, waiters: [] })),
    }),
  ],
  ['a token that is not below the next token', (image) => ({ ...image, nextToken: 1 })],
  ['a session id that is not below the next id', (image) => ({ ...image, nextSession: 1 })],
  ['a log id that is not below the next id', (image) => ({ ...image, nextLog: 1 })],
  ['a key above the revision', (image) => ({ ...image, revision: 1, changes: [] })],
  ['a gap in the changes', (image) => ({ ...image, changes: image.changes.slice(0, -1) })],
  ['a holder whose session has ended', (image) => ({ ...image, sessions: image.sessions.slice(1) })],
  [
    'two exclusive holders',
    (image) => ({
      ...image,
      locks: image.locks.map((lock) => ({ ...lock, grants: [...lock.grants, ...lock.grants] })),
    }),
  ],
  ['names out of order', (image) => ({ ...image, logs: [...image.logs].reverse() })],
];
for (const [what, change] of impossible) {
  test(`Machine.fromImage: ${what} fails an assertion`, (t) => {
    t.throws(() => Machine.fromImage(change(busy().image())), { instanceOf: AssertionError });
  });
}

for (let seed = 1; seed <= scale(60); seed++) {
  test(`Machine.fromImage: a restored machine behaves exactly like the original (seed ${seed})`, (t) => {
    const rng = new Prng(seed);
    const commands = new RandomCommands(rng.fork());
    const first = new Machine();
    let second = new Machine();
    for (let index = 1; index <= 1_500; index++) {
      const { term, command } = commands.draw(first);
      const decoded = decodeCommand(encodeCommand(command));
      if (!decoded.ok) return t.fail(decoded.problem);
      same(t, decoded.value, command);
      const effects = first.apply({ index, term, command });
      same(t, second.apply({ index, term, command: decoded.value }), effects, `command ${index}`);
      if (command.type === 'request') checkRequest(first, command, effects.answers);
      if (rng.chance(0.02)) {
        checkMachine(first);
        second = restored(second);
        checkMachine(second);
      }
    }
    same(t, encodeMachine(second.image()), encodeMachine(first.image()));
    // With some seeds the sessions wait for long, but every seed must grant some locks.
    t.true(first.tokensIssued > 30);

    /** Checks that a retried request gets the result that the entry originally produced. */
    function checkRequest(
      machine: Machine,
      { session, sequence, slot }: Extract<Command, { type: 'request' }>,
      answers: readonly unknown[],
    ): void {
      const answered = answers.find(
        (one) =>
          (one as { session: number }).session === session &&
          (one as { sequence: number }).sequence === sequence,
      ) as { answer: unknown } | undefined;
      const state = machine.requestState(session, sequence, 1, slot);
      if (answered === undefined || state.type === 'no-session') return;
      t.deepEqual(state, { type: 'answered', answer: answered.answer } as typeof state);
    }
  });
}

/** 5,000 small keys, 40 large values, and everything else that a machine can hold. */
function large(): MachineImage {
  const entries = Array.from({ length: 5_040 }, (_, at) => {
    const value = at < 5_000 ? 'x' : 'ä€'.repeat(at + 4_000);
    return { key: `key-${String(at).padStart(4, '0')}`, value, revision: at + 1 };
  });
  return { ...busy().image(), revision: entries.length, entries, changes: [], ephemeralKeys: [] };
}

function countPauses<T>(steps: Steps<T>): { readonly value: T; readonly pauses: number } {
  for (let pauses = 0; ; pauses++) {
    const step = steps.next();
    if (step.done === true) return { value: step.value, pauses };
  }
}

test('captureMachine: any range of the source has the bytes of the whole encoding', (t) => {
  const image = large();
  const { value: source, pauses } = countPauses(atOnce(captureMachine(image)));
  const whole = encodeMachine(image);
  t.true(pauses >= 20, `${pauses} pauses`);
  const prng = new Prng(1);
  for (let count = 0; count < 30; count++) {
    const start = prng.between(0, whole.length + 10);
    const end = start + prng.pick([0, 1, 700, 200_000]);
    same(t, source.subarray(start, end), whole.subarray(start, end));
  }
});

test('captureMachine: later commands do not change a captured state', (t) => {
  const machine = busy();
  const before = encodeMachine(machine.image());
  const second = atOnce(captureMachine(machine.view()));
  for (const session of machine.sessions())
    machine.apply({
      index: machine.index + 1,
      term: 1,
      command: { type: 'end-session', session, unresponsive: [] },
    });
  t.notDeepEqual(encodeMachine(machine.image()), before);
  same(t, atOnce(second).subarray(0, before.length + 1), before);
});

for (const [name, make, chunkBytes] of [
  ['single bytes', () => busy().image(), 1],
  ['chunks that split values', large, 10_007],
] as const) {
  test(`readMachine: decodes a state that arrives in ${name}`, (t) => {
    const image = make();
    const bytes = encodeMachine(image);
    const input = new StreamReader(bytes.length);
    const steps = readMachine(input);
    let step = steps.next();
    for (let at = 0; step.done !== true; step = steps.next()) {
      if (!input.isStarved) continue;
      input.push(bytes.subarray(at, at + chunkBytes));
      at += chunkBytes;
    }
    same(t, encodeMachine(step.value), bytes);
  });
}

test('Machine.load: yields while it loads a large state', (t) => {
  const image = large();
  const { value: machine, pauses } = countPauses(Machine.load(large()));
  t.true(pauses >= 40, `${pauses} pauses`);
  same(t, encodeMachine(machine.image()), encodeMachine(image));
});
