// The playground's scenes without a browser: each can be completed by following its instructions at any speed, and a
// replay from the seed reproduces the run.

import { execFile } from 'node:child_process';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { settle } from '#sim/cli/run-seed.ts';
import { SCENES } from '../../../web/playground/scenes/scenes.ts';
import { TUTORIAL_SCENES } from '../../../web/playground/scenes/tutorials.ts';
import { SceneDriver } from '../../../web/playground/world/driver.ts';
import { formatInterventions, parseInterventions } from '../../../web/playground/world/interventions.ts';
import { Progress } from '../../../web/playground/world/progress.ts';
import { Recording } from '../../../web/playground/world/recording.ts';
import { Student } from '../../support/playground.ts';
import { isSearch } from '../../support/scale.ts';
import { simulated } from '../../support/simulated.ts';

const STUDENTS = fileURLToPath(new URL('students.ts', import.meta.url));

for (const scene of TUTORIAL_SCENES) {
  test.serial(`${scene.name}: its link repeats the run, with all tasks done`, async (t) => {
    await simulated(() => {
      const student = new Student(scene, new Prng(1));
      student.leapToEnd();
      student.player.close();
      const { timeMs, interventions } = student.player;

      const repeated = parseInterventions(formatInterventions(interventions));
      t.deepEqual(repeated, interventions);
      const again = new SceneDriver(scene.setting, repeated ?? [], settle);
      while (again.step(timeMs));
      const recording = new Recording();
      recording.add(again.take());
      t.deepEqual(recording.stateAt(timeMs).clients, student.cluster.clients);
      t.deepEqual(recording.highlights, student.player.recording.highlights);
      const progress = new Progress(scene.tasks, recording, scene.beginsAtMs);
      progress.follow();
      t.is(progress.doneAt.length, scene.tasks.length);
    });
  });
}

for (const { name } of SCENES) {
  test.serial(`${name}: students can finish it with varied delays, servers and seeds`, async (t) => {
    const { stdout } = await promisify(execFile)(process.execPath, [
      STUDENTS,
      name,
      `${isSearch ? 100 : 10}`,
    ]);
    t.is(stdout, '');
  });
}
