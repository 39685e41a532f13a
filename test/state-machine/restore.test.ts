import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { MachineImage } from '#core/state-machine/image.ts';
import { checkMachine } from '#core/state-machine/invariants.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { highestIssued, RESTORE_FLOOR_MAX, restoredImage } from '#core/state-machine/restore.ts';
import { decodeCommand, encodeCommand } from '#core/wire/command-codec.ts';
import { decodeMachine, encodeMachine } from '#core/wire/snapshot-codec.ts';
import { RandomCommands } from './random-commands.ts';

const FLOOR = Date.UTC(2030, 0, 1) * 1_000;
const SEEDS = [1, 2, 3, 4];

/** Applies random commands, each through its codec, and returns the resulting image. */
function run(machine: Machine, seed: number): MachineImage {
  const commands = new RandomCommands(new Prng(seed));
  for (let count = 0; count < 400; count++) {
    const { term, command } = commands.draw(machine);
    const decoded = decodeCommand(encodeCommand(command));
    if (!decoded.ok) throw new Error(decoded.problem);
    machine.apply({ index: machine.index + 1, term, command: decoded.value });
  }
  checkMachine(machine);
  return machine.image();
}

function numbersOf(image: MachineImage): number[] {
  return [
    ...[image.nextSession, image.nextToken, image.nextLog, image.revision],
    ...image.sessions.map(({ session }) => session),
    ...image.locks.flatMap(({ grants }) => grants.map(({ token }) => token)),
    ...image.logs.map(({ id }) => id),
    ...[...image.entries, ...image.changes].map(({ revision }) => revision),
  ];
}

test('restoredImage: every number is above the floor, and survives the codecs up to the highest floor', (t) => {
  for (const seed of SEEDS) {
    for (const floor of [FLOOR, RESTORE_FLOOR_MAX]) {
      const restored = restoredImage(run(new Machine(), seed), floor);
      const later = run(Machine.fromImage(restored), seed + 100);
      t.true(later.nextToken > restored.nextToken && later.revision > restored.revision);
      for (const image of [restored, later]) {
        t.true(numbersOf(image).every((number) => number > floor && Number.isSafeInteger(number)));
        t.deepEqual(decodeMachine(encodeMachine(image)), { ok: true, value: image });
      }
    }
  }
});

test('restoredImage: keeps values, the order of their revisions, offsets, retention and idempotency keys', (t) => {
  const content = ({ entries, ephemeralKeys, logs, keeps, cachedResults }: MachineImage) => ({
    values: entries
      .filter((entry) => !ephemeralKeys.some(({ key }) => key === entry.key))
      .sort((a, b) => a.revision - b.revision)
      .map(({ key, value }) => [key, value]),
    logs: logs.map((log) => ({ ...log, id: 0 })),
    keeps,
    cachedResults,
  });
  for (const seed of SEEDS) {
    const image = run(new Machine(), seed);
    const restored = restoredImage(image, FLOOR);
    t.deepEqual(content(restored), content(image));
    t.deepEqual([restored.sessions, restored.locks, restored.ephemeralKeys], [[], [], []]);
  }
});

test('restoredImage: a watch from any earlier revision finds its history compacted', (t) => {
  for (const image of [new Machine().image(), run(new Machine(), 1)]) {
    const { kv } = Machine.fromImage(restoredImage(image, FLOOR));
    for (const since of [0, image.revision, image.revision + 1, FLOOR])
      t.is(kv.changesSince(since, ''), 'trimmed');
  }
});

test('restoredImage: repeated restores do not add up their floors, and a floor below the backup fails', (t) => {
  const second = run(Machine.fromImage(restoredImage(run(new Machine(), 1), FLOOR)), 2);
  t.true(highestIssued(restoredImage(second, FLOOR + 1e6)) < FLOOR + 2e6);
  t.throws(() => restoredImage(second, FLOOR), { message: /out of range/ });
});
