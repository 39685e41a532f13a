import test from 'ava';
import { Deadlines } from '#core/base/deadlines.ts';
import { Prng } from '#core/base/prng.ts';

test('Deadlines: yields the same keys as a scan of all deadlines', (t) => {
  const prng = new Prng(1);
  const deadlines = new Deadlines<number>();
  const model = new Map<number, number>();
  for (let now = 0; now < 2_000; now++) {
    const [added, deleted, at] = [prng.between(0, 100), prng.between(0, 400), now + 200 * prng.fraction()];
    deadlines.add(added, at);
    model.set(added, Math.min(at, model.get(added) ?? at));
    deadlines.delete(deleted);
    model.delete(deleted);
    const due = [...model]
      .filter(([, dueAt]) => dueAt <= now)
      .sort((a, b) => a[1] - b[1])
      .slice(0, 2);
    t.deepEqual(
      deadlines.takeDue(now, 2),
      due.map(([key]) => key),
    );
    for (const [key] of due) model.delete(key);
  }
});
