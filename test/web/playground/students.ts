// Lets students play a scene of the playground, in a process of its own, because a scene may inject a bug:
//
//   node test/web/playground/students.ts SCENE COUNT [FIRST]
//
// A student's number is the seed of the delays and of the choices. Every second student also gets another seed for the
// cluster, to mimic a change to core. Prints a line for each student who could not finish.

import { registerHooks } from 'node:module';
import process from 'node:process';
import { SCENE_MUTATIONS } from '../../../web/playground/mutations.ts';
import { SCENES } from '../../../web/playground/scenes/scenes.ts';
import { MOVES } from '../../support/playground-moves.ts';

/** Longer than the session timeout. */
const TALK_MS = 40_000;

const [name = '', count = '1', first = '1'] = process.argv.slice(2);
const scene = SCENES.find((one) => one.name === name);
if (scene === undefined) throw new Error(`there is no scene ${name}`);
const mutation = SCENE_MUTATIONS.get(scene.mutation?.name ?? '');

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    if (mutation === undefined || !url.endsWith(`/${mutation.file}`)) return loaded;
    return { ...loaded, source: String(loaded.source).split(mutation.from).join(mutation.to) };
  },
});

// Import only now, so that the hook sees every file.
const { Prng } = await import('#core/base/prng.ts');
const { Student } = await import('../../support/playground.ts');

const presses = MOVES[name]?.flat().length ?? 0;
for (let number = Number(first); number < Number(first) + Number(count); number++) {
  // The simulation cannot run microtasks from within a microtask.
  await new Promise<void>((resolve) =>
    setImmediate(() => {
      const prng = new Prng(number);
      const seed = number % 2 === 0 ? 100 + number : scene.setting.seed;
      const student = new Student({ ...scene, setting: { ...scene.setting, seed } }, prng.fork());
      // Every fifth student takes a long break before one of the presses.
      let untilTalk = number % 5 === 0 ? (number / 5) % presses : -1;
      try {
        student.playToEnd(() =>
          untilTalk-- === 0 ? TALK_MS : prng.fraction() * prng.pick([0, 30, 300, 3_000]),
        );
      } catch (error) {
        process.stdout.write(`student ${number}: ${(error as Error).message}\n`);
      }
      student.player.close();
      resolve();
    }),
  );
}
